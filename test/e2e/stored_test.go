package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"unbounded-cloud.io/hostformat/internal/providers/simulated"
	"unbounded-cloud.io/hostformat/test/local"
	"unbounded-cloud.io/hostformat/test/releases"
)

// What each release has stored opens with today's CRDs and controllers.
func TestStoredObjects(t *testing.T) {
	needsLocal(t)
	t.Parallel()
	c := newClient(t, start(t, local.Options{}))
	tests := map[string]func(*testing.T, client){releases.First: storedByFirst, releases.Second: storedBySecond}
	for _, release := range releases.All {
		t.Run(release, func(t *testing.T) {
			require.Contains(t, tests, release)
			t.Cleanup(func() { c.deleteAll(t) })
			stored := loadStored(t, c, release)
			startControllers(t, c.cluster, c.cluster.Kubeconfig, "*")
			tests[release](t, c)
			for _, was := range stored {
				now, err := c.of(strings.ToLower(was.GetKind())+"s").Get(t.Context(), was.GetName(), metav1.GetOptions{})
				require.NoError(t, err)
				if was.GetKind() != "MachineOperation" {
					assert.Equal(t, was.Object["spec"], now.Object["spec"], was.GetName())
				} else if now.GetUID() == was.GetUID() {
					assert.Subset(t, finishedTargets(now), finishedTargets(was), was.GetName())
				}
			}
		})
	}
}

func storedByFirst(t *testing.T, c client) {
	want := installationsIn(t, c)
	// step checks that exactly these hosts are installed, once.
	step := func(name string, hosts string, do func(t *testing.T)) {
		t.Run(name, func(t *testing.T) {
			defer func() { want = installationsIn(t, c) }()
			do(t)
			for host := range strings.FieldsSeq(hosts) {
				want[host]++
			}
			require.Equal(t, want, installationsIn(t, c))
		})
	}
	step("a paused operation waits", "", func(t *testing.T) {
		awaits(t, c, "pending-single-pause", "Suspended")
		awaits(t, c, newReplace(t, c, "parameters: {pause: 'true'}, machineRef: m-conf"), "Suspended")
	})
	step("a running operation ends", "", func(t *testing.T) { endsAs(t, c, "running-single", "Complete") })
	step("the end of the pause starts it", "m-paused", func(t *testing.T) {
		edit(t, c, "pending-single-pause", `{"spec":{"parameters":{"pause":"false"}}}`)
		endsAs(t, c, "pending-single-pause", "Complete")
	})
	step("a selector names the hosts that are left", "", func(t *testing.T) {
		running := message(endsAs(t, c, "running-rack1", "Failed"))
		require.Contains(t, running, "r1-3, r1-4")
		require.NotContains(t, running, "r1-2")
		require.Contains(t, message(endsAs(t, c, "pending-pause", "Failed")), "r2-1, r2-2, r2-3, r2-4")
	})
	again := func(t *testing.T, name string) *unstructured.Unstructured {
		t.Helper()
		spec := get(t, c, "machineoperations", name).Object["spec"]
		kubectlIn(t, c, "delete", "mop", name)
		store(t, c, "machineoperations", object(t, "machineoperations", name, "spec: "+string(encode(t, spec))))
		return endsAs(t, c, name, "Failed")
	}
	step("a name stays used", "", func(t *testing.T) {
		for _, name := range []string{"done-image", "done-noid", "done-legacyfields", "failed-broken", "twice-1", "twice-2"} {
			require.Equal(t, "NameUsed", stage(again(t, name)), name)
		}
	})
	step("the name of a selector stays used", "", func(t *testing.T) { again(t, "done-rack3") })
	step("a host that was replaced twice", "m-twice", func(t *testing.T) {
		endsAs(t, c, newOperation(t, c, "m-twice"), "Complete")
		require.Equal(t, "NameUsed", stage(again(t, "twice-1")), "after the claim was written again")
	})
	step("versions that were made by hand", "by-hand", func(t *testing.T) {
		store(t, c, "machineconfigurationversions", object(t, "machineconfigurationversions", "man-v1",
			"{metadata: {labels: {unbounded-cloud.io/machine-configuration: man}}, spec: {version: 1, template: {host: {image: by-hand}}}, status: {deployed: true}}"))
		for _, name := range []string{"man", "next"} { // the controller takes them in this order
			store(t, c, "machineconfigurations", object(t, "machineconfigurations", name, "spec: {template: {host: {image: of-template}}}"))
		}
		require.EventuallyWithT(t, func(collect *assert.CollectT) { get(collect, c, "machineconfigurationversions", "next-v1") }, patience, interval)
		store(t, c, "machines", object(t, "machines", "by-hand", "spec: {configurationRef: {name: man}, "+host("")+"}"))
		require.Equal(t, "by-hand", inputOf(t, endsAs(t, c, newOperation(t, c, "by-hand"), "Complete"))["hostImage"])
		require.NotContains(t, kubectlIn(t, c, "get", "mcv"), "man-v2")
	})
	step("a new rollout with pause, and the condition Complete", "r2-1 r2-2 r2-3 r2-4", func(t *testing.T) {
		name := newRollout(t, c, "'2'", "parameters: {pause: 'true'}, ")
		awaits(t, c, name, "Suspended")
		edit(t, c, name, `{"spec":{"parameters":null}}`)
		kubectlIn(t, c, "wait", "--for=condition=Complete", "--timeout=2m", "mop/"+name, "mop/pending-single-pause", "mop/done-conf")
	})
	t.Run("maxInFlight and maxFailures", func(t *testing.T) {
		rack, hosts := newRackWithNodes(t, c, 5)
		kubectlIn(t, c, "patch", "mach", hosts[0], "--type=merge", "-p", `{"spec":{"host":{"provisioningFormat":"Ignition"}}}`)
		for _, busy := range hosts[2:] {
			newPod(t, c, busy, busy, 3600, nil)
		}
		name := newRollout(t, c, rack, "parameters: {maxInFlight: '2', maxFailures: '2'}, ")
		require.EventuallyWithT(t, func(collect *assert.CollectT) {
			var stages []string
			for _, host := range hosts {
				stages = append(stages, stage(child(collect, c, name, host)))
			}
			require.Equal(collect, []string{"IgnitionNotDeliverable", "Done", "Draining", "Draining", "Frozen"}, stages)
		}, patience, interval)
		kubectlIn(t, c, "delete", "mop", name+"-"+hosts[2])
		endsAs(t, c, name, "Failed")
		require.Zero(t, installationsIn(t, c)[hosts[4]])
	})
}

// storedBySecond continues the rollouts of testdata/stored/record.sh.
func storedBySecond(t *testing.T, c client) {
	want := installationsIn(t, c)
	endsAs(t, c, "draining", "Complete")
	maps.Copy(want, map[string]int{"draining2": 1, "draining3": 1})
	require.Equal(t, want, installationsIn(t, c), "all others wait")

	for _, name := range []string{"planned", "suspended", "held-held1"} {
		edit(t, c, name, `{"spec":{"suspend":false}}`)
	}
	for _, node := range []string{"returning1", "stopping2"} {
		_, err := clientsetOf(t, c).CoreV1().Nodes().PatchStatus(t.Context(), node, []byte(`{"status":{"nodeInfo":{"bootID":"second"},"conditions":[{"type":"Ready","status":"True"}]}}`))
		require.NoError(t, err)
	}
	for _, name := range []string{"complete", "planned", "suspended", "held", "returning"} {
		require.EqualValues(t, 2, summary(endsAs(t, c, name, "Complete"), "complete"), name)
	}
	require.EqualValues(t, 2, summary(endsAs(t, c, "stopping", "Failed"), "complete"))
	endsAs(t, c, "failed", "Failed")
	require.EqualValues(t, 2, summary(endsAs(t, c, newRollout(t, c, "complete", ""), "Complete"), "skipped"), "the claims say what is installed")
	maps.Copy(want, map[string]int{"planned1": 1, "planned2": 1, "suspended2": 1, "held1": 1, "held2": 1, "returning2": 1})
	require.Equal(t, want, installationsIn(t, c))
	for host := range want {
		require.Equal(t, host == "failed1", nodeOf(t, c, host).Spec.Unschedulable, host)
	}
}

// loadStored stores the objects of a release as if it had just stopped, and returns those of our
// kinds as the API server serves them.
func loadStored(t *testing.T, c client, release string) (ours []*unstructured.Unstructured) {
	t.Helper()
	text, err := os.ReadFile("testdata/stored/" + release + ".jsonl")
	require.NoError(t, err)
	const layout = "2006-01-02T15:04:05"
	parse := func(text string) time.Time {
		at, err := time.Parse(layout, text)
		require.NoError(t, err)
		return at
	}
	times := regexp.MustCompile(`\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d`)
	age := time.Since(parse(slices.Max(times.FindAllString(string(text), -1))))
	moved := times.ReplaceAllStringFunc(string(text), func(at string) string { return parse(at).Add(age).Format(layout) })
	for line := range strings.Lines(moved) {
		u := &unstructured.Unstructured{}
		require.NoError(t, u.UnmarshalJSON([]byte(line)))
		u.SetResourceVersion("")
		resource := strings.ToLower(u.GetKind()) + "s"
		if kinds[resource] == "" {
			putInEtcd(t, c.cluster.EtcdURL(), path.Join(strings.Replace(resource, "nodes", "minions", 1), u.GetNamespace(), u.GetName()), encode(t, u))
			continue
		}
		putInEtcd(t, c.cluster.EtcdURL(), path.Join(u.GroupVersionKind().Group, resource, u.GetName()), encode(t, u))
		served := get(t, c, resource, u.GetName())
		require.Equal(t, u.Object["spec"], served.Object["spec"])
		ours = append(ours, served)
	}
	return ours
}

// putInEtcd stores an object as it is. The API server would give it another UID and creation time.
func putInEtcd(t *testing.T, etcd, key string, object []byte) {
	t.Helper()
	body := encode(t, map[string][]byte{"key": []byte("/registry/" + key), "value": object})
	response, err := http.Post(etcd+"/v3/kv/put", "application/json", bytes.NewReader(body))
	require.NoError(t, err)
	defer response.Body.Close()
	require.Equal(t, http.StatusOK, response.StatusCode)
}

// installationsIn returns how often the provider Simulated has installed the host of each Machine.
func installationsIn(t asserting, c client) map[string]int {
	t.Helper()
	stored, err := clientsetOf(t, c).CoreV1().ConfigMaps(simulated.Namespace).Get(context.Background(), simulated.ConfigMap, metav1.GetOptions{})
	require.NoError(t, err)
	counts := map[string]int{}
	for _, text := range stored.Data {
		var record simulated.Record
		require.NoError(t, json.Unmarshal([]byte(text), &record))
		if record.DestructiveCalls > 0 {
			counts[record.Machine] += record.DestructiveCalls
		}
	}
	return counts
}

// finishedTargets returns the records of an operation that must never change again.
func finishedTargets(op *unstructured.Unstructured) (records []any) {
	targets, _, _ := unstructured.NestedSlice(op.Object, "status", "targets")
	for _, target := range targets {
		if target := target.(map[string]any); target["phase"] == "Complete" || target["phase"] == "Failed" {
			delete(target, "observedGeneration") // which the CRD has lost on purpose
			records = append(records, target)
		}
	}
	return records
}

func endsAs(t *testing.T, c client, name, want string) *unstructured.Unstructured {
	t.Helper()
	op := finished(t, c, name)
	require.Equal(t, want, phase(op), "%s: %s", name, message(op))
	return op
}

func kubectlIn(t *testing.T, c client, args ...string) string {
	t.Helper()
	out, err := c.cluster.Kubectl(t.Context(), nil, args...)
	require.NoError(t, err, out)
	return out
}

// newRackWithNodes creates Machines with Nodes, and returns them in the order of a rollout.
func newRackWithNodes(t *testing.T, c client, n int) (rack string, hosts []string) {
	t.Helper()
	rack = uniqueName()
	for range n {
		hosts = append(hosts, newNode(t, c, ""))
	}
	kubectlIn(t, c, slices.Concat([]string{"label", "mach"}, hosts, []string{"rack=" + rack})...)
	slices.Sort(hosts)
	return rack, hosts
}
