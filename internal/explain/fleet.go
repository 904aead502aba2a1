package explain

import (
	"cmp"
	"context"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/manifest"
	"unbounded-cloud.io/hostformat/internal/resolve"
	"unbounded-cloud.io/hostformat/internal/versions"
)

// Fleet explains Machines.
type Fleet struct {
	resolver      *versions.Resolver
	requireFormat bool
	machines      []manifest.Object
	// naming has the Machines that name each host and each Node.
	naming map[string][]*v1alpha3.Machine
}

// NewFleet returns the fleet of the Machines and versions among some objects.
func NewFleet(objects []manifest.Object, requireFormat bool) *Fleet {
	f := &Fleet{versions.NewResolver(versionsIn(objects)), requireFormat, nil, map[string][]*v1alpha3.Machine{}}
	for _, o := range objects {
		if o.GetKind() != "Machine" {
			continue
		}
		f.machines = append(f.machines, o)
		if machine := (&v1alpha3.Machine{}); o.Into(machine) == nil {
			machine.UID = cmp.Or(machine.UID, types.UID(machine.Name)) // a manifest has none, and it can identify the host
			for _, name := range namesOf(machine) {
				f.naming[name] = append(f.naming[name], machine)
			}
		}
	}
	return f
}

// ReadFleet returns the fleet of a cluster. It reads versions when they are needed.
func ReadFleet(ctx context.Context, c client.Reader, requireFormat bool) (*Fleet, error) {
	machines, err := manifest.List(ctx, c, "Machine", manifest.ChunkSize)
	f := NewFleet(machines, requireFormat)
	f.resolver = versions.NewResolver(c)
	return f, err
}

// namesOf returns what no two Machines may have in common.
func namesOf(machine *v1alpha3.Machine) (names []string) {
	if host := resolve.HostOf(machine); host.ProviderID != "" {
		names = append(names, host.ClaimName())
	}
	return append(names, "node/"+resolve.NodeNameOf(machine))
}

func (f *Fleet) sharing(machine *v1alpha3.Machine) resolve.Fault {
	for _, name := range namesOf(machine) {
		for _, other := range f.naming[name] {
			if other.Name != machine.Name {
				return resolve.SharedFault(machine, other)
			}
		}
	}
	return resolve.Fault{}
}

// Select explains the Machines that a selector matches.
func (f *Fleet) Select(ctx context.Context, selector labels.Selector) (machines []*Machine, _ error) {
	for _, o := range f.machines {
		if selector.Matches(labels.Set(o.GetLabels())) {
			m, err := f.Machine(ctx, o)
			if err != nil {
				return nil, err
			}
			machines = append(machines, m)
		}
	}
	return machines, nil
}

// Named explains the Machine with a name.
func (f *Fleet) Named(ctx context.Context, name string) (*Machine, error) {
	i := slices.IndexFunc(f.machines, func(o manifest.Object) bool { return o.GetName() == name })
	if i < 0 {
		return nil, apierrors.NewNotFound(v1alpha3.GroupVersion.WithResource("machines").GroupResource(), name)
	}
	return f.Machine(ctx, f.machines[i])
}
