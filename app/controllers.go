package app

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"unbounded-cloud.io/hostformat/internal/controllers"
	"unbounded-cloud.io/hostformat/internal/providers/metal3"
	"unbounded-cloud.io/hostformat/internal/providers/simulated"
	"unbounded-cloud.io/hostformat/internal/replace"
	"unbounded-cloud.io/hostformat/internal/userdata"
	"unbounded-cloud.io/hostformat/provider"
)

func (o *options) validateControllers() (err error) {
	if o.enabled, err = controllers.Enabled(o.controllers); err != nil {
		return fmt.Errorf("--controllers: %w", err)
	}
	running := len(o.enabled) > 0
	switch {
	case !o.webhook && !running:
		return errors.New("--webhook=false requires --controllers: otherwise nothing would run")
	case o.leaderElect && o.webhook:
		return errors.New("--leader-elect requires --webhook=false: a process that loses its Lease exits immediately, and would drop the requests that it is serving")
	case o.leaderElect && !running:
		return errors.New("--leader-elect requires --controllers")
	case o.callTimeout <= 0:
		return fmt.Errorf("--provider-call-timeout must be greater than 0, got %s", o.callTimeout)
	case o.callsPerProvider < 1:
		return fmt.Errorf("--concurrent-provider-calls must be at least 1, got %d", o.callsPerProvider)
	case len(validation.IsDNS1123Label(o.claimNamespace)) > 0:
		return fmt.Errorf("--claim-namespace must be the name of a namespace, got %q", o.claimNamespace)
	}
	if o.userDataSecrets != "" {
		switch {
		case len(validation.IsDNS1123Label(o.userDataSecrets)) > 0:
			return fmt.Errorf("--user-data-secrets must be the name of a namespace, got %q", o.userDataSecrets)
		case o.userDataSecrets == o.claimNamespace:
			return fmt.Errorf("--user-data-secrets must not be %s, the namespace of hostformat itself: it contains the private key of the webhook", o.userDataSecrets)
		}
	}
	if _, err := simulated.ParseOptions(o.simulated); err != nil {
		return fmt.Errorf("--simulated-provider: %w", err)
	}
	// Simulated is only enabled on request: a Machine that was copied from an example
	// must not seem to be replaced.
	if o.simulated != "" && !slices.Contains(o.providers, simulated.Name) {
		o.providers = append(o.providers, simulated.Name)
	}
	for _, name := range o.providers {
		if !slices.ContainsFunc(o.known, func(p Provider) bool { return p.Name == name }) {
			return fmt.Errorf("unknown provider %q in --providers: must be one of %s", name, strings.Join(o.knownNames(), ", "))
		}
	}
	return nil
}

// add makes the given providers known beside the built-in ones, enables them by default,
// and adds their flags.
func (o *options) add(providers []Provider, flags *pflag.FlagSet) error {
	builtIn := []Provider{{Name: simulated.Name, New: o.newSimulated}, {Name: metal3.Name, New: o.newMetal3}}
	o.known = append(builtIn, providers...)
	names := o.knownNames()
	for i, p := range o.known {
		if slices.Contains(names[:i], p.Name) {
			return fmt.Errorf("two providers have the name %q", p.Name)
		}
		if p.AddFlags == nil {
			continue
		}
		own, taken := flag.NewFlagSet("", flag.ContinueOnError), ""
		p.AddFlags(own)
		own.VisitAll(func(f *flag.Flag) {
			if flags.Lookup(f.Name) != nil {
				taken = f.Name
			}
		})
		if taken != "" {
			return fmt.Errorf("provider %s defines the flag --%s, which exists already", p.Name, taken)
		}
		flags.AddGoFlagSet(own)
	}
	enabled := flags.Lookup("providers")
	o.providers = names[len(builtIn):]
	enabled.DefValue = enabled.Value.String()
	return nil
}

func (o *options) knownNames() []string {
	names := make([]string, len(o.known))
	for i, p := range o.known {
		names[i] = p.Name
	}
	return names
}

// newControllers returns the enabled controllers, and the API server that they work on.
func (o *options) newControllers() (*rest.Config, *controllers.Set, error) {
	api, err := rest.InClusterConfig()
	if o.kubeconfig != "" {
		api, err = clientcmd.BuildConfigFromFlags("", o.kubeconfig)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("cannot configure access to the API server for controllers: %w; outside a cluster, set --kubeconfig", err)
	}
	api.QPS = -1 // no limit here: the API server limits its clients itself
	config := controllers.Config{
		Names:                   o.enabled,
		LeaderElection:          o.leaderElect,
		LeaderElectionNamespace: o.leaderElectionNamespace,
		CallTimeout:             o.callTimeout,
		CallsPerProvider:        o.callsPerProvider,
		ClaimNamespace:          o.claimNamespace,
		RequireNodes:            o.requireNodes,
		RequireFormat:           o.requireFormat,
	}
	if slices.Contains(o.enabled, replace.ControllerName) {
		config.Providers = map[string]provider.Provider{}
		for _, p := range o.known {
			if !slices.Contains(o.providers, p.Name) {
				continue
			}
			if config.Providers[p.Name], err = p.New(rest.CopyConfig(api)); err != nil {
				return nil, nil, fmt.Errorf("provider %s: %w", p.Name, err)
			}
		}
		config.UserDataSecrets = o.userDataSecrets
		if config.UserData, err = o.userData(); err != nil {
			return nil, nil, err
		}
	}
	return api, controllers.New(config), nil
}

func (o *options) userData() (*userdata.Template, error) {
	if o.userDataTemplate == "" {
		return userdata.Parse(userdata.Default)
	}
	text, err := os.ReadFile(o.userDataTemplate)
	if err != nil {
		return nil, fmt.Errorf("--user-data-template: %w", err)
	}
	return userdata.Parse(string(text))
}

func (o *options) newMetal3(api *rest.Config) (provider.Provider, error) {
	client, err := dynamic.NewForConfig(api)
	return &metal3.Provider{Client: client, Namespace: o.claimNamespace}, err
}

func (o *options) newSimulated(api *rest.Config) (provider.Provider, error) {
	behaviour, err := simulated.ParseOptions(o.simulated)
	if err != nil {
		return nil, err
	}
	return simulated.New(api, behaviour)
}
