package kind

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
)

// With such user data, a host would boot and never join.
func TestWrongUserDataSparesTheHost(t *testing.T) {
	c := newCluster(t)
	for key, mistake := range map[string]string{
		"runcmd":     "runcmd: kubeadm join",
		"run_cmd":    "run_cmd: [kubeadm join]",
		"write_file": "write_file: [{path: /etc/motd}]",
	} {
		kill := c.startController("#cloud-config\nhostname: {{quote .Machine.metadata.name}}\n" + mistake + "\n")
		require.Contains(t, c.fails(c.create("machineRef: "+c.workers[0]+", parameters: {nodeTimeout: 10s}"), "InvalidUserData"), key)
		kill()
	}
	require.Equal(t, []int{0, 0, 0}, c.installations())
	require.False(t, c.node(t, c.workers[0]).Spec.Unschedulable)
}

// An image that never joins costs one host. The first repair takes over its installation and fails
// in cloud-init, which quotes the token. The second one brings the host back.
func TestHostIsLostAndRepaired(t *testing.T) {
	c := newCluster(t)
	first := c.workers[0]
	setImage := func(image string) {
		for _, worker := range c.workers {
			c.run("kubectl", "patch", "mach", worker, "--type=merge", "-p", `{"spec": {"host": {"image": "`+image+`"}}}`)
		}
	}

	setImage("hostformat-node:broken")
	kill := c.startController(c.documented)
	rollout := c.create(allWorkers + ", parameters: {nodeTimeout: 15s}")
	c.ends(rollout, v1alpha3.OperationFailed)
	c.fails(rollout+"-"+first, "NodeTimeout")
	require.Equal(t, []int{1, 0, 0}, c.installations())
	for _, worker := range c.workers {
		require.Equal(t, worker == first, c.node(t, worker).Spec.Unschedulable, worker)
	}
	c.run("docker", "exec", first, "test", "!", "-e", "/var/lib/cloud/data/result.json") // the provider has not given up
	kill()

	setImage("hostformat-node:good")
	head, _, _ := strings.Cut(c.documented, "runcmd:")
	kill = c.startController(head + `  - {path: /etc/motd, owner: {{secret $secret "token" | quote}}}` + "\n")
	assert.Contains(t, c.fails(c.create("machineRef: "+first), "ProviderFailed"), "Unknown user or group")
	kill()

	c.startController(c.documented)
	c.ends(c.create("machineRef: "+first), v1alpha3.OperationComplete)
	require.Equal(t, []int{3, 0, 0}, c.installations())
	node := c.node(t, first)
	require.Equal(t, corev1.ConditionTrue, readiness(node).Status)
	require.False(t, node.Spec.Unschedulable)
}
