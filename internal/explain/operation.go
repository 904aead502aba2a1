package explain

import (
	"cmp"
	"context"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/resolve"
)

// Operation is what an operation has frozen, next to what its Machines say now.
type Operation struct {
	Kind  string                  `json:"kind"`
	Name  string                  `json:"name"`
	Phase v1alpha3.OperationPhase `json:"phase"`
	Refusal
	Targets []Target `json:"targets"`
}

// Target is one host of an operation.
type Target struct {
	Machine string                      `json:"machine"`
	Phase   v1alpha3.OperationPhase     `json:"phase"`
	Image   string                      `json:"image"`
	Format  v1alpha3.ProvisioningFormat `json:"format"`
	Frozen  bool                        `json:"frozen"`
	Refusal
	Now     *Machine `json:"now"`     // null if the Machine does not exist
	Differs []string `json:"differs"` // the fields in which it differs from the plan
}

// ParameterFault reports why a new plan with these parameters would be refused.
func ParameterFault(parameters map[string]string) resolve.Fault {
	_, fault := resolve.ReadParameters(parameters)
	return cmp.Or(resolve.UnknownParameterFault(parameters), fault)
}

// String says whether the pair is frozen, and what has changed since.
func (t Target) String() string {
	switch {
	case len(t.Differs) > 0:
		return "frozen; the Machine now differs in " + strings.Join(t.Differs, ", ") + ": " + cmp.Or(t.Now.Refused, t.Now.String())
	case t.Frozen:
		return "frozen"
	case t.Now != nil:
		return "not frozen; the Machine says: " + cmp.Or(t.Now.Refused, t.Now.String())
	}
	return "not frozen"
}

// Operation explains an operation, given those of its hosts. Before it has any, it explains the
// Machines that it would select.
func (f *Fleet) Operation(ctx context.Context, op *v1alpha3.MachineOperation, hosts []v1alpha3.MachineOperation) (*Operation, error) {
	o := &Operation{Kind: "MachineOperation", Name: op.Name, Phase: op.Status.Phase, Targets: []Target{}}
	if op.Status.Phase == "" {
		o.refuse(ParameterFault(op.Spec.Parameters))
	}
	if len(hosts) == 0 { // the first release kept all targets in one operation
		hosts = []v1alpha3.MachineOperation{*op}
	}
	for _, host := range hosts {
		for _, record := range f.recordsOf(&host) {
			now, err := f.Named(ctx, record.MachineRef)
			if client.IgnoreNotFound(err) != nil {
				return nil, err
			}
			o.add(record, now)
		}
	}
	return o, nil
}

// recordsOf returns the targets that an operation has, or would get.
func (f *Fleet) recordsOf(op *v1alpha3.MachineOperation) (records []v1alpha3.OperationTarget) {
	selector, err := metav1.LabelSelectorAsSelector(op.Spec.MachineSelector)
	switch {
	case len(op.Status.Targets) > 0 || op.Status.Phase.Finished() || err != nil:
		return op.Status.Targets
	case op.Spec.MachineRef != "":
		return []v1alpha3.OperationTarget{{MachineRef: op.Spec.MachineRef}}
	}
	for _, o := range f.machines {
		if selector.Matches(labels.Set(o.GetLabels())) {
			records = append(records, v1alpha3.OperationTarget{MachineRef: o.GetName()})
		}
	}
	return records
}

// add adds the record of a host. now is nil if its Machine does not exist.
func (o *Operation) add(record v1alpha3.OperationTarget, now *Machine) {
	plan := cmp.Or(record.Input, &v1alpha3.OperationInput{})
	t := Target{Machine: record.MachineRef, Phase: record.Phase, Image: plan.HostImage, Format: plan.ProvisioningFormat,
		Frozen: plan.ProvisioningFormat != "", Now: now, Differs: []string{}}
	if now != nil && t.Frozen {
		t.Differs = differences(plan, now)
	}
	switch {
	case o.Phase.Finished(), record.Phase.Finished(), record.ProviderOperation != nil: // nothing is left to refuse
	case now == nil:
		t.refuse(resolve.Faultf(resolve.MachineNotFound, "Machine %q does not exist", t.Machine))
	case !t.Frozen:
		t.Refusal = now.Refusal
	case slices.ContainsFunc(t.Differs, func(field string) bool { return field != "image" && field != "format" }):
		t.refuse(resolve.Faultf(resolve.MachineChanged, "the Machine, its host or its Node is not that of the plan; create a new operation"))
	default:
		t.refuse(now.Shared)
	}
	o.Targets = append(o.Targets, t)
}

func differences(plan *v1alpha3.OperationInput, now *Machine) []string {
	fields, recorded := []string{}, plan.MachineUID != "" // other controllers record only the pair
	add := func(field string, differs bool) {
		if differs {
			fields = append(fields, field)
		}
	}
	add("image", plan.HostImage != now.Image)
	add("format", plan.ProvisioningFormat != now.Format)
	add("machineUID", recorded && plan.MachineUID != now.host.MachineUID)
	add("provider", recorded && plan.Provider != now.Provider)
	add("providerID", recorded && plan.ProviderID != now.ProviderID)
	add("node", plan.NodeName != "" && plan.NodeName != now.Node)
	return fields
}
