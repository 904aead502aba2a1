package nodes

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
)

func parse[T any](t *testing.T, text string) *T {
	t.Helper()
	object := new(T)
	require.NoError(t, yaml.UnmarshalStrict([]byte("{"+text+"}"), object))
	return object
}

const (
	isReady = "status: {conditions: [{type: Ready, status: 'True'}]}"
	daemon  = "metadata: {namespace: a, ownerReferences: [{kind: DaemonSet, name: d, controller: true}]}"
)

func TestSort(t *testing.T) {
	const early, recent, future = "'2026-01-02T11:00:00Z'", "'2026-01-02T11:56:00Z'", "'2026-01-02T12:01:00Z'"
	const overdue, late = "metadata: {deletionTimestamp: " + early + "}", "metadata: {creationTimestamp: " + recent + "}"
	now := time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)
	for name, test := range map[string]struct{ pod, ready, want string }{
		"ordinary":                           {"", "'True'", "evict"},
		"of a DaemonSet":                     {daemon, "'True'", "stay"},
		"static":                             {"metadata: {annotations: {kubernetes.io/config.mirror: x}}", "'True'", "stay"},
		"tolerant":                           {"metadata: {creationTimestamp: " + early + "}, spec: {tolerations: [{operator: Exists}]}", "'True'", "evict"},
		"late and tolerant":                  {late + ", spec: {tolerations: [{operator: Exists}]}", "'True'", "stay"},
		"late, tolerates the cordon":         {late + ", spec: {tolerations: [{key: node.kubernetes.io/unschedulable, effect: NoSchedule}]}", "'True'", "stay"},
		"late, tolerates other taints":       {late + ", spec: {tolerations: [{operator: Exists, effect: NoExecute}, {key: gpu}]}", "'True'", "evict"},
		"kubelet not ready":                  {overdue, "'False', lastTransitionTime: " + early, "await"},
		"kubelet silent for four minutes":    {overdue, "Unknown, lastTransitionTime: " + recent, "await"},
		"kubelet silent for an unknown time": {overdue, "Unknown", "await"},
		"kubelet gone":                       {overdue, "Unknown, lastTransitionTime: " + early, ""},
		"kubelet gone, grace period left":    {"metadata: {deletionTimestamp: " + future + "}", "Unknown, lastTransitionTime: " + early, "await"},
	} {
		t.Run(name, func(t *testing.T) {
			node := parse[corev1.Node](t, "status: {conditions: [{type: Ready, status: "+test.ready+"}]}")
			evict, await, stay := Sort(node, []corev1.Pod{*parse[corev1.Pod](t, test.pod)}, &metav1.Time{Time: now.Add(-time.Hour)}, now)
			for what, pods := range map[string][]*corev1.Pod{"evict": evict, "await": await, "stay": stay} {
				require.Equal(t, what == test.want, len(pods) == 1, what)
			}
		})
	}
}

func TestCordonKeepsWhatOthersSet(t *testing.T) {
	for _, text := range []string{
		"metadata: {annotations: {}}",
		"metadata: {annotations: {}}, spec: {unschedulable: true}",
		"metadata: {annotations: {" + scaleDownDisabled + ": 'true'}}",
	} {
		for _, by := range []string{"a/1", AnyOperation} {
			node := parse[corev1.Node](t, text)
			Cordon(node, "a/1")
			Cordon(node, "b/2")
			Uncordon(node, "b/2")
			require.True(t, node.Spec.Unschedulable)
			require.Equal(t, "true", node.Annotations[scaleDownDisabled])
			Uncordon(node, by)
			require.Equal(t, parse[corev1.Node](t, text), node)
		}
	}
}

func TestRestore(t *testing.T) {
	record := &v1alpha3.NodeRecord{}
	Remember(record, parse[corev1.Node](t, `metadata: {labels: {rack: a, os: old, feature.node.kubernetes.io/kernel: a}}, spec: {unschedulable: true, taints: [
		{key: db, value: a, effect: NoExecute}, {key: gpu, effect: NoSchedule}, {key: node.kubernetes.io/unreachable, effect: NoExecute}]}`), nil)
	node := parse[corev1.Node](t, "metadata: {labels: {os: new}}, spec: {taints: [{key: gpu, effect: NoSchedule}]}")
	require.Equal(t, []string{"label rack", "taint db", "cordon"}, Restore(node, record))
	require.Equal(t, parse[corev1.Node](t, "metadata: {labels: {rack: a, os: new}}, spec: {unschedulable: true, taints: [{key: gpu, effect: NoSchedule}, {key: db, value: a, effect: NoExecute}]}"), node)
	require.Empty(t, Restore(node, record))
}

func TestStarting(t *testing.T) {
	const startup = "node.cloudprovider.kubernetes.io/uninitialized"
	record := &v1alpha3.NodeRecord{UID: "1", Taints: []string{"gpu:NoSchedule", startup + ":NoSchedule"}, DaemonSets: []string{"a/d"}}
	pods := []corev1.Pod{*parse[corev1.Pod](t, daemon+", "+isReady)}
	for key, waits := range map[string]bool{"gpu": false, corev1.TaintNodeUnschedulable: false, "new": true, startup: true} {
		node := parse[corev1.Node](t, "spec: {taints: [{effect: NoSchedule, key: "+key+"}]}, "+isReady)
		require.Equal(t, waits, Starting(node, pods, record) != "", key)
	}
	require.Contains(t, Starting(parse[corev1.Node](t, isReady), []corev1.Pod{*parse[corev1.Pod](t, daemon)}, record), "DaemonSet a/d")
	require.Contains(t, Starting(&corev1.Node{}, pods, record), "not ready any more")
}
