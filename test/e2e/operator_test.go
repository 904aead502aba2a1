package e2e

import (
	"context"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"unbounded-cloud.io/hostformat/internal/providers/simulated"
)

// The situations in which an operator needs the plugin to say what is true, and what helps.
func TestOperatorsDay(t *testing.T) {
	needsLocal(t)
	ours := ourCRDs.take(t)
	c := newClient(t, ours)
	providers := newSimulated(t, ours, simulated.Options{LostImage: "never-returns"})
	providers["Slow"] = newSimulated(t, ours, simulated.Options{Duration: time.Hour})[simulated.Name]
	startInProcess(t, ours, providers, nil)
	const policy = "../../manifests/standalone/deletion.yaml"
	out, err := ours.Kubectl(t.Context(), nil, "apply", "-f", policy)
	require.NoError(t, err, out)
	t.Cleanup(func() { _, _ = ours.Kubectl(context.Background(), nil, "delete", "-f", policy) })

	var situations sync.WaitGroup // they mostly wait, so all run at once
	for name, situation := range map[string]func(*testing.T, client){
		"a bad image in a rack": badImageInARack, "a host that is being installed": hostBeingInstalled, "a host is left out": hostLeftOut,
		"a lost session": lostSession, "deleted by its TTL": deletedByItsTTL, "a narrow terminal": narrowTerminal, "a missing provider": missingProvider,
	} {
		situations.Go(func() { t.Run(name, func(t *testing.T) { situation(t, c) }) })
	}
	situations.Wait()
}

// deletionSays waits until kubectl delete would print these words.
func deletionSays(t *testing.T, c client, operation, words string) {
	t.Helper()
	require.EventuallyWithT(t, func(collect *assert.CollectT) {
		out, err := c.cluster.Kubectl(t.Context(), nil, "delete", "mop", operation, "--dry-run=server")
		assert.NoError(collect, err)
		assert.Contains(collect, out, words)
	}, patience, time.Second)
}

func badImageInARack(t *testing.T, c client) {
	rack := uniqueName()
	good, bad, last := rack+"-a", rack+"-b", rack+"-c"
	require.NoError(t, c.cluster.AddHosts(t.Context(), rack, "img-1", good, bad, last))
	t.Cleanup(func() { _, _ = c.cluster.Kubectl(context.Background(), nil, "delete", "node,mach", good, bad, last) })
	require.NoError(t, patchSpec(t, c, bad, `{"host":{"image":"never-returns"}}`))
	answers(t, c.cluster, 0, "replace --yes --wait=false -l rack="+rack)
	name := operations(t, c, rack)[0]
	awaits(t, c, name+"-"+bad, "NodeNotReady")
	deletionSays(t, c, name+"-"+bad, "The operation ends now")
	deletionSays(t, c, name, "No further host is replaced")
	answers(t, c.cluster, 2, "status --wait=false "+name, "kubectl hostformat abort "+name+"-"+bad)
	_, stderr, _ := plugin(t, c.cluster, "", "abort", bad)
	require.Contains(t, stderr, "name its operation, "+name+"-"+bad)

	answers(t, c.cluster, 0, "abort "+name, good+": replaced\n", bad+": given up.*stays cordoned", last+": not touched\n")
	require.True(t, nodeOf(t, c, bad).Spec.Unschedulable)
	require.NoError(t, patchSpec(t, c, bad, `{"host":{"image":"img-2"}}`))
	answers(t, c.cluster, 0, "replace --dry-run -o json -l rack="+rack, `^{.*"hosts".*`+good+`.*"installed".*never-returns.*img-2.*`+last)
	out := answers(t, c.cluster, 0, "replace --yes -l rack="+rack, `never-returns \(not back\) -> img-2`, "up to date[^\n]*"+good)
	require.Equal(t, 1, strings.Count(out, "up to date"), out)
	require.False(t, nodeOf(t, c, bad).Spec.Unschedulable)
	answers(t, c.cluster, 0, "history "+bad, `Z +img-2 +CloudInit +yes .*Z +never-returns +CloudInit +no +`+name)
}

func hostBeingInstalled(t *testing.T, c client) {
	machine := newNode(t, c, "")
	require.NoError(t, patchSpec(t, c, machine, `{"host":{"external":{"provider":"Slow"}}}`))
	name := newOperation(t, c, machine)
	t.Cleanup(func() {
		_, _ = c.of("machineoperations").Patch(context.Background(), name, types.MergePatchType, []byte(`{"metadata":{"finalizers":null}}`), metav1.PatchOptions{})
	})
	deletionSays(t, c, name, "the deletion waits until it is done")
	answers(t, c.cluster, 1, "suspend "+name, "cannot be suspended any more")
	answers(t, c.cluster, 0, "abort "+name, machine+": the provider is still installing")
}

func hostLeftOut(t *testing.T, c client) {
	rack, machines := newFleet(t, c, "img-1", "img-2")
	name := newRollout(t, c, rack, "suspend: true, ")
	second := name + "-" + machines[1]
	awaits(t, c, name, "Suspended")
	answers(t, c.cluster, 1, "suspend "+second, "kubectl hostformat abort "+second)
	answers(t, c.cluster, 1, "resume "+second, "kubectl hostformat resume "+name+"\n")
	answers(t, c.cluster, 2, "status --wait=false "+name, "-> img-2", "stays suspended", "kubectl hostformat resume "+name)
	answers(t, c.cluster, 2, "status --wait=false -o yaml "+name, "^apiVersion.*machine: "+machines[0]+".*machine: "+machines[1])
	require.NoError(t, patchSpec(t, c, machines[1], `{"host":{"image":"img-3"}}`))
	answers(t, c.cluster, 0, "explain mop/"+name, "img-1.*frozen\n.*img-2.*differs in image.*img-3")
	answers(t, c.cluster, 0, "abort "+second, machines[1]+": not touched")
	answers(t, c.cluster, 0, "resume "+name)
	answers(t, c.cluster, 0, "status "+name, "1 of 2 hosts replaced, 0 failed, 1 skipped")
	answers(t, c.cluster, 0, "history -o json "+machines[1], `^\[\]`)
	for _, command := range []string{"abort ", "suspend ", "resume "} {
		answers(t, c.cluster, 0, command+name, "has already finished")
	}
}

func lostSession(t *testing.T, c client) {
	rack, _ := newFleet(t, c, "img-1")
	s := onTerminal(t, c.cluster, "replace", "-l", "rack="+rack)
	s.awaits(t, "[y/N] ")
	require.Eventually(t, func() bool { // the kernel sends one, and the shell another
		_ = s.cmd.Process.Signal(syscall.SIGHUP)
		select {
		case <-s.ended:
			return true
		default:
			return false
		}
	}, patience, time.Millisecond)
	s.ends(t)
	assert.Empty(t, operations(t, c, rack), "on a terminal")

	machine := newMachine(t, c)
	cmd := exec.CommandContext(t.Context(), c.cluster.Program("kubectl-hostformat"), "replace", machine, "--kubeconfig", c.cluster.Kubeconfig)
	pipe, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, pipe.Close())
	require.Error(t, cmd.Run())
	require.Empty(t, operations(t, c, machine), "in a pipe")
}

func deletedByItsTTL(t *testing.T, c client) {
	const fields = "suspend: true, ttlSecondsAfterFinished: 0, "
	rack, _ := newFleet(t, c, "img-1")
	for _, name := range []string{newReplace(t, c, fields+"machineRef: "+newMachine(t, c)), newRollout(t, c, rack, fields)} {
		s := onTerminal(t, c.cluster, "status", name)
		s.awaits(t, "machineoperation/"+name)
		answers(t, c.cluster, 0, "resume "+name)
		require.Zero(t, s.ends(t), s.text())
		require.Contains(t, s.text(), ": replaced in ")
	}
}

func narrowTerminal(t *testing.T, c client) {
	machine := newNode(t, c, "")
	newPod(t, c, machine, machine+"-slow", 3600, nil)
	s := onTerminalOf(t, 60, c.cluster, "replace", machine, "--yes")
	s.awaits(t, "\rPodsTerminating: "+machine)
	name := operations(t, c, machine)[0]
	require.EventuallyWithT(t, func(collect *assert.CollectT) {
		assert.Contains(collect, strings.Join(strings.Fields(s.text()), " "), message(get(collect, c, "machineoperations", name)))
	}, patience, interval)
	require.Contains(t, s.text(), "pods to evict: 1")
	for line := range strings.SplitSeq(s.text(), "\r") {
		require.LessOrEqual(t, len(strings.TrimSpace(line)), 60, line)
	}
	answers(t, c.cluster, 0, "abort "+name, machine+": not (wiped|touched)")
	require.NotZero(t, s.ends(t))
	require.False(t, nodeOf(t, c, machine).Spec.Unschedulable)
}

func missingProvider(t *testing.T, c client) {
	rack, machines := newFleet(t, c, "img-1")
	require.NoError(t, patchSpec(t, c, machines[0], `{"host":{"external":{"provider":"Metal4"}}}`))
	s := onTerminal(t, c.cluster, "replace", "-l", "rack="+rack)
	s.awaits(t, "Metal4")
	s.awaits(t, "Simulated")
	s.types(t, "\x03")
	require.Equal(t, 2, s.ends(t))
}
