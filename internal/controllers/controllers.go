// Package controllers sets up the controllers in a manager, with the providers
// that it is given.
package controllers

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/runtime"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/utils/clock"
	ctrl "sigs.k8s.io/controller-runtime"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/configuration"
	"unbounded-cloud.io/hostformat/internal/operation"
	"unbounded-cloud.io/hostformat/internal/replace"
	"unbounded-cloud.io/hostformat/internal/rollout"
	"unbounded-cloud.io/hostformat/internal/userdata"
	"unbounded-cloud.io/hostformat/provider"
)

// names are the controllers that can be enabled.
var names = []string{replace.ControllerName, configuration.ControllerName}

// Config configures the controllers.
type Config struct {
	// Names are the controllers to run, as returned by Enabled.
	Names []string

	// LeaderElection runs the controllers in one of several processes that have the same
	// providers.
	LeaderElection bool
	// LeaderElectionNamespace is the namespace of the Lease. If empty, it is the
	// namespace of the pod.
	LeaderElectionNamespace string

	// Providers replace hosts. The key is the name that Machines use.
	Providers map[string]provider.Provider
	// UserData is what replaced hosts boot with, and UserDataSecrets the namespace of
	// the Secrets that it may use; empty allows none.
	UserData        *userdata.Template
	UserDataSecrets string
	// CallTimeout is the maximum time for one call to a provider, and CallsPerProvider
	// how many calls of each may be outstanding at once.
	CallTimeout      time.Duration
	CallsPerProvider int
	// ClaimNamespace is the namespace of the Leases that record which operation
	// may replace which host.
	ClaimNamespace string
	// Clock is the time; by default the real one.
	Clock clock.PassiveClock
	// RequireNodes refuses to replace the host of a Machine without a Node.
	RequireNodes bool
	// RequireFormat refuses to install with a format that is a guess.
	RequireFormat bool
}

// Enabled returns the controllers that words enable, in the syntax of
// kube-controller-manager: * enables all, foo enables the controller foo, and -foo disables it.
func Enabled(words []string) (enabled []string, err error) {
	for _, word := range words {
		if word != "*" && !slices.Contains(names, strings.TrimPrefix(word, "-")) {
			return nil, fmt.Errorf("unknown controller %q: must be one of %s", word, strings.Join(names, ", "))
		}
	}
	for _, name := range names {
		if (slices.Contains(words, "*") || slices.Contains(words, name)) && !slices.Contains(words, "-"+name) {
			enabled = append(enabled, name)
		}
	}
	return enabled, nil
}

// Set is the controllers of one process.
type Set struct {
	config Config
	schema *schema
}

// New returns the controllers that config names.
func New(config Config) *Set {
	if config.Clock == nil {
		config.Clock = clock.RealClock{}
	}
	return &Set{config: config}
}

// ManagerOptions returns what the controllers need of their manager.
func (s *Set) ManagerOptions() ctrl.Options {
	scheme := runtime.NewScheme()
	utilruntime.Must(clientgoscheme.AddToScheme(scheme))
	utilruntime.Must(v1alpha3.AddToScheme(scheme))
	return ctrl.Options{
		Scheme:                        scheme,
		Cache:                         operation.CacheOptions(),
		LeaderElection:                s.config.LeaderElection,
		LeaderElectionID:              leaseID(s.config.Providers),
		LeaderElectionNamespace:       s.config.LeaderElectionNamespace,
		LeaderElectionReleaseOnCancel: true,
		RetryPeriod:                   new(electionRetry),
	}
}

// electionRetry is how often a process that is not the leader looks at the Lease. A
// Lease that is given up is taken within about twice as long.
const electionRetry = 800 * time.Millisecond

// leaseID returns the name of the Lease for leader election. Programs with different providers
// have different ones, since each has work that the other cannot do.
func leaseID(providers map[string]provider.Provider) string {
	sum := sha256.Sum256([]byte(strings.Join(slices.Sorted(maps.Keys(providers)), "\x00")))
	return "hostformat-controllers-" + hex.EncodeToString(sum[:4])
}

// AddTo adds the controllers to a manager.
func (s *Set) AddTo(mgr ctrl.Manager) error {
	s.schema = &schema{live: mgr.GetAPIReader()}
	var errs []error
	for _, name := range s.config.Names {
		switch name {
		case replace.ControllerName:
			errs = append(errs, s.addReplace(mgr))
		case configuration.ControllerName:
			errs = append(errs, (&configuration.Reconciler{Live: mgr.GetAPIReader(), Writer: mgr.GetClient(), Schema: s.schema.check}).SetupWithManager(mgr))
		}
	}
	return errors.Join(errs...)
}

func (s *Set) addReplace(mgr ctrl.Manager) error {
	if err := operation.AddIndexes(context.Background(), mgr.GetFieldIndexer()); err != nil {
		return err
	}
	common := operation.Controller{
		Live: mgr.GetAPIReader(), Cache: mgr.GetCache(), Writer: mgr.GetClient(),
		Recorder: mgr.GetEventRecorder("hostformat"), Clock: s.config.Clock, Schema: s.schema.check,
	}
	r := &replace.Reconciler{
		Controller:       common,
		Providers:        s.config.Providers,
		CallsPerProvider: s.config.CallsPerProvider,
		CallTimeout:      s.config.CallTimeout,
		UserData:         s.config.UserData,
		UserDataSecrets:  s.config.UserDataSecrets,
		ClaimNamespace:   s.config.ClaimNamespace,
		RequireNodes:     s.config.RequireNodes,
		RequireFormat:    s.config.RequireFormat,
	}
	return errors.Join(r.SetupWithManager(mgr), (&rollout.Reconciler{Controller: common}).SetupWithManager(mgr))
}

// Ready reports why the controllers may not work.
func (s *Set) Ready(request *http.Request) error { return s.schema.check(request.Context()) }
