package operation

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/nodes"
	"unbounded-cloud.io/hostformat/internal/resolve"
)

// GVK is the kind of operations.
var GVK = v1alpha3.GroupVersion.WithKind("MachineOperation")

// New returns an empty operation for reads from the cache. It is unstructured, as the whole
// cache: one object that Go types refuse would stop a typed one.
func New() *unstructured.Unstructured { return empty(GVK) }

func newMachine() *unstructured.Unstructured { return empty(v1alpha3.GroupVersion.WithKind("Machine")) }

func empty(kind schema.GroupVersionKind) *unstructured.Unstructured {
	object := &unstructured.Unstructured{}
	object.SetGroupVersionKind(kind)
	return object
}

// CacheOptions returns what the cache of a manager keeps: of an operation what Brief has, of a
// Machine which host and Node it names, and of a Node whether it is ready.
func CacheOptions() cache.Options {
	return cache.Options{ByObject: map[client.Object]cache.ByObject{
		New():          {Transform: trim(trimOperation)},
		newMachine():   {Transform: trim(trimMachine)},
		&corev1.Node{}: {Transform: trimNode},
	}}
}

type object = map[string]any

func trim(how func(object) object) toolscache.TransformFunc {
	return func(item any) (any, error) {
		if u, ok := item.(*unstructured.Unstructured); ok && u.Object != nil {
			trimmed := how(u.Object)
			trimmed["apiVersion"], trimmed["kind"] = u.Object["apiVersion"], u.Object["kind"]
			u.Object = trimmed
		}
		return item, nil
	}
}

func trimOperation(op object) object {
	metadata := pick(op["metadata"], "name", "uid", "resourceVersion", "generation", "creationTimestamp", "finalizers", "labels", "ownerReferences")
	if released := text(op, "metadata", "annotations", v1alpha3.ReleasedAnnotation); released != "" {
		metadata["annotations"] = object{v1alpha3.ReleasedAnnotation: released}
	}
	status := pick(op["status"], "phase", "completedAt")
	if !v1alpha3.OperationPhase(text(status, "phase")).Finished() {
		status = pick(op["status"], "phase", "conditions")
	}
	if target := element(op, "targets", isTarget); target != nil {
		status["targets"] = []any{pick(target, "stage", "input")}
	}
	return object{
		"metadata": metadata, "status": status,
		"spec": pick(op["spec"], "operationKind", "machineRef", "suspend", "ttlSecondsAfterFinished"),
	}
}

func trimMachine(machine object) object {
	spec := pick(machine["spec"], "provider", "providerID")
	if external, found, _ := unstructured.NestedFieldNoCopy(machine, "spec", "host", "external"); found {
		spec["host"] = object{"external": external}
	}
	spec["kubernetes"] = pick(pick(machine["spec"], "kubernetes")["kubernetes"], "nodeRef")
	return object{"metadata": pick(machine["metadata"], "name", "uid", "resourceVersion"), "spec": spec}
}

func trimNode(item any) (any, error) {
	if node, ok := item.(*corev1.Node); ok {
		item = &corev1.Node{
			ObjectMeta: metav1.ObjectMeta{Name: node.Name, ResourceVersion: node.ResourceVersion},
			Status:     corev1.NodeStatus{Conditions: []corev1.NodeCondition{nodes.Readiness(node)}},
		}
	}
	return item, nil
}

func pick(from any, fields ...string) object {
	all, _ := from.(object)
	picked := object{}
	for _, field := range fields {
		if value, found := all[field]; found {
			picked[field] = value
		}
	}
	return picked
}

// text returns a string in an object, or nothing if it is absent or of another type.
func text(o object, path ...string) string {
	value, _, _ := unstructured.NestedString(o, path...)
	return value
}

// Brief is what the cache has of an operation. It may lag behind the API server.
type Brief struct {
	Name               string
	UID                types.UID
	ResourceVersion    string
	Created, Completed time.Time
	Kind               v1alpha3.OperationKind
	// Machine is spec.machineRef. It is empty for a rollout.
	Machine string
	Phase   v1alpha3.OperationPhase
	// Stage is that of the target. Provider and Node are those of its plan.
	Stage, Provider, Node string
	// Suspended is spec.suspend.
	Suspended bool
	// Frozen reports whether the pair is recorded, and Released whether the rollout has let the
	// operation start.
	Frozen, Released bool
	// Expires reports whether the operation has a ttlSecondsAfterFinished.
	Expires bool
	// Stopping reports whether a rollout replaces no further host.
	Stopping bool
	// Waiting is the reason of the condition Waiting, Why its message, and Since when it became true.
	Waiting resolve.Reason
	Why     string
	Since   time.Time
}

// BriefOf reads an operation from the cache. A value of the wrong type counts as absent.
func BriefOf(cached client.Object) Brief {
	op, ok := cached.(*unstructured.Unstructured)
	if !ok {
		return Brief{}
	}
	b := Brief{
		Name: op.GetName(), UID: op.GetUID(), ResourceVersion: op.GetResourceVersion(), Created: op.GetCreationTimestamp().Time,
		Kind:     v1alpha3.OperationKind(text(op.Object, "spec", "operationKind")),
		Machine:  text(op.Object, "spec", "machineRef"),
		Phase:    v1alpha3.OperationPhase(text(op.Object, "status", "phase")),
		Released: op.GetAnnotations()[v1alpha3.ReleasedAnnotation] != "",
	}
	if target := element(op.Object, "targets", isTarget); target != nil {
		b.Stage, b.Provider, b.Node = text(target, "stage"), text(target, "input", "provider"), text(target, "input", "nodeName")
		b.Frozen = text(target, "input", "provisioningFormat") != ""
	}
	b.Completed, _ = time.Parse(time.RFC3339, text(op.Object, "status", "completedAt"))
	b.Suspended, _, _ = unstructured.NestedBool(op.Object, "spec", "suspend")
	_, b.Expires, _ = unstructured.NestedFieldNoCopy(op.Object, "spec", "ttlSecondsAfterFinished")
	condition := func(name string) object {
		return element(op.Object, "conditions", func(c object) bool { return c["type"] == name && c["status"] == "True" })
	}
	b.Stopping = condition(v1alpha3.ConditionStopping) != nil
	if waiting := condition(v1alpha3.ConditionWaiting); waiting != nil {
		b.Waiting, b.Why = resolve.Reason(text(waiting, "reason")), text(waiting, "message")
		b.Since, _ = time.Parse(time.RFC3339, text(waiting, "lastTransitionTime"))
	}
	return b
}

// isTarget matches the first target, which is the only one.
func isTarget(object) bool { return true }

// element returns the first element of a list in the status that matches.
func element(op object, list string, matches func(object) bool) object {
	items, _, _ := unstructured.NestedFieldNoCopy(op, "status", list)
	all, _ := items.([]any)
	for _, item := range all {
		if o, ok := item.(object); ok && matches(o) {
			return o
		}
	}
	return nil
}

// Briefs returns the operations that match the options.
func Briefs(ctx context.Context, reader client.Reader, options ...client.ListOption) ([]Brief, error) {
	list := &unstructured.UnstructuredList{}
	list.SetGroupVersionKind(GVK)
	if err := reader.List(ctx, list, append(options, client.UnsafeDisableDeepCopy)...); err != nil {
		return nil, err
	}
	briefs := make([]Brief, len(list.Items))
	for i := range list.Items {
		briefs[i] = BriefOf(&list.Items[i])
	}
	return briefs, nil
}
