package nodes

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// silence is longer than a kubelet needs to restart.
const silence = 5 * time.Minute

// Abandoned reports whether nobody is left to end the pods of a Node and to unmount their volumes.
// A Node that says that it is not ready has a living kubelet.
func Abandoned(node *corev1.Node, now time.Time) bool {
	ready := Readiness(node)
	return ready.Status == corev1.ConditionUnknown && !ready.LastTransitionTime.IsZero() &&
		now.Sub(ready.LastTransitionTime.Time) >= silence && now.Sub(ready.LastHeartbeatTime.Time) >= silence
}

// NewestPodAt marks the start of a drain by the clock of the API server, which dates all later pods.
func NewestPodAt(node *corev1.Node, pods []corev1.Pod) *metav1.Time {
	newest := node.CreationTimestamp
	for _, pod := range pods {
		if newest.Before(&pod.CreationTimestamp) {
			newest = pod.CreationTimestamp
		}
	}
	return &newest
}

// Sort says what a drain does with each pod, as kubectl drain --force --ignore-daemonsets
// --delete-emptydir-data. Pods that tolerate the cordon and came after the drain began stay:
// otherwise, it would never end.
func Sort(node *corev1.Node, pods []corev1.Pod, began *metav1.Time, now time.Time) (evict, await, stay []*corev1.Pod) {
	for i := range pods {
		switch pod := &pods[i]; {
		case isStatic(pod), daemonSetOf(pod) != "", began.Before(&pod.CreationTimestamp) && toleratesCordon(pod):
			stay = append(stay, pod)
		case pod.DeletionTimestamp == nil:
			evict = append(evict, pod)
		case !Abandoned(node, now) || now.Before(pod.DeletionTimestamp.Time):
			await = append(await, pod)
		}
	}
	return evict, await, stay
}

// isStatic reports whether the kubelet runs a pod from a file.
func isStatic(pod *corev1.Pod) bool {
	return metav1.HasAnnotation(pod.ObjectMeta, corev1.MirrorPodAnnotationKey)
}

func daemonSetOf(pod *corev1.Pod) string {
	if owner := metav1.GetControllerOf(pod); owner != nil && owner.Kind == "DaemonSet" {
		return pod.Namespace + "/" + owner.Name
	}
	return ""
}

func toleratesCordon(pod *corev1.Pod) bool {
	return slices.ContainsFunc(pod.Spec.Tolerations, func(t corev1.Toleration) bool {
		return (t.Key == "" || t.Key == corev1.TaintNodeUnschedulable) && (t.Effect == "" || t.Effect == corev1.TaintEffectNoSchedule) && t.Value == ""
	})
}

// VolumeClaims returns the names of the PersistentVolumeClaims of a pod.
func VolumeClaims(pod *corev1.Pod) (names []string) {
	for _, volume := range pod.Spec.Volumes {
		if volume.PersistentVolumeClaim != nil {
			names = append(names, volume.PersistentVolumeClaim.ClaimName)
		} else if volume.Ephemeral != nil {
			names = append(names, pod.Name+"-"+volume.Name)
		}
	}
	return names
}

// AttachedName returns the name of a volume in status.volumesAttached of a Node; nothing unless a
// CSI driver serves it.
func AttachedName(volume *corev1.PersistentVolume) corev1.UniqueVolumeName {
	if volume == nil || volume.Spec.CSI == nil {
		return ""
	}
	return corev1.UniqueVolumeName("kubernetes.io/csi/" + volume.Spec.CSI.Driver + "^" + volume.Spec.CSI.VolumeHandle)
}
