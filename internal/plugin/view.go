package plugin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/legacy"
	"unbounded-cloud.io/hostformat/internal/resolve"
)

// view is what there is to see of an operation.
type view struct {
	op *v1alpha3.MachineOperation
	// hosts has an operation for each host, in the order of the Machines. With a machineRef, this is
	// the operation itself.
	hosts []v1alpha3.MachineOperation
	// version is the resourceVersion at which the view was read.
	version string
}

// patience limits requests that the user cannot interrupt, and the silence while one hangs.
const patience = 25 * time.Second

func look(ctx context.Context, c client.Reader, name string) (view, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	// The resourceVersion of a list is current. That of an object may be too old for a watch.
	found := &v1alpha3.MachineOperationList{}
	if err := c.List(ctx, found, named(name)); err != nil {
		return view{}, err
	}
	if len(found.Items) == 0 {
		return view{}, apierrors.NewNotFound(v1alpha3.GroupVersion.WithResource("machineoperations").GroupResource(), name)
	}
	v := view{&found.Items[0], found.Items, found.ResourceVersion}
	if !v.isRollout() {
		return v, nil
	}
	children := &v1alpha3.MachineOperationList{}
	err := c.List(ctx, children, v.ofHosts())
	v.hosts = children.Items
	slices.SortFunc(v.hosts, func(a, b v1alpha3.MachineOperation) int { return cmp.Compare(a.Spec.MachineRef, b.Spec.MachineRef) })
	return v, err
}

// find looks at an operation that the user has named. People often name its Machine instead.
func find(ctx context.Context, c client.Reader, name string) (view, error) {
	v, err := look(ctx, c, name)
	all := &v1alpha3.MachineOperationList{}
	if !apierrors.IsNotFound(err) || c.List(ctx, all) != nil {
		return v, err
	}
	for _, op := range all.Items {
		if op.Spec.MachineRef == name && !finished(&op) {
			return v, fmt.Errorf("%s is a Machine; name its operation, %s", name, op.Name)
		}
	}
	return v, fmt.Errorf("%w; to list operations, run kubectl get mop", err)
}

func named(name string) client.ListOption { return client.MatchingFields{"metadata.name": name} }

func (v view) isRollout() bool { return v.op.Spec.MachineSelector != nil }

// ofHosts selects the operations of the hosts.
func (v view) ofHosts() client.ListOption {
	if v.isRollout() {
		return client.MatchingLabels{v1alpha3.ParentLabel: string(v.op.UID)}
	}
	return named(v.op.Name)
}

// await brings operations of the view up to date until each is settled or gone, and returns the
// indexes of those that are neither in time. Only a watch shows the last state of a deleted object.
func (v view) await(ctx context.Context, c client.WithWatch, which client.ListOption, ops []v1alpha3.MachineOperation, settled func(*v1alpha3.MachineOperation) bool) (open map[types.UID]int) {
	open = map[types.UID]int{}
	for i, op := range ops {
		if !settled(&op) {
			open[op.UID] = i
		}
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	changes, err := c.Watch(ctx, &v1alpha3.MachineOperationList{}, which, &client.ListOptions{Raw: &metav1.ListOptions{ResourceVersion: v.version}})
	if err != nil {
		return open
	}
	defer changes.Stop()
	for len(open) > 0 {
		change := <-changes.ResultChan()
		op, ok := change.Object.(*v1alpha3.MachineOperation)
		if !ok { // the watch has ended
			break
		}
		if i, ok := open[op.UID]; ok {
			if ops[i] = *op; change.Type == watch.Deleted || settled(op) {
				delete(open, op.UID)
			}
		}
	}
	return open
}

// final returns the last state of an operation that was deleted after the view was read.
func (v view) final(ctx context.Context, c client.WithWatch) view {
	self := []v1alpha3.MachineOperation{*v.op}
	v.await(ctx, c, named(v.op.Name), self, finished)
	if v.op = &self[0]; finished(v.op) {
		v.await(ctx, c, v.ofHosts(), v.hosts, finished)
	}
	return v
}

// unattended says which host no controller has taken, and why; nothing if there is none.
func (v view) unattended(ctx context.Context, c client.Reader) string {
	i := slices.IndexFunc(v.hosts, func(op v1alpha3.MachineOperation) bool { return op.Status.Phase == "" && op.Status.Conditions == nil })
	switch {
	case time.Since(v.op.CreationTimestamp.Time) < 5*time.Second:
		return ""
	case len(v.hosts) == 0 && v.op.Status.Phase == "":
		return "no controller has taken the rollout yet; check that one runs"
	case i < 0:
		return ""
	}
	name, events := v.hosts[i].Spec.MachineRef, &corev1.EventList{}
	about := client.MatchingFields{"involvedObject.uid": string(v.hosts[i].UID), "reason": string(resolve.NoController)}
	if c.List(ctx, events, client.InNamespace(metav1.NamespaceDefault), about) == nil && len(events.Items) > 0 {
		var answers []string
		for _, event := range events.Items {
			answers = append(answers, event.Message)
		}
		slices.Sort(answers)
		return name + ": " + strings.Join(slices.Compact(answers), "; ")
	}
	if time.Since(v.op.CreationTimestamp.Time) < 10*time.Second+time.Duration(i)*time.Second { // a large plan takes time
		return ""
	}
	provider, machine := "of the Machine", &v1alpha3.Machine{}
	if c.Get(ctx, client.ObjectKey{Name: name}, machine) == nil {
		provider = strconv.Quote(resolve.HostOf(machine).Provider)
	}
	return name + ": no controller has taken the operation yet; check that one runs with the provider " + provider
}

// targetOf returns the record of a host; an empty one if there is none yet.
func targetOf(op *v1alpha3.MachineOperation) v1alpha3.OperationTarget {
	if len(op.Status.Targets) == 0 {
		return v1alpha3.OperationTarget{MachineRef: op.Spec.MachineRef}
	}
	return op.Status.Targets[0]
}

// obstacle returns what holds up an operation; the zero value if it proceeds.
func obstacle(op *v1alpha3.MachineOperation) metav1.Condition {
	waiting := meta.FindStatusCondition(op.Status.Conditions, v1alpha3.ConditionWaiting)
	if waiting == nil || waiting.ObservedGeneration != op.Generation { // it was resumed just now
		return metav1.Condition{}
	}
	return *waiting
}

func finished(op *v1alpha3.MachineOperation) bool { return op.Status.Phase.Finished() }
func accepted(op *v1alpha3.MachineOperation) bool { return targetOf(op).ProviderOperation != nil }
func skipped(op *v1alpha3.MachineOperation) bool {
	return targetOf(op).Stage == string(resolve.Skipped)
}

// beforeItsTurn reports whether the operation belongs to a rollout that has not come to it.
func beforeItsTurn(op *v1alpha3.MachineOperation) bool {
	return op.Labels[v1alpha3.ParentLabel] != "" && op.Annotations[v1alpha3.ReleasedAnnotation] == "" && op.Status.StartedAt == nil
}

// suspended reports whether the operation itself is held until somebody resumes it.
func suspended(op *v1alpha3.MachineOperation) bool {
	return specOf(op).Suspend && !finished(op) && !accepted(op) && !beforeItsTurn(op)
}

// specOf returns the spec as the controller reads it.
func specOf(op *v1alpha3.MachineOperation) v1alpha3.MachineOperationSpec {
	op = op.DeepCopy()
	legacy.Upgrade(op)
	return op.Spec
}
