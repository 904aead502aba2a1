package e2e

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"sigs.k8s.io/yaml"

	"unbounded-cloud.io/hostformat/certs"
	"unbounded-cloud.io/hostformat/test/local"
)

// OpenShift and GKE admit the pods of every overlay. Both rules are those of this API server:
// the cluster chooses the user of a pod, and critical pods need a quota.
func TestStrictClusters(t *testing.T) {
	needsLocal(t)
	c := newClient(t, ourCRDs.take(t))
	clientset, err := kubernetes.NewForConfig(c.cluster.Config)
	require.NoError(t, err)
	probe := func(spec corev1.PodSpec) error {
		spec.Containers = []corev1.Container{{Name: "probe", Image: "probe"}}
		_, err := clientset.CoreV1().Pods("default").Create(context.Background(), &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "probe"}, Spec: spec}, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
		return err
	}
	inForce(t, c, func() error {
		return probe(corev1.PodSpec{SecurityContext: &corev1.PodSecurityContext{RunAsUser: new(int64(65532))}})
	}, "-f", filepath.Join(root, "test/e2e/testdata/strict/users.yaml"))
	require.ErrorContains(t, probe(corev1.PodSpec{PriorityClassName: "system-cluster-critical"}), "insufficient quota to match these scopes")
	for overlay, deployments := range map[string]int{
		"manifests/webhook-only": 1, "manifests/standalone": 2, "example/deploy": 2,
		"test/e2e/testdata/chart/another-namespace": 2, "test/e2e/testdata/chart/host-network": 1,
	} {
		t.Run(overlay, func(t *testing.T) {
			if filepath.Base(overlay) == "another-namespace" {
				needsKubectl(t, "1.31")
			}
			for _, namespace := range contained[corev1.Namespace](t, c.cluster, overlay, "Namespace") {
				text := encode(t, namespace)
				out, err := c.cluster.Kubectl(t.Context(), text, "apply", "--server-side", "--force-conflicts", "-f", "-") // which Pod Security obeys
				require.NoError(t, err, out)
			}
			t.Cleanup(func() {
				out, err := c.cluster.Kubectl(context.Background(), nil, "apply", "--server-side", "--force-conflicts", "-f", filepath.Join(root, "manifests/base/namespace.yaml"))
				require.NoError(t, err, out)
			})
			require.Len(t, createPods(t, c.cluster, clientset, overlay), deployments)
		})
	}
}

// A pod that is ready is not evicted if no other one is. A pod that runs and is not ready, for
// example because nobody renews its certificate, does not keep a node from being drained.
func TestEvictions(t *testing.T) {
	needsLocal(t)
	cluster := ourCRDs.take(t)
	clientset, err := kubernetes.NewForConfig(cluster.Config)
	require.NoError(t, err)
	const overlay = "manifests/standalone"
	pods := createPods(t, cluster, clientset, overlay)
	budgets := clientset.PolicyV1().PodDisruptionBudgets(certs.Namespace)
	for _, budget := range contained[policyv1.PodDisruptionBudget](t, cluster, overlay, "PodDisruptionBudget") {
		stored, err := budgets.Create(t.Context(), &budget, metav1.CreateOptions{})
		require.NoError(t, err)
		t.Cleanup(func() {
			require.NoError(t, budgets.Delete(context.Background(), budget.Name, metav1.DeleteOptions{}))
		})
		// What the controller of budgets writes if at most one of two pods is ready.
		stored.Status = policyv1.PodDisruptionBudgetStatus{ObservedGeneration: 1, ExpectedPods: 2, DesiredHealthy: 1}
		_, err = budgets.UpdateStatus(t.Context(), stored, metav1.UpdateOptions{})
		require.NoError(t, err)
	}
	evict := func(pod corev1.Pod, ready corev1.ConditionStatus) error {
		pod.Status = corev1.PodStatus{Phase: corev1.PodRunning, Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: ready}}}
		_, err := clientset.CoreV1().Pods(pod.Namespace).UpdateStatus(t.Context(), &pod, metav1.UpdateOptions{})
		require.NoError(t, err)
		return clientset.PolicyV1().Evictions(pod.Namespace).Evict(t.Context(), &policyv1.Eviction{ObjectMeta: metav1.ObjectMeta{Name: pod.Name, Namespace: pod.Namespace}})
	}
	for _, pod := range pods {
		t.Run(pod.Labels["app.kubernetes.io/name"], func(t *testing.T) {
			require.ErrorContains(t, evict(pod, corev1.ConditionTrue), "disruption budget")
			pod, err := clientset.CoreV1().Pods(pod.Namespace).Get(t.Context(), pod.Name, metav1.GetOptions{})
			require.NoError(t, err)
			require.NoError(t, evict(*pod, corev1.ConditionFalse))
		})
	}
}

// createPods creates a pod of each Deployment in an overlay, on a node, as a ReplicaSet and the
// scheduler would do. They are deleted when the test ends.
func createPods(t *testing.T, cluster *local.Cluster, clientset *kubernetes.Clientset, overlay string) (created []corev1.Pod) {
	t.Helper()
	for _, quota := range contained[corev1.ResourceQuota](t, cluster, overlay, "ResourceQuota") {
		quotas := clientset.CoreV1().ResourceQuotas(quota.Namespace)
		_, err := quotas.Create(t.Context(), &quota, metav1.CreateOptions{})
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, quotas.Delete(context.Background(), quota.Name, metav1.DeleteOptions{})) })
		// What the controller of quotas writes. Until then, the quota admits nothing.
		quota.Status = corev1.ResourceQuotaStatus{Hard: quota.Spec.Hard, Used: corev1.ResourceList{}}
		for name := range quota.Spec.Hard {
			quota.Status.Used[name] = resource.Quantity{}
		}
		_, err = quotas.UpdateStatus(t.Context(), &quota, metav1.UpdateOptions{})
		require.NoError(t, err)
	}
	for _, deployment := range contained[appsv1.Deployment](t, cluster, overlay, "Deployment") {
		pod := &corev1.Pod{ObjectMeta: deployment.Spec.Template.ObjectMeta, Spec: deployment.Spec.Template.Spec}
		pod.GenerateName, pod.Spec.NodeName = deployment.Name+"-", "worker"
		pods := clientset.CoreV1().Pods(deployment.Namespace)
		var got *corev1.Pod
		var err error
		require.EventuallyWithT(t, func(collect *assert.CollectT) {
			got, err = pods.Create(t.Context(), pod, metav1.CreateOptions{})
			assert.NotContains(collect, fmt.Sprint(err), "quota", "the API server may not know it yet")
		}, patience, interval)
		require.NoError(t, err)
		created = append(created, *got)
		t.Cleanup(func() {
			require.NoError(t, pods.DeleteCollection(context.Background(), metav1.DeleteOptions{GracePeriodSeconds: new(int64(0))}, metav1.ListOptions{}))
		})
	}
	return created
}

// contained returns the objects of one kind in an overlay.
func contained[T any](t *testing.T, cluster *local.Cluster, overlay, kind string) (objects []T) {
	t.Helper()
	rendered, err := cluster.Kubectl(t.Context(), nil, "kustomize", filepath.Join(root, overlay))
	require.NoError(t, err, rendered)
	for document := range strings.SplitSeq(rendered, "\n---\n") {
		var head metav1.TypeMeta
		require.NoError(t, yaml.Unmarshal([]byte(document), &head))
		if head.Kind == kind {
			var object T
			require.NoError(t, yaml.UnmarshalStrict([]byte(document), &object))
			objects = append(objects, object)
		}
	}
	return objects
}
