package kind

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/tools/cache"
)

// change is one version of a Node or a pod.
type change struct {
	metav1.Object
	initial, deleted bool
}

// revision orders changes of both kinds, since kind has one etcd.
func (c change) revision() int {
	revision, _ := strconv.Atoi(c.GetResourceVersion())
	return revision
}

// record watches Nodes and pods until stop is called, which returns their changes in order.
func (c *cluster) record() (stop func() []change) {
	var mu sync.Mutex
	var history []change
	add := func(object any, initial, deleted bool) {
		if missed, ok := object.(cache.DeletedFinalStateUnknown); ok {
			object = missed.Obj
		}
		mu.Lock()
		defer mu.Unlock()
		history = append(history, change{object.(metav1.Object), initial, deleted})
	}
	factory := informers.NewSharedInformerFactory(c.Clientset, 0)
	for _, informer := range []cache.SharedIndexInformer{factory.Core().V1().Nodes().Informer(), factory.Core().V1().Pods().Informer()} {
		_, err := informer.AddEventHandler(cache.ResourceEventHandlerDetailedFuncs{
			AddFunc:    func(object any, initial bool) { add(object, initial, false) },
			UpdateFunc: func(_, object any) { add(object, false, false) },
			DeleteFunc: func(object any) { add(object, false, true) },
		})
		require.NoError(c.t, err)
	}
	ctx, cancel := context.WithCancel(c.t.Context())
	factory.Start(ctx.Done())
	factory.WaitForCacheSync(ctx.Done())
	return func() []change {
		cancel()
		factory.Shutdown()
		slices.SortStableFunc(history, func(a, b change) int { return cmp.Compare(a.revision(), b.revision()) })
		return history
	}
}

// moment is the cluster at one point of its history.
type moment struct {
	nodes map[string]*corev1.Node
	pods  map[types.UID]*corev1.Pod
	// old has the pods from before the rollout. They look ready although their host is gone.
	old map[types.UID]bool
}

// assertSafe replays the history of a rollout, and checks what must hold at each moment.
func assertSafe(t *testing.T, history []change) {
	m := moment{map[string]*corev1.Node{}, map[types.UID]*corev1.Pod{}, map[types.UID]bool{}}
	var drained []string
	ended := map[string]int{}
	for _, change := range history {
		switch object := change.Object.(type) {
		case *corev1.Node:
			m.nodes[object.Name] = object
			if object.Spec.Unschedulable && !slices.Contains(drained, object.Name) {
				for _, earlier := range drained {
					m.assertTakesPods(t, earlier)
				}
				drained = append(drained, object.Name)
			}
		case *corev1.Pod:
			m.pods[object.UID] = object
			if change.initial {
				m.old[object.UID] = true
			}
			if !change.deleted {
				break
			}
			delete(m.pods, object.UID)
			if app := object.Labels["app"]; app == "deployment" || app == "statefulset" {
				ended[app]++
				assert.Equal(t, "EvictionByEvictionAPI", podCondition(object, corev1.DisruptionTarget).Reason, "pod %s has ended without an eviction", object.Name)
				assert.NotEqual(t, corev1.PodRunning, object.Status.Phase, "pod %s was deleted while it ran", object.Name)
			}
		}
		if !change.initial {
			require.GreaterOrEqual(t, m.ready(func(pod *corev1.Pod) bool { return pod.Labels["app"] == "deployment" }), 2, "the budget is broken")
		}
	}
	assert.Len(t, drained, 3)
	assert.GreaterOrEqual(t, ended["deployment"], 3)
	assert.GreaterOrEqual(t, ended["statefulset"], 1)
}

// assertTakesPods checks a Node that was replaced when the next drain begins.
func (m moment) assertTakesPods(t *testing.T, name string) {
	node := m.nodes[name]
	assert.False(t, node.Spec.Unschedulable, "the next drain begins while %s is cordoned", name)
	assert.False(t, hasTaint(node, startupTaint), "the next drain begins while %s has a start-up taint", name)
	assert.Equal(t, 2, m.ready(func(pod *corev1.Pod) bool {
		return pod.Spec.NodeName == name && !m.old[pod.UID] && (pod.Labels["app"] == "daemonset" || pod.Labels["k8s-app"] == "kube-proxy")
	}), "the next drain begins before the DaemonSet pods of %s are ready", name)
}

func (m moment) ready(selects func(*corev1.Pod) bool) (count int) {
	for _, pod := range m.pods {
		if selects(pod) && pod.DeletionTimestamp == nil && podCondition(pod, corev1.PodReady).Status == corev1.ConditionTrue {
			count++
		}
	}
	return count
}

func podCondition(pod *corev1.Pod, kind corev1.PodConditionType) corev1.PodCondition {
	for _, condition := range pod.Status.Conditions {
		if condition.Type == kind {
			return condition
		}
	}
	return corev1.PodCondition{}
}

func readiness(node *corev1.Node) corev1.NodeCondition {
	for _, condition := range node.Status.Conditions {
		if condition.Type == corev1.NodeReady {
			return condition
		}
	}
	return corev1.NodeCondition{}
}

func hasTaint(node *corev1.Node, key string) bool {
	return slices.ContainsFunc(node.Spec.Taints, func(taint corev1.Taint) bool { return taint.Key == key })
}
