package nodes

import (
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
)

// Remember records a Node and its pods while the old system runs.
func Remember(record *v1alpha3.NodeRecord, node *corev1.Node, pods []corev1.Pod) {
	record.UID, record.DaemonSets = node.UID, readyDaemonSets(pods)
	record.Cordoned = node.Spec.Unschedulable && node.Annotations[cordonedBy] == ""
	record.Labels, record.Taints = maps.Clone(node.Labels), nil
	maps.DeleteFunc(record.Labels, func(key, _ string) bool { // the new system reports its own
		return key == corev1.LabelHostname || key == corev1.LabelOSStable || key == corev1.LabelArchStable ||
			strings.HasPrefix(key, "beta.kubernetes.io/") || strings.Contains(key, "feature.node.kubernetes.io/")
	})
	for _, taint := range node.Spec.Taints {
		record.Taints = append(record.Taints, taint.ToString())
	}
}

// Restore gives a Node that was deleted and has joined again what people had set on the old one,
// and returns a description of each change. What the new Node has stays.
func Restore(node *corev1.Node, record *v1alpha3.NodeRecord) (restored []string) {
	for _, key := range slices.Sorted(maps.Keys(record.Labels)) {
		if !metav1.HasLabel(node.ObjectMeta, key) {
			metav1.SetMetaDataLabel(&node.ObjectMeta, key, record.Labels[key])
			restored = append(restored, "label "+key)
		}
	}
	for _, text := range record.Taints {
		pair, effect, _ := strings.Cut(text, ":")
		key, value, _ := strings.Cut(pair, "=")
		taint := corev1.Taint{Key: key, Value: value, Effect: corev1.TaintEffect(effect)}
		automatic := strings.HasPrefix(key, "node.kubernetes.io/") || strings.HasSuffix(key, "ClusterAutoscaler") || isStartup(key)
		if !automatic && !slices.ContainsFunc(node.Spec.Taints, func(t corev1.Taint) bool { return t.MatchTaint(&taint) }) {
			node.Spec.Taints = append(node.Spec.Taints, taint)
			restored = append(restored, "taint "+key)
		}
	}
	if record.Cordoned && !node.Spec.Unschedulable {
		node.Spec.Unschedulable = true
		restored = append(restored, "cordon")
	}
	return restored
}

// Starting says why a Node that is back cannot take the pods of the next host yet; nothing if it can.
func Starting(node *corev1.Node, pods []corev1.Pod, record *v1alpha3.NodeRecord) string {
	if !Ready(node) {
		return "it is not ready any more"
	}
	for _, taint := range node.Spec.Taints {
		repels := taint.Effect != corev1.TaintEffectPreferNoSchedule && taint.Key != corev1.TaintNodeUnschedulable
		isNew := record.UID != "" && !slices.Contains(record.Taints, taint.ToString())
		if repels && (isNew || isStartup(taint.Key)) {
			return "it has the taint " + taint.ToString()
		}
	}
	ready := readyDaemonSets(pods)
	for _, name := range record.DaemonSets {
		if !slices.Contains(ready, name) {
			return "the pod of DaemonSet " + name + " is not ready"
		}
	}
	return ""
}

// isStartup recognizes the taints by which cloud providers, network plugins and storage drivers keep
// pods away until they run.
func isStartup(key string) bool {
	return strings.HasSuffix(key, "/uninitialized") || strings.HasSuffix(key, "/agent-not-ready") || strings.HasPrefix(key, "startup-taint.")
}

func readyDaemonSets(pods []corev1.Pod) (names []string) {
	for _, pod := range pods {
		ready := slices.ContainsFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool {
			return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
		})
		if name := daemonSetOf(&pod); name != "" && ready && pod.DeletionTimestamp == nil {
			names = append(names, name)
		}
	}
	return names
}
