package agent

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"unbounded-cloud.io/hostformat/internal/textfile"
)

// ErrConfig means that the installation config cannot be used.
var ErrConfig = errors.New("cannot use the installation config")

// maxConfigMiB limits the installation config. Parsing takes several times its size in memory.
const maxConfigMiB = 1

// Options are what a run of the agent needs.
type Options struct {
	// ConfigPath is the file with the installation config.
	ConfigPath string
	// Kubeconfig is the file with which the agent connects to the API server. If
	// empty, the agent uses the files that kubectl would use, or the in-cluster
	// configuration.
	Kubeconfig string
	// Create creates the Machine if it does not exist.
	Create bool
	// Timeout is how long to try.
	Timeout time.Duration
	// DryRun says what would be done, and lets the API server check it without
	// storing anything.
	DryRun bool
	// Say is called with what was done, with errors before each retry, and with
	// warnings about the config and of the API server.
	Say func(format string, args ...any)
}

// Run reads the installation config and reports it to the API server. It returns
// ErrConfig or ErrRefused if trying again is useless. After any other error, another
// try can succeed: early in the boot of a host there may be no kubeconfig yet.
func Run(ctx context.Context, options Options) error {
	file, err := os.Open(options.ConfigPath)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrConfig, err)
	}
	defer file.Close()
	text, err := textfile.Read(file, maxConfigMiB)
	if err != nil {
		return fmt.Errorf("%w %s: %w; check that --config names the right file", ErrConfig, options.ConfigPath, err)
	}
	config, warnings, err := parseConfig(text)
	for _, warning := range warnings {
		options.Say("warning: %s: %s", options.ConfigPath, warning)
	}
	if err != nil {
		return fmt.Errorf("%w %s: %w", ErrConfig, options.ConfigPath, err)
	}
	client, err := newClient(options.Kubeconfig, options.Say)
	if err != nil {
		return fmt.Errorf("cannot configure access to the API server: %w; set --kubeconfig", err)
	}
	ctx, cancel := context.WithTimeout(ctx, options.Timeout)
	defer cancel()
	reporter := &Reporter{Client: client, Create: options.Create, DryRun: options.DryRun, Say: options.Say}
	return reporter.Report(ctx, config)
}
