package plugin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"unbounded-cloud.io/hostformat/internal/explain"
	"unbounded-cloud.io/hostformat/internal/manifest"
	"unbounded-cloud.io/hostformat/internal/resolve"
	"unbounded-cloud.io/hostformat/internal/userdata"
)

type explainOptions struct {
	*plugin
	selector                                  selector
	files                                     *manifest.Files
	output                                    *output
	all, requireFormat                        bool
	claimNamespace, userData, secretNamespace string

	cluster    client.Reader // nil with files
	machines   []*explain.Machine
	operations []*explain.Operation
}

func newExplain(p *plugin) *cobra.Command {
	o := &explainOptions{plugin: p}
	cmd := &cobra.Command{
		Use:   "explain [MACHINE ... | mop/OPERATION | -l SELECTOR | -f FILE]",
		Short: "Show what Machines would be replaced with, and why",
		Long: `Show which image and format the hosts of Machines would be replaced with, and
where each comes from. Without arguments, show all Machines. With -f, read them
and their versions from manifests, without a cluster. For an operation, compare
its plan with what the Machines say now.

This only reads. To ask the controller and the provider, use replace --dry-run.

Exit status: 0 if nothing would be refused, 1 otherwise, 2 if it is not known.`,
		ValidArgsFunction: p.names("Machine"),
		RunE:              func(cmd *cobra.Command, args []string) error { return o.run(cmd.Context(), args) },
	}
	o.files, o.output = addFiles(cmd, p.In), addOutput(cmd, "wide")
	addRequireFormat(cmd, &o.requireFormat)
	flags := cmd.Flags()
	flags.VarP(&o.selector, "selector", "l", "show the Machines with these labels; if repeated, all must match")
	flags.BoolVar(&o.all, "all", false, "show all Machines")
	flags.StringVar(&o.claimNamespace, "claim-namespace", resolve.DefaultClaimNamespace, "`namespace` of the claims on hosts, which -o shows if you may read Leases")
	flags.StringVar(&o.userData, "user-data", "", "`file` with a template of user data: show what it reads, and what is missing")
	flags.StringVar(&o.secretNamespace, "user-data-secrets", "hostformat-user-data", "`namespace` of the Secrets of that template")
	single(flags, "user-data")
	return cmd
}

func (o *explainOptions) run(ctx context.Context, names []string) (err error) {
	fromFiles := len(o.files.Names)+len(o.files.Kustomizations) > 0
	switch ways := []bool{len(names) > 0, o.selector.String() != "", o.all, fromFiles}; {
	case len(slices.DeleteFunc(ways, func(used bool) bool { return !used })) > 1:
		return errors.New("use only one of names, -l, --all and -f")
	case fromFiles:
		err = o.readFiles(ctx)
	default:
		err = o.readCluster(ctx, names)
	}
	if err == nil && o.userData != "" {
		err = o.addUserData(ctx)
	}
	if err != nil {
		return err
	}
	return o.print(fromFiles || len(names) > 0)
}

func (o *explainOptions) readFiles(ctx context.Context) error {
	objects, err := o.files.Read(ctx)
	if err != nil {
		return err
	}
	schemas, err := manifest.ReadSchemas(ctx, "")
	if err != nil {
		return err
	}
	objects = ours(objects)
	for _, object := range objects { // a typo would change the answer without a word
		if schema, known := schemas[object.GetKind()]; !known {
			printLine(o.ErrOut, "warning: %s: the unknown kind %q is ignored", object.Source, object.GetKind())
		} else if unknown, _ := schema.Check(object); len(unknown) > 0 {
			printLine(o.ErrOut, "warning: %s: the unknown field %s is ignored; see kubectl hostformat check", object.Source, unknown[0].Path)
		}
	}
	o.machines, err = explain.NewFleet(objects, o.requireFormat).Select(ctx, labels.Everything())
	if err == nil && o.machines == nil {
		return errors.New("there is no Machine in the manifests")
	}
	return err
}

func (o *explainOptions) readCluster(ctx context.Context, names []string) error {
	selected, err := labels.Parse(o.selector.String())
	if err != nil {
		return fmt.Errorf("-l: %w", err)
	}
	if o.cluster, err = o.connect(); err != nil {
		return err
	}
	fleet, err := explain.ReadFleet(ctx, o.cluster, o.requireFormat)
	if err != nil {
		return err
	}
	if len(names) == 0 {
		o.machines, err = fleet.Select(ctx, selected)
	}
	for _, name := range names {
		if err := o.addNamed(ctx, fleet, name); err != nil {
			return err
		}
	}
	if err == nil && o.output.format != "" {
		if err := explain.AddClaims(ctx, o.cluster, o.claimNamespace, o.machines); !apierrors.IsForbidden(err) {
			return err
		}
	}
	return err
}

var (
	machineName   = regexp.MustCompile(`(?i)^((mach|machines?)(\..*)?/)?[^/]+$`)
	operationName = regexp.MustCompile(`(?i)^(mop|machineoperations?)(\..*)?/.`)
)

func (o *explainOptions) addNamed(ctx context.Context, fleet *explain.Fleet, name string) error {
	switch {
	case machineName.MatchString(name):
		m, err := fleet.Named(ctx, baseName(name))
		o.machines = append(o.machines, m)
		return err
	case operationName.MatchString(name):
		v, err := find(ctx, o.cluster, baseName(name))
		if err != nil {
			return err
		}
		op, err := fleet.Operation(ctx, v.op, v.hosts)
		o.operations = append(o.operations, op)
		return err
	}
	return fmt.Errorf("%q cannot be explained; name a Machine, or mop/OPERATION", name)
}

func (o *explainOptions) addUserData(ctx context.Context) error {
	text, err := os.ReadFile(o.userData)
	if err != nil {
		return fmt.Errorf("--user-data: %w", err)
	}
	template, err := userdata.Parse(string(text))
	for _, m := range o.machines {
		if err == nil {
			err = m.AddUserData(ctx, template, o.cluster, o.secretNamespace)
		}
	}
	return err
}

// print prints the explanations. As in kubectl get, one object that was named is not a list.
func (o *explainOptions) print(byName bool) (result error) {
	all, rows := []any{}, [][]string{}
	why := func(refusal explain.Refusal, otherwise string) string {
		if refusal.Refused == "" {
			return otherwise
		}
		result = no
		return "refused: " + refusal.Refused
	}
	for _, m := range o.machines {
		var host, holder string
		if o.output.format == "wide" {
			host, holder = m.Provider+" "+m.ProviderID, cmp.Or(m.Claim, &explain.Claim{}).Holder
		}
		all, rows = append(all, m), append(rows, []string{m.Name, imageName(m.Image, m.Format), string(m.Format), host, holder, why(m.Refusal, m.String())})
	}
	for _, op := range o.operations {
		all = append(all, op)
		for _, t := range op.Targets {
			rows = append(rows, []string{t.Machine, imageName(t.Image, t.Format), string(t.Format), "", op.Name, why(cmp.Or(op.Refusal, t.Refusal), t.String())})
		}
	}
	switch {
	case !o.output.forPeople() && byName && len(all) == 1:
		return cmp.Or(o.output.print(o.Out, all[0]), result)
	case !o.output.forPeople():
		return cmp.Or(o.output.print(o.Out, all), result)
	case len(rows) == 0:
		fmt.Fprintln(o.ErrOut, "No Machines found.")
	}
	return cmp.Or(printTable(o.Out, []string{"MACHINE", "IMAGE", "FORMAT", "HOST", "OPERATION", "WHY"}, rows), result)
}
