// Command kind-controller is the program of hostformat with the provider Kind, which reinstalls
// the workers of kind clusters. It runs next to docker, outside the cluster.
package main

import (
	"flag"
	"fmt"
	"os/exec"
	"strings"
	"time"

	"k8s.io/client-go/rest"

	"unbounded-cloud.io/hostformat/app"
	"unbounded-cloud.io/hostformat/provider"
	"unbounded-cloud.io/hostformat/provider/kind"
)

func main() {
	var options kind.Options
	app.Main(app.Provider{
		Name: kind.Name,
		AddFlags: func(flags *flag.FlagSet) {
			flags.DurationVar(&options.BootTimeout, "kind-boot-timeout", 15*time.Minute, "how long cloud-init may take in a new container")
			flags.BoolVar(&options.QuoteErrors, "kind-quote-errors", false, "show the errors of cloud-init in the status of the operation; they can quote user data")
		},
		New: func(*rest.Config) (_ provider.Provider, err error) {
			if options.BootTimeout <= 0 {
				return nil, fmt.Errorf("--kind-boot-timeout must be greater than 0, got %s", options.BootTimeout)
			}
			options.Socket, err = dockerSocket()
			return kind.New(options), err
		},
	})
}

// dockerSocket asks the command docker, which knows DOCKER_HOST and the current context.
func dockerSocket() (string, error) {
	out, err := exec.Command("docker", "context", "inspect", "--format={{.Endpoints.docker.Host}}").Output()
	if err != nil {
		return "", fmt.Errorf("docker context inspect: %w; check that docker is installed", err)
	}
	socket, local := strings.CutPrefix(strings.TrimSpace(string(out)), "unix://")
	if !local {
		return "", fmt.Errorf("docker uses the daemon at %q, which is not a Unix socket; set DOCKER_HOST to unix://PATH", socket)
	}
	return socket, nil
}
