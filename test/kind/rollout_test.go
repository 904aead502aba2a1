package kind

import (
	"fmt"
	"os/exec"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
)

const (
	allWorkers   = "machineSelector: {matchLabels: {pool: workers}}"
	startupTaint = "node.cloudprovider.kubernetes.io/uninitialized"
	noScaleDown  = "cluster-autoscaler.kubernetes.io/scale-down-disabled"
)

// rollOut replaces all workers, calls meanwhile, and checks what holds for every rollout.
func (c *cluster) rollOut(meanwhile func(rollout string)) {
	const rack = "example.com/rack"
	bootIDs := map[string]string{}
	for _, worker := range c.workers {
		c.run("kubectl", "label", "node", worker, "--overwrite", rack+"=7")
		c.run("kubectl", "taint", "node", worker, "--overwrite", rack+"=7:PreferNoSchedule")
		bootIDs[worker] = c.node(c.t, worker).Status.NodeInfo.BootID
	}
	c.awaitWorkload()
	stop := c.record()
	rollout := c.create(allWorkers + `, parameters: {reinstall: "true"}`)
	meanwhile(rollout)
	c.ends(rollout, v1alpha3.OperationComplete)
	c.awaitWorkload()

	assert.Equal(c.t, []int{1, 1, 1}, c.installations())
	for _, worker := range c.workers {
		node := c.node(c.t, worker)
		assert.NotEqual(c.t, bootIDs[worker], node.Status.NodeInfo.BootID, worker)
		assert.False(c.t, node.Spec.Unschedulable, worker)
		assert.NotContains(c.t, node.Annotations, noScaleDown, worker)
		assert.Equal(c.t, "7", node.Labels[rack], "%s has lost its label", worker)
		assert.True(c.t, hasTaint(node, rack), "%s has lost its taint", worker)
	}
	assertSafe(c.t, stop())
}

func (c *cluster) awaitWorkload() {
	c.run("kubectl", "rollout", "status", "deployment,daemonset,statefulset", "--timeout=5m")
}

// holding returns the documented template, with which one worker waits in its boot for release.
func (c *cluster) holding(worker string) string {
	return c.documented + fmt.Sprintf(`{{if eq .Machine.metadata.name %q}}bootcmd: ["until test -e /released; do sleep 0.2; done"]{{end}}`, worker)
}

func (c *cluster) release(worker string) { c.run("docker", "exec", worker, "touch", "/released") }

func (c *cluster) awaitEvent(event string) {
	c.eventually(event, func(t *assert.CollectT) { assert.Contains(t, c.events.String(), event) })
}

// With the documented template, hosts whose names have dots come back, and their agents report. The
// next host waits for a start-up taint.
func TestRollout(t *testing.T) {
	c := newCluster(t)
	first := c.workers[0]
	require.Contains(t, first, ".")
	c.startController(c.holding(first))
	c.rollOut(func(rollout string) {
		c.awaitEvent("start " + first + "\n")
		c.run("kubectl", "taint", "node", first, startupTaint+"=true:NoSchedule")
		c.release(first)
		c.eventually("the operation names the taint", func(t *assert.CollectT) {
			if status := c.status(t, rollout+"-"+first); c.installations()[1] == 0 { // otherwise, assertSafe fails
				assert.Contains(t, status.Message, startupTaint)
			}
		})
		c.run("kubectl", "taint", "node", first, startupTaint+"-")
	})

	c.run("docker", "exec", first, "systemctl", "is-active", "hostformat-agent.timer")
	c.run("docker", "exec", first, "systemctl", "start", "hostformat-agent.service") // the timer takes minutes
	c.run("kubectl", "wait", "mach/"+first, "--for=jsonpath={.status.observedProvisioningFormat}=CloudInit", "--timeout=5m")
}

// The cluster is told that the old host is down. Somebody then deletes its Node.
func TestNodeOfTheOldHost(t *testing.T) {
	c := newCluster(t)
	first := c.workers[0]
	pods := func(t require.TestingT) []corev1.Pod {
		list, err := c.CoreV1().Pods("").List(c.t.Context(), metav1.ListOptions{FieldSelector: "spec.nodeName=" + first})
		require.NoError(t, err)
		return list.Items
	}
	old := pods(t)
	require.NotEmpty(t, old)
	c.startController(c.holding(first))
	c.rollOut(func(string) {
		c.awaitEvent("start " + first + "\n")
		// Kubernetes itself would notice after a minute, but never delete the pods of DaemonSets.
		c.eventually("the cluster is told", func(t *assert.CollectT) {
			assert.Equal(t, corev1.ConditionUnknown, readiness(c.node(t, first)).Status)
			for _, pod := range pods(t) {
				assert.False(t, slices.ContainsFunc(old, func(was corev1.Pod) bool { return was.UID == pod.UID }), "pod %s of the old host exists", pod.Name)
			}
		})
		assert.Equal(t, "true", c.node(t, first).Annotations[noScaleDown], "an autoscaler may delete the Node")
		c.run("kubectl", "delete", "node", first)
		c.release(first)
	})
}

// The controller is killed during an installation, during a drain, and when it calls the provider.
func TestControllerIsKilled(t *testing.T) {
	c := newCluster(t)
	first, template := c.workers[0], c.holding(c.workers[0])
	kill := c.startController(template)
	c.rollOut(func(rollout string) {
		c.awaitEvent("start " + first + "\n")
		kill()
		// As if it had not told the cluster yet: the template has to repeat the join.
		setReady := func(t require.TestingT, status corev1.ConditionStatus) {
			_, err := c.CoreV1().Nodes().PatchStatus(c.t.Context(), first, fmt.Appendf(nil,
				`{"status": {"conditions": [{"type": "Ready", "status": %q, "lastHeartbeatTime": %q}]}}`, status, time.Now().Format(time.RFC3339)))
			require.NoError(t, err)
		}
		setReady(t, corev1.ConditionTrue)
		c.release(first)
		c.eventually("kubeadm refuses", func(t *assert.CollectT) {
			setReady(t, corev1.ConditionTrue)
			assert.NoError(t, exec.Command("docker", "exec", first, "grep", "already exists in the cluster", "/var/log/cloud-init-output.log").Run())
		})
		setReady(t, corev1.ConditionUnknown) // as Kubernetes would after a minute
		kill = c.startController(template)

		// Not during an eviction: Kubernetes would then block the budget for two minutes.
		c.eventually("the pods of the second host are evicted", func(t *assert.CollectT) {
			waiting := meta.FindStatusCondition(c.status(t, rollout+"-"+c.workers[1]).Conditions, "Waiting")
			assert.True(t, waiting != nil && waiting.Reason == "PodsTerminating" || c.installations()[1] > 0)
		})
		kill()
		kill = c.startController(template)

		c.awaitEvent("create " + c.workers[2])
		kill()
		c.startController(template)
	})
}
