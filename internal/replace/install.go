package replace

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/nodes"
	"unbounded-cloud.io/hostformat/internal/operation"
	"unbounded-cloud.io/hostformat/internal/resolve"
	"unbounded-cloud.io/hostformat/provider"
)

// installing is the message while the provider has none.
const installing = "the host is being installed"

// install follows the installation.
func (r *Reconciler) install(ctx context.Context, op *operation.Record) error {
	op.Start(calledAt(op)) // somebody may have suspended it while the provider accepted it
	op.Target().Stage = resolve.Installing
	progress, err := r.askPoll(ctx, op)
	if err != nil {
		return err
	}
	node, err := r.followNode(ctx, op)
	if err == nil && node != nil && (progress.OldHostDown || progress.State == provider.Succeeded) {
		err = r.reportDown(ctx, op.Target(), node)
	}
	switch {
	case err != nil && op.DeletionTimestamp == nil: // nothing but the provider holds up a deletion
		return err
	case progress.State == provider.Failed:
		return resolve.Fails.Because(resolve.ProviderFailed, "%s", cmp.Or(progress.Message, "the installation has failed"))
	case progress.State == provider.Succeeded:
		op.Target().Stage = resolve.Returning
		op.Say("the host was installed")
	case op.DeletionTimestamp != nil:
		op.Say("the operation was deleted, and ends when the provider is done: " + cmp.Or(progress.Message, installing))
	default:
		op.Say(cmp.Or(progress.Message, installing))
	}
	return nil
}

// followNode reads the Node of a wiped host; nil if there is none. One that was deleted and has joined
// again gets back what the old one had.
func (r *Reconciler) followNode(ctx context.Context, op *operation.Record) (*corev1.Node, error) {
	target := op.Target()
	node, err := get[corev1.Node](ctx, r.Live, "", target.Input.NodeName)
	if node == nil {
		return nil, err
	}
	target.Node = cmp.Or(target.Node, &v1alpha3.NodeRecord{})
	if target.Node.UID == "" || target.Node.UID == node.UID {
		return node, nil
	}
	var restored []string
	if err := operation.Patch(ctx, r.Writer, node, func() { restored = nodes.Restore(node, target.Node) }); err != nil {
		return nil, err
	}
	if target.Node.UID = node.UID; len(restored) > 0 {
		r.Event(op, corev1.EventTypeWarning, resolve.NodeRestored, fmt.Sprintf("Node %s was deleted during the replacement; its annotations are lost, and these were restored: %s", node.Name, strings.Join(restored, ", ")))
	}
	return node, nil
}

// reportDown tells the cluster that the old system does not run any more, which it would notice only
// after a minute. Until then, Services send requests to its pods, and kubeadm refuses the new host.
func (r *Reconciler) reportDown(ctx context.Context, target *v1alpha3.OperationTarget, node *corev1.Node) error {
	if target.Node.Down || node.Status.NodeInfo.BootID != target.BootID {
		return nil
	}
	// The list comes before the patch, which is a conflict if the new system has reported meanwhile.
	pods, err := r.podsOn(ctx, node)
	if err != nil {
		return err
	}
	patch, ready := client.StrategicMergeFrom(node.DeepCopy(), client.MergeFromWithOptimisticLock{}), nodes.Readiness(node)
	ready.Status, ready.Reason, ready.Message, ready.LastTransitionTime = corev1.ConditionUnknown, "HostReplace", "the host is being replaced", metav1.NewTime(r.Clock.Now())
	node.Status.Conditions = append(slices.DeleteFunc(node.Status.Conditions, func(c corev1.NodeCondition) bool { return c.Type == ready.Type }), ready)
	if err := r.Writer.Status().Patch(ctx, node, patch); err != nil {
		return err
	}
	for _, pod := range pods {
		if err := r.Writer.Delete(ctx, &pod, client.GracePeriodSeconds(0), client.Preconditions{UID: &pod.UID}); client.IgnoreNotFound(err) != nil {
			return err
		}
	}
	target.Node.Down = true
	return nil
}

// withinNodeTimeout returns the outcome of a step after the call or, if the host is overdue, a failure.
// A host that came back while no controller ran is not overdue.
func (r *Reconciler) withinNodeTimeout(op *operation.Record, outcome error) error {
	o, limit := resolve.ObjectionOf(outcome), resolve.ParametersOf(op.MachineOperation).NodeTimeout
	advanced := outcome == nil && op.Target().Stage != resolve.Installing
	if advanced || isBack(op.Target()) || o.Ends() || apierrors.IsConflict(outcome) || r.Clock.Since(calledAt(op)) <= limit {
		return outcome
	}
	return resolve.Fails.Because(resolve.NodeTimeout, "the host has not come back within %s; at the end: %s", limit, cmp.Or(o.Message, op.Status.Message))
}

// calledAt returns the time of the last attempt.
func calledAt(op *operation.Record) time.Time {
	return cmp.Or(op.Target().LastAttemptAt, &op.CreationTimestamp).Time
}
