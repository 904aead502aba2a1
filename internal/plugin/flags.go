package plugin

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/selection"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/manifest"
)

// selector is the flag -l. If it is repeated, all of its values apply.
type selector []string

func (s *selector) Set(text string) error { *s = append(*s, text); return nil }
func (s *selector) String() string        { return strings.Join(*s, ",") }
func (s *selector) Type() string          { return "selector" }

var operators = map[selection.Operator]metav1.LabelSelectorOperator{
	selection.Equals: metav1.LabelSelectorOpIn, selection.DoubleEquals: metav1.LabelSelectorOpIn, selection.In: metav1.LabelSelectorOpIn,
	selection.NotEquals: metav1.LabelSelectorOpNotIn, selection.NotIn: metav1.LabelSelectorOpNotIn,
	selection.Exists: metav1.LabelSelectorOpExists, selection.DoesNotExist: metav1.LabelSelectorOpDoesNotExist,
}

// forOperation returns the selector as an operation stores it. metav1.ParseToLabelSelector would
// keep only the last value of a label, and does not know "!=".
func (s *selector) forOperation() (*metav1.LabelSelector, error) {
	all := &metav1.LabelSelector{MatchLabels: map[string]string{}}
	for _, text := range *s {
		requirements, err := labels.ParseToRequirements(text)
		if err != nil {
			return nil, err
		}
		if len(requirements) == 0 { // a variable that is not set must not select more hosts
			return nil, errors.New("may not be empty")
		}
		for _, r := range requirements {
			key, values, operator := r.Key(), r.Values().List(), operators[r.Operator()]
			switch earlier, repeated := all.MatchLabels[key]; {
			case operator == "":
				return nil, fmt.Errorf("%s: the operator must be =, !=, in or notin", r.String())
			case operator != metav1.LabelSelectorOpIn || len(values) > 1:
				all.MatchExpressions = append(all.MatchExpressions, metav1.LabelSelectorRequirement{Key: key, Operator: operator, Values: values})
			case repeated && earlier != values[0]:
				return nil, fmt.Errorf("no Machine can have both %[1]s=%[2]s and %[1]s=%[3]s; to select either, use -l '%[1]s in (%[2]s,%[3]s)'", key, earlier, values[0])
			default:
				all.MatchLabels[key] = values[0]
			}
		}
	}
	return all, nil
}

// single makes flags refuse a second value. Otherwise, it would replace the first one silently.
func single(flags *pflag.FlagSet, names ...string) {
	for _, name := range names {
		flag := flags.Lookup(name)
		flag.Value = singleValue{flag.Value, flag}
	}
}

type singleValue struct {
	pflag.Value
	flag *pflag.Flag
}

func (v singleValue) Set(text string) error {
	earlier := v.String()
	err := v.Value.Set(text)
	if err == nil && v.flag.Changed && v.String() != earlier {
		return fmt.Errorf("it is already set to %q, and takes only one value", earlier)
	}
	return err
}

// dryRun is the flag --dry-run: empty, client or server.
type dryRun string

func (d *dryRun) String() string { return string(*d) }
func (d *dryRun) Type() string   { return "mode" }

func (d *dryRun) Set(text string) error {
	switch on, err := strconv.ParseBool(text); {
	case text == "client", text == "server":
		*d = dryRun(text)
	case on:
		*d = "server"
	case text == "none", err == nil:
		*d = ""
	default:
		return errors.New("must be server, client or none")
	}
	return nil
}

func addFiles(cmd *cobra.Command, stdin io.Reader) *manifest.Files {
	files := &manifest.Files{Stdin: stdin}
	cmd.Flags().StringSliceVarP(&files.Names, "filename", "f", nil, "`file`, folder or URL with manifests, or - for standard input")
	cmd.Flags().BoolVarP(&files.Recursive, "recursive", "R", false, "include the subfolders of -f")
	cmd.Flags().StringArrayVarP(&files.Kustomizations, "kustomize", "k", nil, "`folder` with a kustomization")
	return files
}

func addRequireFormat(cmd *cobra.Command, into *bool) {
	cmd.Flags().BoolVar(into, "require-format", false, "accept no guessed format, like an installation with requireFormat")
}

func addTimeout(cmd *cobra.Command, into *time.Duration) {
	cmd.Flags().DurationVar(into, "timeout", 0, "how long to wait, such as 2h; the operation goes on afterwards (default without a limit)")
}

// one accepts exactly one argument, the name of an object.
func one(what, resource string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) != 1 {
			return fmt.Errorf("%s takes the name of one %s; to list them, run kubectl get %s", cmd.Name(), what, resource)
		}
		return nil
	}
}

// baseName returns the name of an object without its kind, which kubectl get -o name prints.
func baseName(name string) string { return name[strings.LastIndex(name, "/")+1:] }

// subjectOf returns the arguments of replace for the Machines of an operation.
func subjectOf(op *v1alpha3.MachineOperation) string {
	return flat(cmp.Or(op.Spec.MachineRef, "-l '"+metav1.FormatLabelSelector(op.Spec.MachineSelector)+"'"))
}
