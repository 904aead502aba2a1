package explain

import (
	"context"
	"strings"

	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/resolve"
)

// Claim says which operation may replace a host.
type Claim struct {
	Lease  string `json:"lease"`
	Holder string `json:"holder"` // empty if no unfinished operation holds it
	Fence  int32  `json:"fence"`
}

// AddClaims adds the claims that the controller keeps in a namespace.
func AddClaims(ctx context.Context, c client.Reader, namespace string, machines []*Machine) error {
	leases, operations := &coordinationv1.LeaseList{}, &v1alpha3.MachineOperationList{}
	if err := c.List(ctx, leases, client.InNamespace(namespace)); err != nil {
		return err
	}
	if err := c.List(ctx, operations); err != nil {
		return err
	}
	running, stored := map[string]bool{}, map[string]coordinationv1.LeaseSpec{}
	for _, op := range operations.Items {
		running[resolve.HolderOf(&op)] = !op.Status.Phase.Finished()
	}
	for _, lease := range leases.Items {
		stored[lease.Name] = lease.Spec
	}
	for _, m := range machines {
		lease := stored[m.host.ClaimName()]
		m.Claim = &Claim{Lease: m.host.ClaimName(), Fence: ptr.Deref(lease.LeaseTransitions, 0)}
		if holder := ptr.Deref(lease.HolderIdentity, ""); running[holder] {
			m.Claim.Holder, _, _ = strings.Cut(holder, "/")
		}
	}
	return nil
}
