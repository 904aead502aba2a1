package plugin

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"regexp"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/explain"
	"unbounded-cloud.io/hostformat/internal/resolve"
)

type replaceOptions struct {
	*plugin
	selector                            selector
	maxConcurrent, onFailure            string
	maxFailures                         int32
	parameters                          map[string]string
	dryRun                              dryRun
	reinstall, yes, wait, managedFields bool
	timeout                             time.Duration
	output                              *output
	out                                 io.Writer // takes the text for people
}

func newReplace(p *plugin) *cobra.Command {
	o := &replaceOptions{plugin: p}
	cmd := &cobra.Command{
		Use:   "replace (MACHINE | -l SELECTOR)",
		Short: "Replace the hosts of Machines",
		Long: `Replace the hosts of Machines: show the plan, ask, and follow the progress.

The controller makes the plan, and checks what can be checked in advance. Until
you say yes, nothing happens to a host, and any other answer deletes the
operation. After that, Ctrl-C only stops following it.

With a selector, hosts are replaced one after another. Those that are up to date
are left out: after a failure, correct the cause, and run the same command again.

Exit status: 0 if all hosts were replaced or are up to date, 1 if not, 2 if it
is not known.`,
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
	flags.StringToStringVar(&o.parameters, "parameters", nil, "`key=value` pairs: node (drain, wait or ignore), nodeTimeout, startTimeout, controlPlane")
	flags.Var(&o.dryRun, "dry-run", "only show the plan: server asks the controller; client writes nothing, and with -o prints the manifest of the suspended operation")
	flags.Lookup("dry-run").NoOptDefVal = "server"
	flags.BoolVarP(&o.yes, "yes", "y", false, "do not ask")
	flags.BoolVar(&o.wait, "wait", true, "follow the operation until it has ended")
	flags.BoolVar(&o.managedFields, "show-managed-fields", false, "keep the managedFields with -o")
	addTimeout(cmd, &o.timeout)
	o.output = addOutput(cmd, "kyaml", "name")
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
	o.out = o.output.text(o.IOStreams)
	if fault := explain.ParameterFault(op.Spec.Parameters); fault.Found() {
		printLine(o.out, "%s is refused: %s", subjectOf(op), fault.Message)
		return no
	}
	if o.dryRun == "client" && !o.output.forPeople() {
		op.SetGroupVersionKind(v1alpha3.GroupVersion.WithKind("MachineOperation"))
		return o.output.print(o.Out, op)
	}
	c, err := o.connect()
	if err != nil {
		return err
	}
	ctx, cancel := withTimeout(ctx, o.timeout)
	defer cancel()
	// No controller would answer for such a Machine.
	if m := (&v1alpha3.Machine{}); len(machines) == 1 && c.Get(ctx, client.ObjectKey{Name: op.Spec.MachineRef}, m) == nil && resolve.HostOf(m).Provider == "" {
		printLine(o.out, "%s is refused: it names no provider; set spec.host.external.provider", m.Name)
		return no
	}
	v, started, err := o.propose(ctx, c, op)
	switch {
	case started && o.wait:
		v, err = follow(ctx, c, v, o.out, true)
	case started:
		fmt.Fprintf(o.out, "%[1]s has started. Follow it with: kubectl hostformat status %[1]s\n", op.Name)
	case ctx.Err() != nil:
		err = fmt.Errorf("no host was replaced: %w", context.Cause(ctx))
	}
	if o.output.forPeople() || v.op == nil {
		return err
	}
	result := lastReport(ctx, c, v)
	if o.managedFields {
		result.ManagedFields = v.op.ManagedFields
	}
	return cmp.Or(o.output.print(o.Out, result), err)
}

// propose creates a suspended operation, and either starts it or deletes it again.
func (o *replaceOptions) propose(ctx context.Context, c client.Client, op *v1alpha3.MachineOperation) (plan view, started bool, err error) {
	if o.dryRun == "client" {
		if plan, err = draftPlan(ctx, c, op); err == nil {
			_, err = o.approve(ctx, newReport(ctx, c, plan))
			printLine(o.out, "The controller was not asked, and may refuse or leave out hosts: see --dry-run=server.")
		}
		return plan, false, err
	}
	// A lost SSH session sends SIGHUP more than once, or breaks the output.
	lost := make(chan os.Signal, 1)
	signal.Notify(lost, syscall.SIGHUP, syscall.SIGPIPE)
	defer signal.Stop(lost)
	write := func(request func(context.Context) error) error { // Ctrl-C would leave its result open
		ctx, cancel := uninterrupted(ctx)
		defer cancel()
		return request(ctx)
	}
	// Strict: an older CRD would drop spec.suspend, and the operation would start.
	if err := write(func(ctx context.Context) error {
		return c.Create(ctx, op, client.FieldValidation(metav1.FieldValidationStrict))
	}); err != nil {
		return view{}, false, err
	}
	approved := false
	if plan, err = awaitPlan(ctx, c, op.Name, o.out); err == nil {
		approved, err = o.approve(ctx, newReport(ctx, c, plan))
	}
	if approved && ctx.Err() == nil {
		if err = write(func(ctx context.Context) error { return patchSpec(ctx, c, plan.op, `{"suspend":false}`) }); err == nil {
			return plan, true, nil
		}
	}
	if left := write(func(ctx context.Context) error { return remove(ctx, c, op) }); left != nil {
		printLine(o.ErrOut, "%s could not be deleted: %v", op.Name, left)
	}
	return plan, false, err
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
	case (len(machines) > 0) == (subject != ""):
		return nil, errors.New("name a Machine, or select Machines with -l, but not both")
	case len(machines) > 1:
		return nil, fmt.Errorf("replace takes one Machine; for several, give them a label with kubectl label mach %s batch=NAME, then run kubectl hostformat replace -l batch=NAME", strings.Join(machines, " "))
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

// approve shows a plan, and reports whether it is to be carried out.
func (o *replaceOptions) approve(ctx context.Context, plan report) (bool, error) {
	hosts, refused, err := printPlan(o.out, plan)
	switch limit := failureLimit(specOf(plan.MachineOperation).Rollout); {
	case err != nil:
		return false, err
	case plan.Status.Phase == v1alpha3.OperationFailed && refused == 0:
		printLine(o.out, "%s", plan.Status.Message)
		return false, no
	case hosts == 0 && refused == 0:
		printLine(o.out, "No host has to be replaced.")
		return false, nil
	case hosts == 0:
		printLine(o.out, "No host was replaced.")
		return false, no
	case limit > 0 && refused >= limit:
		printLine(o.out, "No host was replaced. To replace the others nevertheless, use --on-failure=Continue.")
		return false, no
	case o.dryRun != "" && refused > 0:
		return false, no
	case o.dryRun != "" || o.yes:
		return o.dryRun == "", nil
	}
	return o.ask(ctx, "Replace "+counted(hosts, "host? Everything on its disks", "hosts? Everything on their disks")+" is lost. [y/N] ")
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
		if answer == "" || widthOf(o.out) == 0 { // no echo has ended the line
			fmt.Fprintln(o.out)
		}
		switch word := strings.ToLower(strings.TrimSpace(answer)); {
		case word == "y" || word == "yes":
			return true, nil
		case answer == "":
			printLine(o.out, "No host was replaced: there was no answer. To agree in advance, use --yes.")
		default:
			printLine(o.out, "No host was replaced.")
		}
		return false, no
	}
}
