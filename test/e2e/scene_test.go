package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"

	"unbounded-cloud.io/hostformat/internal/controllers"
	"unbounded-cloud.io/hostformat/internal/providers/simulated"
	"unbounded-cloud.io/hostformat/provider"
)

// script is what a provider answers for one Machine. Without a function, it accepts, and is done.
type script struct {
	replace func() error
	poll    func() provider.Progress
}

// directed is the provider Simulated, apart from the Machines that have a script.
type directed struct {
	provider.Provider
	scripts sync.Map
}

func (d *directed) Replace(ctx context.Context, r provider.Replacement) (string, error) {
	s, found := d.scripts.Load(r.Machine)
	switch {
	case !found:
		return d.Provider.Replace(ctx, r)
	case s.(script).replace == nil:
		return r.Machine, nil
	}
	return r.Machine, s.(script).replace()
}

func (d *directed) Poll(ctx context.Context, id string) (provider.Progress, error) {
	s, found := d.scripts.Load(id)
	switch {
	case !found:
		return d.Provider.Poll(ctx, id)
	case s.(script).poll == nil:
		return provider.Progress{State: provider.Succeeded}, nil
	}
	return s.(script).poll(), nil
}

// scene is one situation on a real API server, in which the test plays people and kubelets.
type scene struct {
	*testing.T
	c        client
	core     corev1client.CoreV1Interface
	provider *directed
}

func newScene(t *testing.T) scene {
	needsLocal(t)
	c := newClient(t, ourCRDs.take(t))
	t.Cleanup(func() { c.deleteAll(t) }) // the controllers of later tests would continue what waits
	return scene{t, c, clientsetOf(t, c).CoreV1(), &directed{Provider: newSimulated(t, c.cluster, simulated.Options{LostImage: "never-returns"})[simulated.Name]}}
}

func (s scene) start(change func(*controllers.Config)) (stop func()) {
	return startInProcess(s.T, s.c.cluster, map[string]provider.Provider{simulated.Name: s.provider}, change)
}

// play runs a part of the test beside its other parts.
func (s scene) play(name string, part func(scene)) {
	s.Run(name, func(t *testing.T) {
		t.Parallel()
		atOnce <- struct{}{}
		defer func() { <-atOnce }()
		s.T = t
		part(s)
	})
}

// must takes the results of a request.
func (s scene) must(_ any, err error) {
	s.Helper()
	require.NoError(s, err)
}

func (s scene) until(check func(*assert.CollectT)) {
	s.Helper()
	require.EventuallyWithT(s, check, patience, interval)
}

// rack creates Machines with ready Nodes, and returns their label and their names.
func (s scene) rack(hosts int) (string, []string) {
	rack, machines := newFleet(s.T, s.c, slices.Repeat([]string{"img"}, hosts)...)
	for _, name := range machines {
		s.join(name, "first")
	}
	return rack, machines
}

func (s scene) host() string { return newNode(s.T, s.c, "") }

func (s scene) join(node, bootID string) {
	s.must(s.core.Nodes().Create(s.Context(), &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: node}}, metav1.CreateOptions{}))
	s.Cleanup(func() { _ = s.core.Nodes().Delete(context.Background(), node, metav1.DeleteOptions{}) })
	s.report(node, "True", bootID)
}

func (s scene) report(node, ready, bootID string) {
	s.patchNode(node, fmt.Sprintf(`{"status":{"nodeInfo":{"bootID":%q},"conditions":[{"type":"Ready","status":%q}]}}`, bootID, ready), "status")
}

func (s scene) patchNode(name, patch string, subresource ...string) {
	s.must(s.core.Nodes().Patch(s.Context(), name, types.MergePatchType, []byte(patch), metav1.PatchOptions{}, subresource...))
}

func (s scene) patch(resource, name, patch string) {
	s.must(s.c.of(resource).Patch(s.Context(), name, types.MergePatchType, []byte(patch), metav1.PatchOptions{}))
}

func (s scene) delete(resource, name string) {
	require.NoError(s, s.c.of(resource).Delete(s.Context(), name, metav1.DeleteOptions{}))
}

// slowPod creates a pod that ends when the function is called.
func (s scene) slowPod(node, name string, change func(*corev1.Pod)) (end func()) {
	newPod(s.T, s.c, node, name, 1800, change)
	return func() {
		require.NoError(s, s.core.Pods("default").Delete(s.Context(), name, *metav1.NewDeleteOptions(0)))
	}
}

func ofDaemonSet(pod *corev1.Pod) {
	pod.OwnerReferences = []metav1.OwnerReference{{APIVersion: "apps/v1", Kind: "DaemonSet", Name: "d", UID: "d", Controller: new(true)}}
}

func (s scene) podExists(name string) bool {
	_, err := s.core.Pods("default").Get(s.Context(), name, metav1.GetOptions{})
	return !apierrors.IsNotFound(err)
}

// planned creates a suspended operation, and waits for its plan.
func (s scene) planned(fields string) string {
	name := newReplace(s.T, s.c, "suspend: true, "+fields)
	s.waits(name, "Suspended", "")
	return name
}

func inRack(rack string) string { return "machineSelector: {matchLabels: {rack: " + rack + "}}" }

func (s scene) suspend(op string, suspend bool) {
	edit(s.T, s.c, op, fmt.Sprintf(`{"spec":{"suspend":%t}}`, suspend))
}

// waits returns when an operation waits for a reason, having seen its current spec.
func (s scene) waits(name, reason, says string) {
	s.Helper()
	s.until(func(t *assert.CollectT) {
		op := get(t, s.c, "machineoperations", name)
		require.Equal(t, reason, waiting(op), "%v", op.Object["status"])
		require.Contains(t, message(op), says)
		conditions, _, _ := unstructured.NestedSlice(op.Object, "status", "conditions")
		require.Equal(t, op.GetGeneration(), conditions[0].(map[string]any)["observedGeneration"])
	})
}

// stillWaits makes the controller look again.
func (s scene) stillWaits(name, reason string) {
	s.Helper()
	edit(s.T, s.c, name, fmt.Sprintf(`{"spec":{"ttlSecondsAfterFinished":%d}}`, 9999+names.Add(1)))
	s.waits(name, reason, "")
}

func (s scene) ends(name, want, says string) {
	s.Helper()
	op := finished(s.T, s.c, name)
	require.Equal(s, want, stage(op), message(op))
	require.Contains(s, message(op), says)
}

func (s scene) counts(rollout string, complete, failed, skipped int64) {
	s.Helper()
	op := finished(s.T, s.c, rollout)
	require.Equal(s, [3]int64{complete, failed, skipped}, [3]int64{summary(op, "complete"), summary(op, "failed"), summary(op, "skipped")}, message(op))
	require.Equal(s, failed > 0, phase(op) == "Failed")
}

// wipes returns how often the provider Simulated has installed the host of a Machine.
func (s scene) wipes(machine string) (n int) {
	stored, err := s.core.ConfigMaps(simulated.Namespace).Get(s.Context(), simulated.ConfigMap, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return 0
	}
	require.NoError(s, err)
	for _, text := range stored.Data {
		var record simulated.Record
		require.NoError(s, json.Unmarshal([]byte(text), &record))
		if record.Machine == machine {
			n += record.DestructiveCalls
		}
	}
	return n
}

func (s scene) uncordoned(node string) {
	s.Helper()
	s.until(func(t *assert.CollectT) { require.False(t, nodeOf(t, s.c, node).Spec.Unschedulable) })
}
