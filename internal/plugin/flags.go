package plugin

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/pflag"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/selection"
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
