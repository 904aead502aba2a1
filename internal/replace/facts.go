package replace

import (
	"context"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/legacy"
	"unbounded-cloud.io/hostformat/internal/operation"
	"unbounded-cloud.io/hostformat/internal/resolve"
)

// sight is the facts of one look, and the Lease that their claim was read from.
type sight struct {
	resolve.Facts
	lease *coordinationv1.Lease
}

// gather reads the facts from the API server, for a sight that has its Target, Stage and Last. The
// objects by which people stop a replacement come last.
func (r *Reconciler) gather(ctx context.Context, op *operation.Record, f *sight) (err error) {
	f.Operation, f.Now, f.RequireNodes, f.RequireFormat = op.MachineOperation, r.Clock.Now(), r.RequireNodes, r.RequireFormat
	if f.lease, f.Claim, err = r.readClaim(ctx, f.Target); err != nil {
		return err
	}
	if !f.Claim.HeldBy(f.Operation) {
		if f.Holder, err = get[v1alpha3.MachineOperation](ctx, r.Live, "", f.Claim.HolderName()); err != nil {
			return err
		}
	}
	if f.Machine, err = get[v1alpha3.Machine](ctx, r.Live, "", op.Spec.MachineRef); err != nil {
		return err
	}
	if f.Machine != nil {
		if f.Others, err = r.others(ctx, f.Machine); err != nil {
			return err
		}
		if f.Node, err = get[corev1.Node](ctx, r.Live, "", resolve.NodeNameOf(f.Machine)); err != nil {
			return err
		}
		if f.Stage == resolve.Unplanned || f.Target.Input.NodeName == "" && legacy.PlannedWithoutNode(f.Operation) {
			f.Target.Input.NodeName = f.NodeToPlan()
		}
	}
	if f.Last {
		if f.Current, err = get[v1alpha3.MachineOperation](ctx, r.Live, "", op.Name); err != nil {
			return err
		}
	}
	f.Rollout, err = r.rollout(ctx, op)
	return err
}

// others reads the Machines that name the same host or Node. The cache finds them, since a list of
// all Machines for each look would not scale.
func (r *Reconciler) others(ctx context.Context, machine *v1alpha3.Machine) (others []*v1alpha3.Machine, err error) {
	names, err := operation.MachinesLike(ctx, r.Cache, machine)
	for _, name := range names {
		other, err := get[v1alpha3.Machine](ctx, r.Live, "", name)
		if err != nil {
			return nil, err
		}
		if other != nil {
			others = append(others, other)
		}
	}
	return others, err
}

// rollout reads the rollout that has created an operation; nil if there is none.
func (r *Reconciler) rollout(ctx context.Context, op *operation.Record) (*v1alpha3.MachineOperation, error) {
	owner := metav1.GetControllerOf(op)
	if owner == nil || !resolve.IsChild(op.MachineOperation) {
		return nil, nil
	}
	rollout, err := get[v1alpha3.MachineOperation](ctx, r.Live, "", owner.Name)
	if rollout == nil || rollout.UID != owner.UID {
		return nil, err
	}
	legacy.Upgrade(rollout)
	return rollout, nil
}

func (r *Reconciler) podsOn(ctx context.Context, node *corev1.Node) ([]corev1.Pod, error) {
	pods := &corev1.PodList{}
	err := insist(func() error { return r.Live.List(ctx, pods, client.MatchingFields{"spec.nodeName": node.Name}) })
	return pods.Items, err
}

// get reads an object; nil if it does not exist, or if the read fails.
func get[T any, P interface {
	*T
	client.Object
}](ctx context.Context, reader client.Reader, namespace, name string) (*T, error) {
	if !resolve.NamesObject(name) {
		return nil, nil
	}
	object := new(T)
	if err := insist(func() error { return reader.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, P(object)) }); err != nil {
		return nil, client.IgnoreNotFound(err)
	}
	return object, nil
}

// insist repeats a request a few times. A step consists of many, and with an unreliable API server
// they would rarely all succeed in a row.
func insist(request func() error) error {
	return retry.OnError(retry.DefaultBackoff, func(err error) bool {
		return !apierrors.IsNotFound(err) && !apierrors.IsForbidden(err)
	}, request)
}
