package plugin

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/cli-runtime/pkg/genericclioptions"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
)

var errEither = errors.New("name a Machine, or select Machines with -l")

type replaceOptions struct {
	*plugin
	selector                     selector
	maxConcurrent, onFailure     string
	maxFailures                  int32
	parameters                   map[string]string
	reinstall, dryRun, yes, wait bool
	timeout                      time.Duration
	print                        *genericclioptions.PrintFlags
	// out takes the text for people. With -o, standard output has only the operation.
	out io.Writer
}

func newReplace(p *plugin) *cobra.Command {
	o := &replaceOptions{plugin: p, print: genericclioptions.NewPrintFlags("").WithTypeSetter(scheme)}
	o.print.TemplatePrinterFlags = nil
	cmd := &cobra.Command{
		Use:   "replace (MACHINE | -l SELECTOR)",
		Short: "Replace the hosts of Machines",
		Long: `Replace the hosts of Machines: show the plan, ask, and follow the progress.

The controller makes the plan, and checks what can be checked in advance. Until you say
yes, nothing happens to a host, and any other answer deletes the operation. Ctrl-C leaves
an operation running that has started.

With a selector, hosts are replaced one after another. Those that are up to date are left
out: if some have failed, correct the cause, and run the same command again.

Exit status: 0 if all hosts were replaced or are up to date, 1 if not, 2 if it is not
known.`,
		Example: `  kubectl hostformat replace worker-1
  kubectl hostformat replace -l rack=7 --max-concurrent=2
  kubectl hostformat replace -l rack=7 --dry-run
  kubectl hostformat replace worker-1 --yes --wait=false -o name`,
		ValidArgsFunction: p.names("Machine"),
		RunE:              func(cmd *cobra.Command, args []string) error { return o.run(cmd.Context(), args) },
	}
	flags := cmd.Flags()
	flags.VarP(&o.selector, "selector", "l", "replace the hosts of all Machines with these labels; if repeated, all must match")
	flags.StringVar(&o.maxConcurrent, "max-concurrent", "", "`number` or percentage of hosts that may be replaced at the same time, once the first one is back (default 1)")
	flags.StringVar(&o.onFailure, "on-failure", "", "Stop or Continue after a host has failed (default Stop)")
	flags.Int32Var(&o.maxFailures, "max-failures", 0, "continue after a host has failed, until this `number` of them have")
	flags.BoolVar(&o.reinstall, "reinstall", false, "include the hosts that are up to date")
	flags.StringToStringVar(&o.parameters, "parameters", nil, "more spec.parameters of the operation, such as node=wait,nodeTimeout=1h")
	flags.BoolVar(&o.dryRun, "dry-run", false, "only show the plan")
	flags.BoolVarP(&o.yes, "yes", "y", false, "do not ask")
	flags.BoolVar(&o.wait, "wait", true, "follow the operation until it has ended")
	flags.DurationVar(&o.timeout, "timeout", 0, "how long to wait, such as 2h; the operation goes on afterwards (default without a limit)")
	o.print.AddFlags(cmd)
	single(flags, "max-concurrent", "on-failure", "max-failures", "dry-run")
	cmd.MarkFlagsMutuallyExclusive("on-failure", "max-failures")
	_ = cmd.RegisterFlagCompletionFunc("on-failure", cobra.FixedCompletions([]string{string(v1alpha3.StopOnFailure), string(v1alpha3.ContinueOnFailure)}, cobra.ShellCompDirectiveNoFileComp))
	return cmd
}

func (o *replaceOptions) run(ctx context.Context, machines []string) error {
	op, err := o.operation(machines)
	if err != nil {
		return err
	}
	printer, err := o.print.ToPrinter()
	if err != nil {
		return err
	}
	o.out = o.Out
	if *o.print.OutputFormat != "" {
		o.out = o.ErrOut
	}
	c, err := o.connect()
	if err != nil {
		return err
	}
	ctx, cancel := withTimeout(ctx, o.timeout)
	defer cancel()
	// Strict: an older CRD would drop spec.suspend, and the operation would start.
	if err := c.Create(ctx, op, client.FieldValidation(metav1.FieldValidationStrict)); err != nil {
		return err
	}
	approved, err := o.approve(ctx, c, op.Name)
	switch {
	case !approved:
		defer func() { // it has touched nothing
			if left := client.IgnoreNotFound(c.Delete(context.WithoutCancel(ctx), op)); left != nil {
				fmt.Fprintf(o.ErrOut, "%s is suspended, and could not be deleted: %s\n", op.Name, flat(left.Error()))
			}
		}()
		if ctx.Err() != nil {
			err = fmt.Errorf("no host was replaced: %w", context.Cause(ctx))
		}
	case o.wait:
		err = follow(ctx, c, op.Name, o.out)
	default:
		fmt.Fprintf(o.out, "%[1]s has started. Follow it with: kubectl hostformat status %[1]s\n", op.Name)
	}
	if *o.print.OutputFormat == "" {
		return err
	}
	if read := c.Get(context.WithoutCancel(ctx), client.ObjectKeyFromObject(op), op); read != nil {
		return cmp.Or(err, read)
	}
	return cmp.Or(err, printer.PrintObj(op, o.Out))
}

// These are left out of a selector for the name of its operation.
var (
	labelPrefix = regexp.MustCompile(`[^,!]*/`)
	notInName   = regexp.MustCompile(`[^a-z0-9]+`)
)

// operation returns the operation that the command line describes. The API server judges most
// of its values.
func (o *replaceOptions) operation(machines []string) (*v1alpha3.MachineOperation, error) {
	op := &v1alpha3.MachineOperation{Spec: v1alpha3.MachineOperationSpec{OperationKind: v1alpha3.HostReplace, Suspend: true, Parameters: o.parameters}}
	subject := o.selector.String()
	switch {
	case len(machines) > 1, (len(machines) == 1) == (subject != ""):
		return nil, errEither
	case subject != "":
		selector, err := o.selector.forOperation()
		if err != nil {
			return nil, fmt.Errorf("-l: %w", err)
		}
		op.Spec.MachineSelector = selector
	default:
		subject = baseName(machines[0])
		op.Spec.MachineRef = subject
	}
	subject = notInName.ReplaceAllString(strings.ToLower(labelPrefix.ReplaceAllString(subject, "")), "-")
	op.GenerateName = "replace-" + strings.Trim(subject[:min(len(subject), 40)], "-") + "-"
	if o.reinstall {
		if op.Spec.Parameters == nil {
			op.Spec.Parameters = map[string]string{}
		}
		op.Spec.Parameters["reinstall"] = "true"
	}
	rollout := v1alpha3.Rollout{OnFailure: v1alpha3.FailurePolicy(o.onFailure)}
	if o.maxFailures != 0 {
		rollout.OnFailure, rollout.MaxFailures = v1alpha3.ContinueOnFailure, &o.maxFailures
	}
	if o.maxConcurrent != "" {
		rollout.MaxConcurrent = new(intstr.Parse(o.maxConcurrent))
	}
	if rollout != (v1alpha3.Rollout{}) {
		op.Spec.Rollout = &rollout
	}
	return op, nil
}

// approve shows the plan of a suspended operation, and lets the operation start if the user
// agrees. It reports whether it did.
func (o *replaceOptions) approve(ctx context.Context, c client.Client, name string) (bool, error) {
	plan, err := awaitPlan(ctx, c, name, o.out)
	if err != nil {
		return false, err
	}
	hosts, refused, err := o.printPlan(ctx, c, plan)
	switch {
	case err != nil:
		return false, err
	case plan.op.Status.Phase == v1alpha3.OperationFailed && refused == 0:
		fmt.Fprintln(o.out, flat(plan.op.Status.Message))
		return false, no
	case plan.op.Status.Phase == v1alpha3.OperationFailed && plan.op.Spec.MachineSelector != nil:
		fmt.Fprintln(o.out, "No host was replaced. To replace the others nevertheless, use --on-failure=Continue.")
		return false, no
	case hosts == 0 && refused == 0:
		fmt.Fprintln(o.out, "No host has to be replaced.")
		return false, nil
	case hosts == 0 || o.dryRun && refused > 0:
		return false, no
	case o.dryRun:
		return false, nil
	case !o.yes:
		agreed, err := o.ask(ctx, "Replace "+counted(hosts, "host? Everything on its disks", "hosts? Everything on their disks")+" is lost. [y/N] ")
		if !agreed {
			return false, cmp.Or(err, error(no))
		}
	}
	// Ctrl-C would leave open whether the operation has started.
	err = suspend(context.WithoutCancel(ctx), c, name, false)
	return err == nil, err
}

// ask reports whether the user agrees.
func (o *replaceOptions) ask(ctx context.Context, question string) (bool, error) {
	fmt.Fprint(o.out, question)
	answered := make(chan string, 1)
	go func() { // which a read that nobody ends must not block
		answer, _ := bufio.NewReader(o.In).ReadString('\n')
		answered <- answer
	}()
	select {
	case <-ctx.Done():
		fmt.Fprintln(o.out)
		return false, ctx.Err()
	case answer := <-answered:
		if agreed := slices.Contains([]string{"y", "yes"}, strings.ToLower(strings.TrimSpace(answer))); agreed {
			return true, nil
		}
		fmt.Fprintln(o.out, "No host was replaced. To agree without a terminal, use --yes.")
		return false, nil
	}
}

func counted(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}
