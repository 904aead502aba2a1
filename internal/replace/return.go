package replace

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/nodes"
	"unbounded-cloud.io/hostformat/internal/operation"
	"unbounded-cloud.io/hostformat/internal/resolve"
)

// startupLimit is how long the next host of a rollout waits for a Node that is back to take pods.
const startupLimit = 10 * time.Minute

// awaitReturn waits until the Node is ready after another boot, and completes the operation.
func (r *Reconciler) awaitReturn(ctx context.Context, op *operation.Record) error {
	target := op.Target()
	node, err := r.followNode(ctx, op)
	if err != nil {
		return err
	}
	if !isBack(target) {
		if err := absence(op, node); err != nil {
			return err
		}
		if err := r.welcome(ctx, op, node); err != nil {
			return err
		}
	}
	message := "the host was replaced"
	if why, err := r.starting(ctx, op, node); err != nil {
		return err
	} else if why != "" {
		message = fmt.Sprintf("%s, and Node %s may not take pods yet: %s", message, node.Name, why)
		if op.DeletionTimestamp == nil && r.Clock.Since(target.Node.BackAt.Time) < startupLimit {
			return resolve.Waits.Because(resolve.NodeStarting, "%s", message)
		}
	}
	target.Node = nil
	op.Finish(v1alpha3.OperationComplete, resolve.Done, message, r.Clock.Now())
	return nil
}

func isBack(target *v1alpha3.OperationTarget) bool {
	return target.Node != nil && target.Node.BackAt != nil
}

// absence says why the host is not back. Nothing destructive is left to wait for, so a deletion ends
// the operation, and makes way for a repair.
func absence(op *operation.Record, node *corev1.Node) error {
	name, booted := op.Target().Input.NodeName, node != nil && node.Status.NodeInfo.BootID != op.Target().BootID
	switch {
	case name == "" || booted && nodes.Ready(node):
		return nil
	case op.DeletionTimestamp != nil:
		return resolve.Fails.Because(resolve.Aborted, "the operation was deleted before the host was back; Node %s stays cordoned until another operation brings it back", name)
	case booted:
		return resolve.Waits.Because(resolve.NodeNotReady, "the host was installed, and Node %s has booted, but is not ready yet", name)
	}
	return resolve.Waits.Because(resolve.NodeNotReady, "the host was installed, and Node %s has not booted again yet", name)
}

// welcome removes any cordon of ours from a host that is back, and records in the claim that it is up
// to date.
func (r *Reconciler) welcome(ctx context.Context, op *operation.Record, node *corev1.Node) error {
	// Another process may have ended this operation, and the next one holds the claim and has
	// cordoned the Node. If it does so after the Node was read, the patch is a conflict.
	target := op.Target()
	lease, claim, err := r.readClaim(ctx, target)
	if err != nil {
		return err
	}
	ours := claim.HeldBy(op.MachineOperation)
	if node != nil && (ours || lease.UID == "") {
		if err := operation.Patch(ctx, r.Writer, node, func() { nodes.Uncordon(node, nodes.AnyOperation) }); err != nil {
			return err
		}
	}
	if ours {
		claim = claim.CalledBy(op.MachineOperation, resolve.PlannedPair(target), calledAt(op), true)
		if err := r.writeClaim(ctx, lease, claim); err != nil {
			return err
		}
		r.publish(ctx, nil, target, claim)
	}
	if node != nil {
		target.Node.BackAt = operation.Timestamp(r.Clock.Now())
	}
	return nil
}

// starting says why the next host of a rollout waits for this Node; nothing if none has to.
func (r *Reconciler) starting(ctx context.Context, op *operation.Record, node *corev1.Node) (string, error) {
	rollout, err := r.rollout(ctx, op)
	if node == nil || rollout == nil || rollout.Status.Summary == nil || rollout.Status.Summary.Held == 0 {
		return "", err
	}
	pods, err := r.podsOn(ctx, node)
	return nodes.Starting(node, pods, op.Target().Node), err
}
