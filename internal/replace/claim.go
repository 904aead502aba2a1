package replace

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/nodes"
	"unbounded-cloud.io/hostformat/internal/operation"
	"unbounded-cloud.io/hostformat/internal/resolve"
)

// finalizer keeps an operation that has started until nothing of it is left behind.
const finalizer = "hostformat.unbounded-cloud.io/host-replace"

// errOvertaken is a conflict that no write has reported.
var errOvertaken = apierrors.NewConflict(schema.GroupResource{}, "", errors.New("another process was faster"))

// claim marks the operation as started, and takes the Lease of its host. Of two operations, or
// two processes, one gets it.
func (r *Reconciler) claim(ctx context.Context, op *operation.Record, seen *sight) error {
	if !slices.Contains(op.Finalizers, finalizer) {
		if err := op.Mark(ctx, r.Writer, append(slices.Clone(op.Finalizers), finalizer)); err != nil {
			return err
		}
	}
	seen.Claim = seen.Claim.TakenBy(op.MachineOperation, seen.Now)
	return r.writeClaim(ctx, seen.lease, seen.Claim)
}

// release undoes claim for an operation that has finished, or is deferred before its first call.
func (r *Reconciler) release(ctx context.Context, op *operation.Record) error {
	i := slices.Index(op.Finalizers, finalizer)
	if i < 0 {
		return nil
	}
	if op.Stage() != resolve.Unplanned && op.Target().ProviderOperation == nil {
		if err := r.giveBack(ctx, op); err != nil {
			return err
		}
	}
	return op.Mark(ctx, r.Writer, slices.Delete(slices.Clone(op.Finalizers), i, i+1))
}

// giveBack removes the cordon and the claim of an operation that has not called the provider. After
// a call, the host may be wiped: its Node stays cordoned, and its history says so.
func (r *Reconciler) giveBack(ctx context.Context, op *operation.Record) error {
	lease, claim, err := r.readClaim(ctx, op.Target())
	if err != nil {
		return err
	}
	ours := claim.HeldBy(op.MachineOperation)
	if op.Target().Begun() && (!ours || claim.LastCalledBy(op.MachineOperation)) { // each call has an entry
		r.publish(ctx, nil, op.Target(), claim)
		return nil
	}
	node, err := get[corev1.Node](ctx, r.Live, "", op.Target().Input.NodeName)
	if err != nil {
		return err
	}
	// Somebody may have resumed the operation before these reads.
	current, err := get[v1alpha3.MachineOperation](ctx, r.Live, "", op.Name)
	if current != nil && current.UID == op.UID && !current.Status.Phase.Finished() && current.ResourceVersion != op.ResourceVersion {
		return errOvertaken
	}
	if err == nil && node != nil {
		err = operation.Patch(ctx, r.Writer, node, func() { nodes.Uncordon(node, resolve.HolderOf(op.MachineOperation)) })
	}
	if err != nil || !ours {
		return err
	}
	claim.Holder = ""
	return r.writeClaim(ctx, lease, claim.Without(op.MachineOperation))
}

// readClaim reads the claim on the host of a plan. If there is none, the Lease has only its name.
func (r *Reconciler) readClaim(ctx context.Context, target *v1alpha3.OperationTarget) (*coordinationv1.Lease, resolve.Claim, error) {
	name := resolve.PlannedHost(target).ClaimName()
	lease, err := get[coordinationv1.Lease](ctx, r.Live, r.ClaimNamespace, name)
	if lease == nil {
		return &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: r.ClaimNamespace, Name: name}}, resolve.Claim{}, err
	}
	claim, err := resolve.ReadClaim(lease)
	return lease, claim, err
}

// writeClaim stores a claim in the Lease that was read. It is a conflict if that has changed meanwhile.
func (r *Reconciler) writeClaim(ctx context.Context, lease *coordinationv1.Lease, claim resolve.Claim) error {
	calls, err := json.Marshal(claim.Calls)
	if err != nil {
		return err
	}
	fill := func() {
		lease.Spec.HolderIdentity, lease.Spec.LeaseTransitions = &claim.Holder, &claim.Fence
		metav1.SetMetaDataAnnotation(&lease.ObjectMeta, resolve.CallsAnnotation, string(calls))
	}
	if lease.UID != "" {
		return operation.Patch(ctx, r.Writer, lease, fill)
	}
	fill()
	if err = r.Writer.Create(ctx, lease); apierrors.IsAlreadyExists(err) {
		return errOvertaken
	}
	return err
}

// publish copies the calls of a claim to the Machine, where people may read them. It reads the Machine
// if it is nil. A failure holds up no replacement: the next plan for the host makes up for it.
func (r *Reconciler) publish(ctx context.Context, machine *v1alpha3.Machine, target *v1alpha3.OperationTarget, claim resolve.Claim) {
	var err error
	if machine == nil {
		machine, err = get[v1alpha3.Machine](ctx, r.Live, "", target.MachineRef)
	}
	history := claim.History()
	if machine != nil && resolve.HostOf(machine) == resolve.PlannedHost(target) && !equality.Semantic.DeepEqual(machine.Status.History, history) {
		changed := machine.DeepCopy()
		changed.Status.History = history
		err = insist(func() error { return r.Writer.Status().Patch(ctx, changed, client.MergeFrom(machine)) })
	}
	if client.IgnoreNotFound(err) != nil {
		log.FromContext(ctx).Error(err, "cannot write the history", "machine", target.MachineRef)
	}
}
