package plugin

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/resolve"
)

func newAbort(p *plugin) *cobra.Command {
	return p.onOperation(p.abort, &cobra.Command{
		Use:   "abort OPERATION",
		Short: "Stop an operation for good, or give up a host that is not back",
		Long: `Delete an operation, and say what has become of each host.

No further host is wiped. An installation that a provider has accepted is
finished, but nobody waits for the host to come back: its Node stays cordoned
until the next replacement brings it back.

Each host of a rollout has its own operation, ROLLOUT-MACHINE. Abort it before
its turn to leave the host out. Later, the rollout counts it as failed.`,
		Example: `  kubectl hostformat abort replace-rack-7-x2k9p            # the whole rollout
  kubectl hostformat abort replace-rack-7-x2k9p-worker-3   # one host of it`,
	})
}

func (p *plugin) abort(ctx context.Context, c client.WithWatch, v view) error {
	if v.op.Spec.OperationKind != v1alpha3.HostReplace {
		return fmt.Errorf("%s is a %s, and abort knows only HostReplace; use kubectl delete mop", v.op.Name, v.op.Spec.OperationKind)
	}
	if err := remove(ctx, c, v.op); err != nil {
		return err
	}
	fmt.Fprintln(p.Out, v.op.Name, "aborted")
	for _, op := range v.hosts { // the garbage collector can take minutes
		if v.isRollout() && !finished(&op) {
			if err := remove(ctx, c, &op); err != nil {
				return fmt.Errorf("the rollout is aborted, but the operation of a host is left: %w", err)
			}
		}
	}
	open := v.await(ctx, c, v.ofHosts(), v.hosts, func(op *v1alpha3.MachineOperation) bool {
		return installing(op) || finished(op) && len(op.Finalizers) == 0 // the cordon is removed before the finalizer
	})
	var result error
	for _, op := range v.hosts {
		text := outcome(&op)
		if _, unanswered := open[op.UID]; unanswered && !finished(&op) {
			text, result = "the controller has not ended its operation yet; check that it runs", unknown
		}
		printLine(p.Out, "%s: %s", op.Spec.MachineRef, text)
	}
	if owner := metav1.GetControllerOf(v.op); owner != nil && v.op.Labels[v1alpha3.ParentLabel] != "" && !v.isRollout() {
		if !beforeItsTurn(&v.hosts[0]) && v.hosts[0].Status.Phase != v1alpha3.OperationComplete {
			printLine(p.Out, "Its turn had come, so its rollout counts it as failed, and may stop.")
		}
		fmt.Fprintln(p.Out, "Follow its rollout:  kubectl hostformat status", owner.Name)
	}
	fmt.Fprintln(p.Out, "When you are ready:  kubectl hostformat replace", subjectOf(v.op))
	return result
}

func remove(ctx context.Context, c client.Client, op *v1alpha3.MachineOperation) error {
	return client.IgnoreNotFound(c.Delete(ctx, op.DeepCopy(), client.Preconditions{UID: &op.UID}))
}

// installing reports whether a deleted operation waits for its provider.
func installing(op *v1alpha3.MachineOperation) bool {
	return op.DeletionTimestamp != nil && targetOf(op).Stage == resolve.Installing
}

// outcome says what has become of the host of an operation that was deleted.
func outcome(op *v1alpha3.MachineOperation) string {
	target, cordon := targetOf(op), ""
	if target.Input != nil && target.Input.NodeName != "" {
		cordon = "; Node " + target.Input.NodeName + " stays cordoned until the next replacement brings it back"
	}
	switch {
	case op.Status.Phase == v1alpha3.OperationComplete && !skipped(op):
		return "replaced"
	case op.Status.Phase == v1alpha3.OperationFailed && op.DeletionTimestamp == nil && !skipped(op):
		return "failed: " + op.Status.Message
	case installing(op):
		return "the provider is still installing it, and the next operation has to wait until that is done" + cordon
	case accepted(op):
		return "given up: it was wiped, and is not back" + cordon
	case target.Attempts > 0:
		return "may be wiped, since the provider was called" + cordon
	case op.Status.StartedAt != nil && cordon != "":
		return "not wiped; the cordon of the operation is removed"
	}
	return "not touched"
}
