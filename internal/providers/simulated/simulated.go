// Package simulated is a provider for trials and tests. It installs nothing: it records what
// it was asked for, and does what the kubelet of an installed host does.
package simulated

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"unbounded-cloud.io/hostformat/provider"
)

// Name is the name that Machines have in spec.host.external.provider.
const Name = "Simulated"

// Provider implements provider.Provider.
type Provider struct {
	options Options
	client  client.Client
	writing chan struct{} // has room for one write
}

// New returns a provider that keeps its records in the cluster of api.
func New(api *rest.Config, options Options) (*Provider, error) {
	c, err := client.New(api, client.Options{Scheme: scheme})
	return newProvider(c, options), err
}

func newProvider(c client.Client, options Options) *Provider {
	return &Provider{options, c, make(chan struct{}, 1)}
}

// Check does not foresee the faults that Options describe.
func (p *Provider) Check(ctx context.Context, r provider.Replacement) error {
	stored, err := p.read(ctx)
	if err != nil {
		return err
	}
	return records(stored.Data).refuse(r)
}

// Replace counts the call, waits, and then records an installation. Without a delay, this is one
// write.
func (p *Provider) Replace(ctx context.Context, r provider.Replacement) (string, error) {
	id, calls := ID(r.Key), 0
	err := p.update(ctx, id, func(all records) (Record, error) {
		record := all.get(id)
		record.Machine, record.Host = r.Machine, hostOf(r)
		record.ReplaceCalls++
		calls = record.ReplaceCalls
		if calls <= p.options.Fail || p.options.Delay > 0 {
			return record, all.refuse(r)
		}
		return p.install(all, record, r)
	})
	switch {
	case err != nil:
		return "", err
	case calls <= p.options.Fail:
		return "", fmt.Errorf("simulated failure %d of %d", calls, p.options.Fail)
	case p.options.Delay > 0:
		select {
		case <-ctx.Done():
			return "", ctx.Err()
		case <-time.After(p.options.Delay):
		}
		err = p.update(ctx, id, func(all records) (Record, error) { return p.install(all, all.get(id), r) })
	}
	if err == nil && calls == 1 && p.options.LoseAnswer {
		err = errors.New("simulated loss of the answer")
	}
	return id, err
}

// install records an installation, unless the key has one.
func (p *Provider) install(all records, record Record, r provider.Replacement) (Record, error) {
	if err := all.refuse(r); err != nil || record.DestructiveCalls > 0 {
		return record, err
	}
	record.DestructiveCalls++
	record.Image, record.Format, record.Fence = r.Image, r.Format, r.Fence
	record.DoneAt = time.Now().Add(p.options.Duration)
	return record, nil
}

// Poll reports the progress of an installation. When it has succeeded, the Node of the host is
// ready.
func (p *Provider) Poll(ctx context.Context, id string) (provider.Progress, error) {
	stored, err := p.read(ctx)
	if err != nil {
		return provider.Progress{}, err
	}
	all := records(stored.Data)
	record := all.get(id)
	switch {
	case record.DestructiveCalls == 0:
		return provider.Progress{}, provider.Permanent(fmt.Errorf("no installation %q is known", id))
	case time.Now().Before(record.DoneAt):
		return provider.Progress{State: provider.Running, Message: "the host is being installed until " + record.DoneAt.Format(time.TimeOnly)}, nil
	case record.Image != "" && record.Image == p.options.BrokenImage:
		return provider.Progress{State: provider.Failed, Message: "the image does not boot"}, nil
	case record.Fence == all.latest(record.Host).Fence:
		err = p.boot(ctx, id, record)
	}
	return provider.Progress{State: provider.Succeeded}, err
}

// refuse returns why a host cannot be replaced now.
func (all records) refuse(r provider.Replacement) error {
	latest := all.latest(hostOf(r))
	switch {
	case all.get(ID(r.Key)).DestructiveCalls > 0:
		return nil // accepted before
	case r.Fence <= latest.Fence:
		return provider.Permanent(fmt.Errorf("a later operation has replaced %s", hostOf(r)))
	case time.Now().Before(latest.DoneAt):
		return provider.Refused(fmt.Errorf("%s is being installed for another operation", hostOf(r)))
	}
	return nil
}

func hostOf(r provider.Replacement) string {
	return cmp.Or(r.ProviderID, "the host of "+r.Machine)
}

// ID returns the identifier for a key: a hash, since it is the key of the record, too.
func ID(key string) string {
	sum := sha256.Sum256([]byte(key))
	return hex.EncodeToString(sum[:16])
}
