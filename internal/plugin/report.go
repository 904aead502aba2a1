package plugin

import (
	"cmp"
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/resolve"
)

// report is an operation with all its hosts. The plan shows it to people, and -o to programs.
type report struct {
	*v1alpha3.MachineOperation
	Hosts []host `json:"hosts,omitzero"`
}

// host is one host of a report. A JSON name can be added, but not changed.
type host struct {
	Machine    string                      `json:"machine"`
	Operation  string                      `json:"operation"`
	Phase      v1alpha3.OperationPhase     `json:"phase"`
	Stage      string                      `json:"stage"`
	Message    string                      `json:"message"`
	Installed  *v1alpha3.HostReplacement   `json:"installed"` // before the operation; null if it is not known
	Image      string                      `json:"image"`
	Format     v1alpha3.ProvisioningFormat `json:"format"`
	Provider   string                      `json:"provider"`
	ProviderID string                      `json:"providerID"`
	Node       string                      `json:"node"`
	Pods       *int                        `json:"podsToEvict,omitempty"`
	Budgets    []string                    `json:"exhaustedBudgets,omitempty"` // of these pods
}

// newReport adds to a view what the user may read of Machines, pods and disruption budgets. The
// report is complete without them.
func newReport(ctx context.Context, c client.Reader, v view) report {
	r := report{v.op.DeepCopy(), []host{}}
	r.ManagedFields = nil
	r.SetGroupVersionKind(v1alpha3.GroupVersion.WithKind("MachineOperation"))
	machines, budgets := &v1alpha3.MachineList{}, &policyv1.PodDisruptionBudgetList{}
	_, _ = c.List(ctx, machines, machinesOf(v.op)), c.List(ctx, budgets)
	histories := map[string][]v1alpha3.HostReplacement{}
	for _, machine := range machines.Items {
		histories[machine.Name] = historyOf(&machine)
	}
	count := cmp.Or(v.op.Spec.Parameters["node"], resolve.DrainNode) == resolve.DrainNode
	for _, op := range v.hosts {
		target := targetOf(&op)
		input := cmp.Or(target.Input, &v1alpha3.OperationInput{})
		h := host{
			Machine: op.Spec.MachineRef, Operation: op.Name, Phase: op.Status.Phase, Stage: target.Stage, Message: op.Status.Message,
			Installed: installedBefore(op.Name, histories[op.Spec.MachineRef]), Image: input.HostImage, Format: input.ProvisioningFormat,
			Provider: input.Provider, ProviderID: input.ProviderID, Node: input.NodeName,
		}
		if count && h.Node != "" && !finished(&op) {
			count = h.countPods(ctx, c, budgets.Items) == nil
		}
		r.Hosts = append(r.Hosts, h)
	}
	return r
}

// lastReport is newReport for the end of a command, which may have been interrupted.
func lastReport(ctx context.Context, c client.Reader, v view) report {
	ctx, cancel := uninterrupted(ctx)
	defer cancel()
	return newReport(ctx, c, v)
}

// machinesOf selects the Machines of an operation.
func machinesOf(op *v1alpha3.MachineOperation) client.ListOption {
	if selector, err := metav1.LabelSelectorAsSelector(op.Spec.MachineSelector); err == nil && op.Spec.MachineSelector != nil {
		return client.MatchingLabelsSelector{Selector: selector}
	}
	return named(op.Spec.MachineRef)
}

// countPods counts the pods that have to be evicted, and finds the budgets that deny it now.
func (h *host) countPods(ctx context.Context, c client.Reader, budgets []policyv1.PodDisruptionBudget) error {
	list := &metav1.PartialObjectMetadataList{}
	list.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("PodList"))
	if err := c.List(ctx, list, client.MatchingFields{"spec.nodeName": h.Node}); err != nil {
		return err
	}
	pods := slices.DeleteFunc(list.Items, func(pod metav1.PartialObjectMetadata) bool {
		owner := metav1.GetControllerOf(&pod)
		return metav1.HasAnnotation(pod.ObjectMeta, corev1.MirrorPodAnnotationKey) || owner != nil && owner.Kind == "DaemonSet"
	})
	h.Pods = new(len(pods))
	for _, budget := range budgets {
		selector, err := metav1.LabelSelectorAsSelector(budget.Spec.Selector)
		if err == nil && budget.Status.DisruptionsAllowed == 0 && slices.ContainsFunc(pods, func(pod metav1.PartialObjectMetadata) bool {
			return pod.Namespace == budget.Namespace && selector.Matches(labels.Set(pod.Labels))
		}) {
			h.Budgets = append(h.Budgets, budget.Namespace+"/"+budget.Name)
		}
	}
	return nil
}
