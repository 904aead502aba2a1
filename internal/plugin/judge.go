package plugin

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/cli-runtime/pkg/genericiooptions"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/admission"
	"unbounded-cloud.io/hostformat/internal/explain"
	"unbounded-cloud.io/hostformat/internal/manifest"
	"unbounded-cloud.io/hostformat/internal/resolve"
)

// finding is one mistake in an object. A JSON name can be added, but not changed.
type finding struct {
	// Finding says who objects: the webhook (refuse, trim), the controller (replace), or the schema.
	Finding string `json:"finding"`
	Rule    string `json:"rule"`
	Kind    string `json:"kind"`
	Name    string `json:"name"`
	Field   string `json:"field"`
	Message string `json:"message"`
	Source  string `json:"source,omitempty"`
}

// judge collects the findings of audit and check.
type judge struct {
	genericiooptions.IOStreams
	rules    admission.Rules
	output   *output
	objects  int
	findings []finding
}

func newJudge(p *plugin, cmd *cobra.Command) *judge {
	j := &judge{IOStreams: p.IOStreams, output: addOutput(cmd, "wide"), findings: []finding{}}
	addRequireFormat(cmd, &j.rules.RequireFormat)
	return j
}

// applyRules applies the rules of the webhook to an object, as if it were created, and reports
// whether they deny it.
func (j *judge) applyRules(o manifest.Object) bool {
	j.objects++
	raw, _ := json.Marshal(o.Object) // it was read from JSON
	verdict, err := j.rules.Judge(o.GetKind(), nil, raw)
	if err != nil {
		j.add(o, "refuse", "shape", "", err.Error())
	}
	for _, err := range verdict.Errors {
		j.add(o, "refuse", err.Origin, err.Field, err.ErrorBody())
	}
	for _, change := range verdict.Patch {
		j.add(o, "trim", "trim", strings.ReplaceAll(change.Path[1:], "/", "."), "has surrounding whitespace, which the webhook removes")
	}
	for _, warning := range verdict.Warnings {
		j.warn(o, warning)
	}
	if op := (&v1alpha3.MachineOperation{}); o.GetKind() == "MachineOperation" && err == nil {
		if err := o.Into(op); err != nil && o.Source != "" {
			j.add(o, "schema", "shape", "", err.Error())
		} else if op.Spec.OperationKind == v1alpha3.HostReplace && op.Status.Phase == "" {
			j.addFault(o, explain.ParameterFault(op.Spec.Parameters))
		}
	}
	return len(verdict.Errors) > 0
}

// applySchema finds misspelt fields or, if it is strict, all that the schema refuses.
func (j *judge) applySchema(o manifest.Object, schema manifest.Schema, strict bool) {
	if version := v1alpha3.GroupVersion.String(); o.GetAPIVersion() != version {
		j.add(o, "refuse", "apiVersion", "apiVersion", "must be "+version)
	}
	unknown, invalid := schema.Check(o)
	for _, field := range unknown {
		switch {
		case field.Meant != "":
			j.add(o, "schema", "schema", field.Path, "unknown field; did you mean "+field.Meant+"?")
		case strict || !strings.HasPrefix(field.Path, "spec."):
			j.add(o, "schema", "schema", field.Path, "unknown field; correct or remove it")
		default:
			j.warn(o, field.Path+": unknown field in the CRDs of hostformat; for other CRDs, use --with-crds=FOLDER")
		}
	}
	for _, err := range invalid {
		if path, message, _ := strings.Cut(err.Error(), " in body "); strict {
			j.add(o, "schema", "schema", path, message)
		}
	}
}

func (j *judge) add(o manifest.Object, who, rule, path, message string) {
	j.findings = append(j.findings, finding{who, rule, o.GetKind(), o.Name(), path, message, o.Source})
	if j.output.forPeople() {
		printLine(j.Out, "%s %s/%s: %s", o.Source, o.GetKind(), o.Name(), strings.Trim(path+": "+message, ": "))
	}
}

func (j *judge) addFault(o manifest.Object, fault resolve.Fault) {
	if fault.Found() {
		j.add(o, "replace", string(fault.Reason), "", fault.Message)
	}
}

func (j *judge) warn(o manifest.Object, message string) {
	printLine(j.ErrOut, "warning: %s %s/%s: %s", o.Source, o.GetKind(), o.Name(), message)
}

// report ends the command. unread says which objects are missing.
func (j *judge) report(unread error) error {
	if err := cmp.Or(j.output.print(j.Out, j.findings), unread); err != nil {
		return err
	}
	if j.output.forPeople() {
		fmt.Fprintf(j.ErrOut, "%s, %s\n", counted(j.objects, "object", "objects"), counted(len(j.findings), "finding", "findings"))
	}
	if len(j.findings) > 0 {
		return no
	}
	return nil
}
