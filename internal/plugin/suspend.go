package plugin

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
)

func newSuspend(p *plugin) *cobra.Command {
	return p.onOperation(p.suspend, &cobra.Command{
		Use:   "suspend OPERATION",
		Short: "Touch no further host until the operation is resumed",
		Long: `Touch no further host until the operation is resumed. Hosts that a provider has
accepted are finished. To leave one host out of a rollout, abort its operation.`,
	})
}

func newResume(p *plugin) *cobra.Command {
	return p.onOperation(p.resume, &cobra.Command{Use: "resume OPERATION", Short: "Let a suspended operation start or continue"})
}

// onOperation completes a command that changes one operation, unless that has ended.
func (p *plugin) onOperation(change func(context.Context, client.WithWatch, view) error, cmd *cobra.Command) *cobra.Command {
	cmd.Args, cmd.ValidArgsFunction = one("operation", "mop"), p.names("MachineOperation")
	cmd.RunE = p.connected(func(ctx context.Context, c client.WithWatch, args []string) error {
		v, err := find(ctx, c, baseName(args[0]))
		if err != nil {
			return err
		}
		if !finished(v.op) {
			return change(ctx, c, v)
		}
		printLine(p.Out, "%s has already finished (%s), so there is nothing to %s: %s", v.op.Name, v.op.Status.Phase, cmd.Name(), v.op.Status.Message)
		fmt.Fprintf(p.Out, "See the result:  kubectl hostformat status %s\nStart again:     kubectl hostformat replace %s\n", v.op.Name, subjectOf(v.op))
		return nil
	})
	return cmd
}

func (p *plugin) suspend(ctx context.Context, c client.WithWatch, v view) error {
	op := v.op
	if err := patchSpec(ctx, c, op, `{"suspend":true}`); err != nil {
		return err
	}
	switch { // by the answer to the write, since the turn may have come meanwhile
	case beforeItsTurn(op):
		printLine(p.Out, "%s cannot be suspended before its turn: its rollout will start it. To leave %s out, delete this operation:", op.Name, op.Spec.MachineRef)
	case accepted(op):
		printLine(p.Out, "%s cannot be suspended any more: the provider has accepted the host. To stop waiting for it:", op.Name)
	default:
		fmt.Fprintln(p.Out, op.Name, "suspended")
		return nil
	}
	fmt.Fprintln(p.Out, "  kubectl hostformat abort", op.Name)
	return no
}

func (p *plugin) resume(ctx context.Context, c client.WithWatch, v view) error {
	if owner := metav1.GetControllerOf(v.op); owner != nil && beforeItsTurn(v.op) {
		printLine(p.Out, "%s waits for its turn, and only its rollout starts it. If that is suspended:", v.op.Name)
		fmt.Fprintln(p.Out, "  kubectl hostformat resume", owner.Name)
		return no
	}
	if !suspended(v.op) {
		fmt.Fprintf(p.Out, "%[1]s is not suspended. To see what it does:\n  kubectl hostformat status %[1]s\n", v.op.Name)
		return nil
	}
	err := patchSpec(ctx, c, v.op, `{"suspend":false,"parameters":{"pause":null}}`)
	if err == nil {
		fmt.Fprintln(p.Out, v.op.Name, "resumed")
	}
	return err
}

// patchSpec merges JSON into the spec of this very operation, and reads the result into it.
func patchSpec(ctx context.Context, c client.Client, op *v1alpha3.MachineOperation, spec string) error {
	return c.Patch(ctx, op, client.RawPatch(types.MergePatchType, fmt.Appendf(nil, `{"metadata":{"uid":%q},"spec":%s}`, op.UID, spec)))
}
