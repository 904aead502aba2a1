package plugin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
)

func newStatus(p *plugin) *cobra.Command {
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "status [OPERATION]",
		Short: "Follow an operation until it has ended",
		Long: `Follow an operation until it has ended, and show why hosts wait or have failed.
Without a name, follow the newest operation. If it waits for its approval, show
its plan.

Exit status: 0 if all hosts were replaced, 1 if not, 2 if it is not known.`,
		Example: `  kubectl hostformat status
  kubectl hostformat status replace-rack-7-x2k9p --wait=false -o json`,
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: p.names("MachineOperation"),
	}
	addTimeout(cmd, &timeout)
	output, wait := addOutput(cmd), cmd.Flags().Bool("wait", true, "follow the operation; with false, show how far it is now")
	cmd.RunE = p.connected(func(ctx context.Context, c client.WithWatch, args []string) (err error) {
		ctx, cancel := withTimeout(ctx, timeout)
		defer cancel()
		name, out := strings.Join(args, ""), output.text(p.IOStreams)
		if name == "" {
			if name, err = newest(ctx, c); err != nil {
				return err
			}
		}
		v, err := find(ctx, c, baseName(name))
		if err == nil && suspended(v.op) && v.op.Status.StartedAt == nil && v.planned() {
			_, _, err = printPlan(out, newReport(ctx, c, v))
		}
		if err != nil {
			return err
		}
		v, err = follow(ctx, c, v, out, *wait)
		if output.forPeople() {
			return err
		}
		return cmp.Or(output.print(p.Out, lastReport(ctx, c, v)), err)
	})
	return cmd
}

// newest returns the name of the operation that was created last.
func newest(ctx context.Context, c client.Reader) (string, error) {
	byPeople, err := labels.Parse("!" + v1alpha3.ParentLabel)
	if err != nil {
		return "", err
	}
	ops := &v1alpha3.MachineOperationList{}
	if err := c.List(ctx, ops, client.MatchingLabelsSelector{Selector: byPeople}); err != nil {
		return "", err
	}
	ops.Items = slices.DeleteFunc(ops.Items, func(op v1alpha3.MachineOperation) bool { return op.Spec.OperationKind != v1alpha3.HostReplace })
	if len(ops.Items) == 0 {
		return "", errors.New("there is no operation that replaces hosts")
	}
	return slices.MaxFunc(ops.Items, func(a, b v1alpha3.MachineOperation) int { return a.CreationTimestamp.Compare(b.CreationTimestamp.Time) }).Name, nil
}

// follow shows the progress of an operation until it has ended or, without wait, once. It returns
// the last view.
func follow(ctx context.Context, c client.WithWatch, v view, out io.Writer, wait bool) (view, error) {
	s, name := newScreen(out), v.op.Name
	s.live = s.live && wait
	defer s.now("")
	fmt.Fprintln(out, "machineoperation/"+name)
	for gone := false; ; {
		why := v.unattended(ctx, c)
		s.say("the controller", why, why)
		s.show(v)
		switch {
		case v.op.Status.Phase == v1alpha3.OperationComplete:
			return v, nil
		case v.op.Status.Phase == v1alpha3.OperationFailed:
			return v, no
		case gone:
			s.say(name, "deleted", name+" was deleted before it had finished")
			return v, unknown
		case !wait || pause(ctx) != nil:
			s.leave(v)
			return v, unknown
		}
		switch next, err := look(ctx, c, name); {
		case err == nil && next.op.UID == v.op.UID:
			v = next
			s.say("the connection", "", "")
		case err == nil, apierrors.IsNotFound(err): // by a person, or by its TTL
			v, gone = v.final(ctx, c), true
		case apierrors.IsForbidden(err), apierrors.IsUnauthorized(err):
			return v, err
		case ctx.Err() == nil: // the operation goes on, whatever has become of the connection
			s.say("the connection", "lost", "trying again: "+err.Error())
		}
	}
}

// pause waits until the next look at an operation.
func pause(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(time.Second):
		return nil
	}
}

func withTimeout(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	if timeout <= 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeoutCause(ctx, timeout, fmt.Errorf("%s have passed", timeout))
}

// uninterrupted returns a context for what has to be done even after Ctrl-C or the timeout.
func uninterrupted(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(ctx), patience)
}
