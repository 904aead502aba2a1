package app

// This file has what only the command lines and manifests of earlier releases need.

import (
	"net/http"
	"time"

	"github.com/spf13/pflag"
	"sigs.k8s.io/controller-runtime/pkg/healthz"
	"sigs.k8s.io/controller-runtime/pkg/manager"
)

// parseWithLegacy parses the arguments, and accepts the flags and values of earlier releases.
func (o *options) parseWithLegacy(flags *pflag.FlagSet, args []string) error {
	if name := "concurrent-operations"; flags.Lookup(name) == nil { // a provider may have taken it since
		flags.Int(name, 0, "")
		_ = flags.MarkDeprecated(name, "it has no effect; see --concurrent-provider-calls")
	}
	err := flags.Parse(args)
	if o.enforcement == "warn-except-frozen" {
		o.enforcement = enforceWarn
	}
	return err
}

// healthServer serves the probes as the manager would, and also /startz, for which the manager
// has no option.
func healthServer(address string, ready map[string]healthz.Checker) *manager.Server {
	mux := http.NewServeMux()
	alive := map[string]healthz.Checker{"ping": healthz.Ping}
	for path, checks := range map[string]map[string]healthz.Checker{"/healthz": alive, "/startz": alive, "/readyz": ready} {
		handler := http.StripPrefix(path, &healthz.Handler{Checks: checks})
		mux.Handle(path, handler)
		mux.Handle(path+"/", handler)
	}
	const patience = 30 * time.Second
	return &manager.Server{Name: "health probe", Server: &http.Server{Addr: address, Handler: mux, ReadHeaderTimeout: patience, IdleTimeout: patience}}
}
