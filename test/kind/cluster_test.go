// Package kind tests replacements on real nodes: the workers of the cluster that cluster.sh
// prepares. make e2e-kind runs it. Each test leaves all workers ready.
package kind

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/test/local"
)

// work is the folder with the programs, kubeconfigs and user data of cluster.sh.
var work = os.Getenv("HOSTFORMAT_KIND")

const operations = "/apis/unbounded-cloud.io/v1alpha3/machineoperations"

// cluster is the kind cluster during one test.
type cluster struct {
	*kubernetes.Clientset
	t       *testing.T
	workers []string // the names of their Machines, Nodes and containers
	// documented is the template of docs/user-data.md.
	documented string
	// log is that of all controllers. events has a line for each container that is created or started.
	log, events local.Log
}

func newCluster(t *testing.T) *cluster {
	if work == "" {
		t.Skip("needs real nodes: make e2e-kind")
	}
	t.Setenv("KUBECONFIG", filepath.Join(work, "kubeconfig"))
	config, err := clientcmd.BuildConfigFromFlags("", os.Getenv("KUBECONFIG"))
	require.NoError(t, err)
	config.QPS = -1
	template, err := os.ReadFile(filepath.Join(work, "user-data.yaml"))
	require.NoError(t, err)
	c := &cluster{Clientset: kubernetes.NewForConfigOrDie(config), t: t, documented: string(template)}
	c.workers = strings.Fields(c.run("kubectl", "get", "mach", "-o", "jsonpath={.items[*].metadata.name}"))
	require.Len(t, c.workers, 3)
	c.start(&c.events, "docker", "events", "--filter=event=create", "--filter=event=start", "--format={{.Action}} {{.Actor.Attributes.name}}")
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(c.log.String(), c.run("kubectl", "get", "mop,nodes,pods", "--all-namespaces", "-o", "wide"))
		}
	})
	t.Cleanup(c.assertNoSecretIsReadable)
	return c
}

func (c *cluster) run(program string, args ...string) string {
	c.t.Helper()
	out, err := exec.Command(program, args...).CombinedOutput()
	require.NoError(c.t, err, "%s %s: %s", program, args, out)
	return string(out)
}

// start runs a program until the test ends, or until kill is called.
func (c *cluster) start(out *local.Log, program string, args ...string) (kill func()) {
	cmd := exec.Command(program, args...)
	cmd.Stdout, cmd.Stderr = out, out
	require.NoError(c.t, cmd.Start())
	kill = sync.OnceFunc(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	c.t.Cleanup(kill)
	return kill
}

func (c *cluster) startController(template string) (kill func()) {
	file := filepath.Join(c.t.TempDir(), "user-data.yaml")
	require.NoError(c.t, os.WriteFile(file, []byte(template), 0o600))
	return c.start(&c.log, filepath.Join(work, "kind-controller"), "--webhook=false", "--controllers=hostreplace",
		"--kubeconfig", filepath.Join(work, "controller.kubeconfig"), "--user-data-template", file, "--user-data-secrets=hostformat-user-data",
		"--kind-quote-errors", "--health-probe-bind-address=127.0.0.1:0", "--metrics-bind-address=0", "--log-format=text")
}

// eventually has the patience for three hosts on a busy machine.
func (c *cluster) eventually(what string, check func(*assert.CollectT)) {
	c.t.Helper()
	require.EventuallyWithT(c.t, check, 10*time.Minute, 250*time.Millisecond, what)
}

// create creates a HostReplace operation with more fields of its spec, and returns its name.
func (c *cluster) create(spec string) string {
	c.t.Helper()
	name := "replace-" + strings.ToLower(rand.Text()[:6])
	body := fmt.Appendf(nil, "apiVersion: %s\nkind: MachineOperation\nmetadata: {name: %s}\nspec: {operationKind: HostReplace, %s}", v1alpha3.GroupVersion, name, spec)
	out, err := c.RESTClient().Post().AbsPath(operations).SetHeader("Content-Type", "application/yaml").Body(body).DoRaw(c.t.Context())
	require.NoError(c.t, err, string(out))
	return name
}

func (c *cluster) status(t require.TestingT, operation string) v1alpha3.MachineOperationStatus {
	out, err := c.RESTClient().Get().AbsPath(operations, operation).DoRaw(c.t.Context())
	require.NoError(t, err)
	var op v1alpha3.MachineOperation
	require.NoError(t, json.Unmarshal(out, &op))
	return op.Status
}

// ends waits for the end of an operation, and requires its phase.
func (c *cluster) ends(operation string, phase v1alpha3.OperationPhase) (status v1alpha3.MachineOperationStatus) {
	c.t.Helper()
	c.eventually("the operation ends", func(t *assert.CollectT) {
		status = c.status(t, operation)
		assert.True(t, status.Phase.Finished(), status.Message)
	})
	require.Equal(c.t, phase, status.Phase, status.Message)
	return status
}

// fails requires that the operation of one host fails for a reason, and returns its message.
func (c *cluster) fails(operation, reason string) string {
	c.t.Helper()
	status := c.ends(operation, v1alpha3.OperationFailed)
	require.Equal(c.t, reason, status.Targets[0].Stage, status.Message)
	return cmp.Or(status.Targets[0].Message, status.Message)
}

func (c *cluster) node(t require.TestingT, name string) *corev1.Node {
	node, err := c.CoreV1().Nodes().Get(c.t.Context(), name, metav1.GetOptions{})
	require.NoError(t, err)
	return node
}

// installations returns how many containers docker has started for each worker during this test.
func (c *cluster) installations() (counts []int) {
	for _, worker := range c.workers {
		counts = append(counts, strings.Count(c.events.String(), "start "+worker+"\n"))
	}
	return counts
}

func (c *cluster) assertNoSecretIsReadable() {
	readable := c.log.String() + c.run("kubectl", "get", "mach,mop,nodes,events,leases", "--all-namespaces", "-o", "json")
	for _, worker := range c.workers {
		secret := c.run("kubectl", "-n", "hostformat-user-data", "get", "secret", "host-"+worker, "-o", "go-template={{base64decode .data.token}} {{base64decode .data.kubeconfig}}")
		_, key, found := strings.Cut(secret, "client-key-data:")
		require.True(c.t, found)
		assert.False(c.t, strings.Contains(readable, strings.Fields(secret)[0]), "the token is in a status, an event or the log")
		assert.False(c.t, strings.Contains(readable, strings.Fields(key)[0]), "the key of the agent is in a status, an event or the log")
	}
}
