package e2e

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"unbounded-cloud.io/hostformat/certs"
)

// workers returns the names of the nodes that run pods, which must be at least two.
func (i installation) workers(t *testing.T) []string {
	t.Helper()
	nodes, err := i.CoreV1().Nodes().List(t.Context(), metav1.ListOptions{})
	require.NoError(t, err)
	var names []string
	for _, node := range nodes.Items {
		if len(node.Spec.Taints) == 0 {
			names = append(names, node.Name)
		}
	}
	if len(names) < 2 {
		t.Skipf("needs two nodes that run pods; this cluster has %d", len(names))
	}
	return names
}

// drain moves all pods away from a node with the command that administrators use, and
// fails if that takes longer than podPatience.
func (i installation) drain(t *testing.T, node string) {
	t.Helper()
	t.Cleanup(func() { i.uncordon(t, node) })
	out, err := i.client.cluster.Kubectl(t.Context(), nil, "drain", node, "--ignore-daemonsets", "--delete-emptydir-data", "--timeout="+podPatience.String())
	require.NoError(t, err, out)
	for _, deployment := range []string{webhookDeployment, controllerDeployment} {
		require.NotContains(t, i.nodesOf(t, deployment), node)
	}
}

func (i installation) uncordon(t *testing.T, node string) {
	t.Helper()
	out, err := i.client.cluster.Kubectl(context.WithoutCancel(t.Context()), nil, "uncordon", node)
	require.NoError(t, err, out)
}

// nodesOf returns the nodes of the pods of a Deployment.
func (i installation) nodesOf(t asserting, deployment string) map[string]int {
	t.Helper()
	nodes := map[string]int{}
	for _, pod := range i.pods(t, deployment) {
		nodes[pod.Spec.NodeName]++
	}
	return nodes
}

// A rollout replaces the nodes on which the leader of its controllers and the webhook run. No
// guarded write fails meanwhile.
func TestOwnNodesAreReplaced(t *testing.T) {
	i := newInstallation(t)
	if len(i.pods(t, controllerDeployment)) == 0 {
		t.Skip("the controllers are not installed")
	}
	workers, rack := i.workers(t), uniqueName()
	for _, node := range workers {
		machine := object(t, "machines", node, "spec: {"+host("image: img-a, provisioningFormat: CloudInit")+"}")
		machine.SetLabels(map[string]string{"rack": rack})
		store(t, i.client, "machines", machine)
		t.Cleanup(func() { i.uncordon(t, node) })
	}
	finish := i.load(t)
	rollout := newRollout(t, i.client, rack, "")
	require.EventuallyWithT(t, func(collect *assert.CollectT) {
		// The kubelet can undo the simulated boot before the controller has seen it.
		for _, node := range workers {
			if strings.Contains(message(get(collect, i.client, "machineoperations", rollout+"-"+node)), "has not booted again") {
				_, err := i.CoreV1().Nodes().PatchStatus(t.Context(), node, []byte(`{"status":{"nodeInfo":{"bootID":"simulated"}}}`))
				assert.NoError(collect, err)
			}
		}
		assert.Contains(collect, []string{"Complete", "Failed"}, phase(get(collect, i.client, "machineoperations", rollout)))
	}, 3*podPatience, time.Second)
	op := get(t, i.client, "machineoperations", rollout)
	finish()
	require.Equal(t, "Complete", phase(op), message(op))
	require.EqualValues(t, len(workers), summary(op, "complete"))
	nodes, err := i.CoreV1().Nodes().List(t.Context(), metav1.ListOptions{})
	require.NoError(t, err)
	for _, node := range nodes.Items {
		require.False(t, node.Spec.Unschedulable, node.Name)
	}
	i.rolledOut(t, webhookDeployment)
	i.rolledOut(t, controllerDeployment)
}

// Pods without a certificate do not start, and do not keep their nodes from being drained.
func TestNodesOfBrokenPodsAreDrained(t *testing.T) {
	i := newInstallation(t)
	needsCertManager(t, i)
	i.workers(t)
	defer func() {
		i.scale(t, certManager, "cert-manager", 1)
		i.rolledOut(t, webhookDeployment)
	}()
	i.scale(t, certManager, "cert-manager", 0)
	i.goneFrom(t, certManager, "app=cert-manager")
	require.NoError(t, i.CoreV1().Secrets(certs.Namespace).Delete(t.Context(), certs.Secret, metav1.DeleteOptions{}))
	require.NoError(t, i.CoreV1().Pods(certs.Namespace).DeleteCollection(t.Context(), metav1.DeleteOptions{}, metav1.ListOptions{LabelSelector: "app.kubernetes.io/name=" + webhookDeployment}))
	require.EventuallyWithT(t, func(collect *assert.CollectT) {
		pods := i.pods(collect, webhookDeployment)
		assert.Len(collect, pods, 2)
		for _, pod := range pods {
			assert.Nil(collect, pod.DeletionTimestamp)
			assert.Equal(collect, corev1.PodPending, pod.Status.Phase)
			assert.NotEmpty(collect, pod.Spec.NodeName)
		}
	}, podPatience, interval)
	for node := range i.nodesOf(t, webhookDeployment) {
		i.drain(t, node)
		i.uncordon(t, node)
	}
}
