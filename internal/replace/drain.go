package replace

import (
	"cmp"
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/nodes"
	"unbounded-cloud.io/hostformat/internal/operation"
	"unbounded-cloud.io/hostformat/internal/resolve"
)

// drain cordons the Node and evicts its pods, before each attempt: pods may have returned since the
// last one. Unlike the package behind kubectl drain, it does not block until they have ended.
func (r *Reconciler) drain(ctx context.Context, op *operation.Record, seen *sight) error {
	target, node := op.Target(), seen.Node
	if target.Input.NodeName == "" || node == nil {
		return nil
	}
	target.Node = cmp.Or(target.Node, &v1alpha3.NodeRecord{})
	if !node.Spec.Unschedulable {
		target.Node.NewestPodAt = nil // a new drain begins
	}
	if err := r.cordon(ctx, op, node); err != nil {
		return err
	}
	pods, err := r.podsOn(ctx, node)
	if err != nil {
		return err
	}
	target.Node.NewestPodAt = cmp.Or(target.Node.NewestPodAt, nodes.NewestPodAt(node, pods))
	if seen.Stage == resolve.Draining { // after a call without an answer, this may be the new system
		target.BootID = node.Status.NodeInfo.BootID
		nodes.Remember(target.Node, node, pods)
	}
	if resolve.ParametersOf(op.MachineOperation).Node != resolve.DrainNode {
		return nil
	}
	evict, await, stay := nodes.Sort(node, pods, target.Node.NewestPodAt, seen.Now)
	var refused error
	for _, pod := range evict {
		refused = cmp.Or(refused, r.evict(ctx, pod)) // one refusal does not keep the others
	}
	if left := append(await, evict...); len(left) > 0 {
		return cmp.Or(refused, resolve.Waits.Because(resolve.PodsTerminating, "pod %s has to end (%d left)", client.ObjectKeyFromObject(left[0]), len(left)))
	}
	if len(node.Status.VolumesAttached) == 0 || nodes.Abandoned(node, seen.Now) {
		return nil
	}
	return r.awaitVolumes(ctx, node, stay)
}

func (r *Reconciler) cordon(ctx context.Context, op *operation.Record, node *corev1.Node) error {
	self, version := resolve.HolderOf(op.MachineOperation), node.ResourceVersion
	if err := operation.Patch(ctx, r.Writer, node, func() { nodes.Cordon(node, self) }); err != nil || node.ResourceVersion == version {
		return err
	}
	// Another process may have released the operation or brought the host back before this write,
	// and would not undo it.
	current, err := get[v1alpha3.MachineOperation](ctx, r.Live, "", op.Name)
	if err != nil {
		return err
	}
	if current != nil && current.UID == op.UID && !current.Status.Phase.Finished() {
		switch resolve.StageOf(resolve.TargetOf(current)) {
		case resolve.Draining, resolve.Calling:
			return nil
		case resolve.Installing:
			return errOvertaken
		}
	}
	return cmp.Or[error](operation.Patch(ctx, r.Writer, node, func() { nodes.Uncordon(node, self) }), errOvertaken)
}

// evict evicts a pod, and says who refuses that.
func (r *Reconciler) evict(ctx context.Context, pod *corev1.Pod) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	// The controller may have evicted itself. An eviction that is canceled halfway leaves the pod, and
	// blocks its budget for two minutes.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second)
	defer cancel()
	// With the UID, the next pod of a StatefulSet, which has the same name, is safe. Without
	// MaxRetries, the client would wait here for a budget that denies the eviction.
	eviction := &policyv1.Eviction{ObjectMeta: metav1.ObjectMeta{Name: pod.Name}, DeleteOptions: metav1.NewPreconditionDeleteOptions(string(pod.UID))}
	err := r.pods.Post().Namespace(pod.Namespace).Resource("pods").Name(pod.Name).SubResource("eviction").MaxRetries(0).Body(eviction).Do(ctx).Error()
	return evictionObjection(pod, err)
}

func evictionObjection(pod *corev1.Pod, err error) error {
	if client.IgnoreNotFound(err) == nil {
		return nil
	}
	// Priority and fairness answers with 429, too, but without this cause.
	if cause, found := apierrors.StatusCause(err, policyv1.DisruptionBudgetCause); found {
		return resolve.Waits.Because(resolve.DisruptionBudget, "pod %s cannot be evicted: %s", client.ObjectKeyFromObject(pod), cause.Message)
	}
	return resolve.Waits.Because(resolve.EvictionRefused, "pod %s cannot be evicted: %s", client.ObjectKeyFromObject(pod), err)
}

// awaitVolumes waits until only the volumes of pods that stay are attached. Otherwise, another Node
// mounts a disk that this one still writes to.
func (r *Reconciler) awaitVolumes(ctx context.Context, node *corev1.Node, stay []*corev1.Pod) error {
	attached := slices.Clone(node.Status.VolumesAttached)
	for _, pod := range stay {
		for _, name := range nodes.VolumeClaims(pod) {
			var volume *corev1.PersistentVolume
			claim, err := get[corev1.PersistentVolumeClaim](ctx, r.Live, pod.Namespace, name)
			if claim != nil {
				volume, err = get[corev1.PersistentVolume](ctx, r.Live, "", claim.Spec.VolumeName)
			}
			if err != nil {
				return err
			}
			attached = slices.DeleteFunc(attached, func(v corev1.AttachedVolume) bool { return v.Name == nodes.AttachedName(volume) })
		}
	}
	if len(attached) > 0 {
		return resolve.Waits.Because(resolve.VolumesAttached, "volume %s has to be detached (%d left)", attached[0].Name, len(attached))
	}
	return nil
}
