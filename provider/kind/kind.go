// Package kind is the provider Kind. It reinstalls a worker of a kind cluster: it replaces the
// container of the worker with a new one, in which cloud-init runs the user data. The providerID
// is the name of the container, and the image is a docker image as in the folder image.
//
// One rule keeps the contract of package provider: of all containers of a host, the one with the
// highest fence counts. Replace first creates the new container under a temporary name, with the
// key and the fence as labels. This is the record, and docker gives each name only once. Then it
// removes the other containers, and renames and starts the new one. A call with the same key
// continues wherever an earlier one has stopped.
package kind

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"unbounded-cloud.io/hostformat/provider"
)

// Name is the name of the provider in spec.host.external.provider.
const Name = "Kind"

// Options configure the provider.
type Options struct {
	// Socket is the path of the Unix socket of the docker daemon.
	Socket string
	// BootTimeout is how long cloud-init may take in a new container.
	BootTimeout time.Duration
	// QuoteErrors reports the errors of cloud-init in full. They can quote user data.
	QuoteErrors bool
}

// Provider reinstalls the workers of kind clusters.
type Provider struct {
	options Options
	docker  docker
}

var _ provider.Checker = (*Provider)(nil)

// New returns a provider. It does not connect to docker yet.
func New(options Options) *Provider {
	return &Provider{options: options, docker: newDocker(options.Socket)}
}

var errOvertaken = provider.Permanent(errors.New("a later operation has replaced the host"))

// Check returns why the host cannot be replaced now.
func (p *Provider) Check(ctx context.Context, r provider.Replacement) error {
	_, err := p.admit(ctx, r)
	return err
}

// Replace starts a new container in the place of the old one, and returns its ID. It also takes
// over a host that is still being installed: with a higher fence, nobody waits for that any more.
func (p *Provider) Replace(ctx context.Context, r provider.Replacement) (string, error) {
	h, err := p.admit(ctx, r)
	if err != nil {
		return "", err
	}
	if h.newest.key() != r.Key {
		if h, err = p.record(ctx, h, r); err != nil {
			return "", err
		}
	}
	return h.newest.ID, p.install(ctx, h, r)
}

// admit returns the host of a request, or why it is refused.
func (p *Provider) admit(ctx context.Context, r provider.Replacement) (host, error) {
	h, err := p.find(ctx, r.ProviderID)
	switch {
	case err != nil:
		return h, err
	case h.newest.key() == r.Key:
		return h, nil // accepted before
	case h.newest.fence() >= r.Fence:
		return h, errOvertaken
	case h.newest.State == "paused":
		return h, provider.Refused(fmt.Errorf("the container is paused; run: docker unpause %s", r.ProviderID))
	case r.Image == "":
		return h, nil
	}
	err = p.docker.findImage(ctx, r.Image)
	if errors.Is(err, errNotFound) || errors.Is(err, errInvalid) {
		return h, provider.Permanent(fmt.Errorf("docker has no image %q; build or pull it, or correct its name", r.Image))
	}
	return h, err
}

func (p *Provider) find(ctx context.Context, name string) (host, error) {
	workers, err := p.docker.list(ctx, workerLabel)
	if err != nil {
		return host{}, err
	}
	hosts := hostsOf(workers)
	h, found := hosts[name]
	if !found {
		return h, provider.Permanent(fmt.Errorf("no worker of a kind cluster has the name %q, docker has [%s]; correct spec.host.external.providerID of the Machine",
			name, strings.Join(slices.Sorted(maps.Keys(hosts)), ", ")))
	}
	return h, nil
}

// record creates the new container, and reads the host again. Of two calls at the same time, at
// least one therefore sees the container of the other, and removes the one with the lower fence.
func (p *Provider) record(ctx context.Context, h host, r provider.Replacement) (host, error) {
	id, err := p.docker.clone(ctx, h.newest.ID, temporaryName(r), r.Image, labelsOf(r))
	if err != nil {
		return h, err
	}
	if h, err = p.find(ctx, r.ProviderID); err == nil && h.newest.key() != r.Key {
		return h, errors.Join(errOvertaken, p.docker.remove(ctx, id))
	}
	return h, err
}

// install makes the newest container the only one, and starts it. Each step names a container by
// its ID, so a delayed call cannot touch that of a later operation.
func (p *Provider) install(ctx context.Context, h host, r provider.Replacement) error {
	for _, other := range h.others {
		if err := p.docker.remove(ctx, other.ID); err != nil {
			return err
		}
	}
	if h.newest.State != "created" {
		return nil // started before
	}
	if h.newest.temporary() {
		if err := p.docker.writeFiles(ctx, h.newest.ID, seed(r)); err != nil {
			return err
		}
		if err := p.docker.rename(ctx, h.newest.ID, r.ProviderID); err != nil {
			return err
		}
	}
	return p.docker.start(ctx, h.newest.ID)
}

// Poll reports how far cloud-init is in the new container.
func (p *Provider) Poll(ctx context.Context, operationID string) (provider.Progress, error) {
	c, err := p.docker.inspect(ctx, operationID)
	if errors.Is(err, errNotFound) {
		err = provider.Permanent(errors.New("the new container was removed, or a later operation has replaced it"))
	}
	if err != nil {
		return provider.Progress{}, err
	}
	name := strings.TrimPrefix(c.Name, "/")
	result, err := p.docker.readFile(ctx, operationID, resultFile)
	switch {
	case err == nil:
		return outcome(name, result, p.options.QuoteErrors)
	case !errors.Is(err, errNotFound):
		return provider.Progress{}, err
	case !c.State.Running:
		return report(provider.Failed, "the new container has stopped; run: docker logs %s", name), nil
	case time.Since(c.State.StartedAt) > p.options.BootTimeout:
		return report(provider.Failed, "cloud-init has not finished within %s; %s", p.options.BootTimeout, readLog(name)), nil
	}
	return report(provider.Running, "the new container runs, and cloud-init has not finished"), nil
}

// report always says that the old host is down: Replace has removed it.
func report(state provider.State, format string, args ...any) provider.Progress {
	return provider.Progress{State: state, Message: fmt.Sprintf(format, args...), OldHostDown: true}
}
