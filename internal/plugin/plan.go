package plugin

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/explain"
	"unbounded-cloud.io/hostformat/internal/resolve"
)

// awaitPlan waits until the controller has planned a suspended operation.
func awaitPlan(ctx context.Context, c client.Reader, name string, out io.Writer) (view, error) {
	s := newScreen(out)
	defer s.now("")
	for {
		plan, err := look(ctx, c, name)
		if err != nil || plan.planned() {
			return plan, err
		}
		why, waits := plan.unattended(ctx, c), obstacle(plan.op)
		if i := slices.IndexFunc(plan.hosts, unplanned); i >= 0 { // many may wait for the same
			waits = obstacle(&plan.hosts[i])
		}
		s.say(name, cmp.Or(why, waits.Reason), cmp.Or(why, waits.Message))
		s.now("waiting for the plan of " + name)
		if err := pause(ctx); err != nil {
			return view{}, err
		}
	}
}

// planned reports whether the plan of an operation is complete.
func (v view) planned() bool {
	counted := !v.isRollout() || v.op.Status.Summary != nil && v.op.Status.Summary.Total > 0
	return finished(v.op) || counted && !slices.ContainsFunc(v.hosts, unplanned)
}

func unplanned(op v1alpha3.MachineOperation) bool {
	input := targetOf(&op).Input
	return !finished(&op) && (input == nil || input.ProvisioningFormat == "")
}

// draftPlan makes a plan from the Machines alone, for an operation that is not created.
func draftPlan(ctx context.Context, c client.Reader, op *v1alpha3.MachineOperation) (view, error) {
	fleet, err := explain.ReadFleet(ctx, c, false)
	if err != nil {
		return view{}, err
	}
	explained, err := fleet.Operation(ctx, op, nil)
	if err != nil {
		return view{}, err
	}
	v := view{op: op}
	if len(explained.Targets) == 0 {
		op.Status.Phase, op.Status.Message = v1alpha3.OperationFailed, "no Machine matches "+subjectOf(op)
	}
	for _, t := range explained.Targets {
		draft := v1alpha3.MachineOperation{Spec: v1alpha3.MachineOperationSpec{MachineRef: t.Machine}}
		if m := t.Now; t.Refused == "" {
			draft.Status.Targets = []v1alpha3.OperationTarget{{Input: &v1alpha3.OperationInput{
				HostImage: m.Image, ProvisioningFormat: m.Format, Provider: m.Provider, ProviderID: m.ProviderID, NodeName: m.Node,
			}}}
		} else {
			draft.Status.Phase, draft.Status.Message = v1alpha3.OperationFailed, t.Refused
		}
		v.hosts = append(v.hosts, draft)
	}
	return v, nil
}

// printPlan shows what the operation would install on which hosts. It returns how many they are,
// and how many others are refused.
func printPlan(out io.Writer, r report) (hosts, refused int, err error) {
	var rows [][]string
	var notes, current []string
	for _, h := range r.Hosts {
		switch {
		case h.Phase == v1alpha3.OperationComplete:
			current = append(current, h.Machine+" ("+imageName(h.Image, h.Format)+")")
		case h.Phase == v1alpha3.OperationFailed && h.Stage != string(resolve.Skipped):
			refused++
			notes = append(notes, h.Machine+" is refused: "+h.Message)
		case h.Format == "":
			notes = append(notes, h.Machine+" is left out: "+h.Message)
		default: // also if it is spared because another one is refused
			rows = append(rows, h.row())
		}
	}
	if current != nil {
		notes = append(notes, fmt.Sprintf("%s up to date and left out, unless you add --reinstall: %s", counted(len(current), "host is", "hosts are"), strings.Join(current, ", ")))
	}
	if len(rows) > 1 {
		notes = append(notes, pace(specOf(r.MachineOperation).Rollout))
	}
	if len(r.Spec.Parameters) > 0 {
		notes = append(notes, "Parameters: "+labels.Set(r.Spec.Parameters).String())
	}
	err = printTable(out, []string{"MACHINE", "INSTALLED -> NEW", "FORMAT", "NODE", "PODS TO EVICT", "HOST"}, rows)
	for _, note := range notes {
		printLine(out, "%s", note)
	}
	return len(rows), refused, err
}

func (h host) row() []string {
	image, format, pods := "(unknown)", string(h.Format), ""
	if was := h.Installed; was != nil {
		if image = cmp.Or(was.Image, image); !was.Back && was.ProvisioningFormat != "" {
			image += " (not back)"
		}
		if cmp.Or(was.ProvisioningFormat, h.Format) != h.Format {
			format = string(was.ProvisioningFormat) + " -> " + format
		}
	}
	if h.Pods != nil {
		pods = strconv.Itoa(*h.Pods)
	}
	for _, budget := range h.Budgets {
		pods += " (budget " + budget + " allows 0 now)"
	}
	return []string{h.Machine, image + " -> " + imageName(h.Image, h.Format), format, cmp.Or(h.Node, "-"), pods, h.Provider + " " + h.ProviderID}
}

// pace says how a rollout proceeds.
func pace(rollout *v1alpha3.Rollout) string {
	text := "One host at a time."
	if rollout != nil && rollout.MaxConcurrent != nil {
		text = "One host first, then " + rollout.MaxConcurrent.String() + " at a time."
	}
	if limit := failureLimit(rollout); limit > 0 {
		return text + " The rollout stops after " + counted(limit, "failure.", "failures.")
	}
	return text + " The rollout continues after failures."
}

// failureLimit returns the number of failures that stops a rollout, or 0 if none does.
func failureLimit(rollout *v1alpha3.Rollout) int {
	if rollout == nil || rollout.OnFailure != v1alpha3.ContinueOnFailure {
		return 1
	}
	return int(*cmp.Or(rollout.MaxFailures, new(int32)))
}
