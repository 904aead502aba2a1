package app

import (
	"crypto/tls"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/go-logr/logr"
	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/certwatcher"
	"sigs.k8s.io/controller-runtime/pkg/healthz"
	"sigs.k8s.io/controller-runtime/pkg/metrics"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"unbounded-cloud.io/hostformat/internal/admission"
	"unbounded-cloud.io/hostformat/internal/controllers"
)

// newManager returns a manager that serves the webhook, runs the controllers, or does both.
func (o *options) newManager(log logr.Logger) (ctrl.Manager, error) {
	// The webhook calls no API. Without controllers, nothing uses this configuration.
	api, config := &rest.Config{}, ctrl.Options{}
	var set *controllers.Set
	var err error
	if len(o.enabled) > 0 {
		if api, set, err = o.newControllers(); err != nil {
			return nil, err
		}
		config = set.ManagerOptions()
	}
	config.Logger = log
	config.PprofBindAddress = o.pprofAddress
	// The API server calls webhooks in a cluster with HTTP/1.1. HTTP/2 would only help attackers.
	http1 := func(c *tls.Config) { c.NextProtos = []string{"http/1.1"} }
	config.Metrics = metricsserver.Options{BindAddress: o.metricsAddress, SecureServing: true, TLSOpts: []func(*tls.Config){http1}}
	var certificate *certwatcher.CertWatcher
	if o.webhook {
		if certificate, err = o.certificate(); err != nil {
			return nil, err
		}
		config.Metrics.TLSOpts = append(config.Metrics.TLSOpts, func(c *tls.Config) { c.GetCertificate = certificate.GetCertificate })
		config.WebhookServer = o.newServer(config.Metrics.TLSOpts)
		config.GracefulShutdownTimeout = new(time.Duration(-1)) // the kubelet has a limit, too
	}
	mgr, err := ctrl.NewManager(api, config)
	if err != nil {
		return nil, err
	}

	var errs []error
	ready := map[string]healthz.Checker{}
	if o.webhook {
		admission.Rules{RequireFormat: o.requireFormat}.Register(mgr.GetWebhookServer(), o.enforcement == enforceWarn)
		errs = append(errs, mgr.Add(certificate))
		ready["webhook"] = mgr.GetWebhookServer().StartedChecker()
	} else { // next to the webhook, controllers that cannot work must not make it unavailable
		ready["controllers"] = set.Ready
	}
	errs = append(errs, mgr.Add(healthServer(o.healthAddress, ready)))
	if set != nil {
		errs = append(errs, set.AddTo(mgr))
	}
	return mgr, errors.Join(errs...)
}

// certificateExpiry is a vector, so that a process without a certificate exports no value.
var certificateExpiry = prometheus.NewGaugeVec(prometheus.GaugeOpts{
	Name: "hostformat_certificate_expiration_timestamp_seconds",
	Help: "Time at which the serving certificate expires, in seconds since 1970.",
}, nil)

func init() { metrics.Registry.MustRegister(certificateExpiry) }

// certificate returns the serving certificate. It is read again when its files change.
func (o *options) certificate() (*certwatcher.CertWatcher, error) {
	watcher, err := certwatcher.New(filepath.Join(o.certDir, corev1.TLSCertKey), filepath.Join(o.certDir, corev1.TLSPrivateKeyKey))
	if err != nil {
		return nil, fmt.Errorf("--cert-dir: %w", err)
	}
	watcher.RegisterCallback(func(pair tls.Certificate) {
		certificateExpiry.WithLabelValues().Set(float64(pair.Leaf.NotAfter.Unix()))
	})
	return watcher, nil
}
