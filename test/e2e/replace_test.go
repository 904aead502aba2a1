package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	ctrl "sigs.k8s.io/controller-runtime"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"unbounded-cloud.io/hostformat/internal/controllers"
	"unbounded-cloud.io/hostformat/internal/providers/simulated"
	"unbounded-cloud.io/hostformat/internal/resolve"
	"unbounded-cloud.io/hostformat/internal/userdata"
	"unbounded-cloud.io/hostformat/provider"
	"unbounded-cloud.io/hostformat/test/local"
)

// later is a clock that is ahead.
type later time.Duration

func (l later) Now() time.Time                  { return time.Now().Add(time.Duration(l)) }
func (l later) Since(t time.Time) time.Duration { return l.Now().Sub(t) }

// startInProcess runs the controllers in this process until stop is called or the test ends:
// with providers that tests control, and with another time.
func startInProcess(t *testing.T, cluster *local.Cluster, providers map[string]provider.Provider, change func(*controllers.Config)) (stop func()) {
	t.Helper()
	template, err := userdata.Parse(userdata.Default)
	require.NoError(t, err)
	config := controllers.Config{
		Names: []string{"hostreplace"}, Providers: providers, UserData: template, CallTimeout: patience, CallsPerProvider: 10, ClaimNamespace: resolve.DefaultClaimNamespace,
	}
	if change != nil {
		change(&config)
	}
	set := controllers.New(config)
	options := set.ManagerOptions()
	options.Metrics = metricsserver.Options{BindAddress: "0"}
	options.Controller.SkipNameValidation = new(true)
	mgr, err := ctrl.NewManager(cluster.Config, options)
	require.NoError(t, err)
	require.NoError(t, set.AddTo(mgr))
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- mgr.Start(ctx) }()
	stopped := false
	stop = func() {
		if !stopped {
			stopped = true
			cancel()
			require.NoError(t, <-done)
		}
	}
	t.Cleanup(stop)
	return stop
}

func newSimulated(t *testing.T, cluster *local.Cluster, options simulated.Options) map[string]provider.Provider {
	t.Helper()
	p, err := simulated.New(cluster.Config, options)
	require.NoError(t, err)
	return map[string]provider.Provider{simulated.Name: p}
}

// newReplace creates a HostReplace from the fields of its spec, and returns its name.
func newReplace(t *testing.T, c client, fields string) string {
	t.Helper()
	name := uniqueName()
	_, err := c.of("machineoperations").Create(t.Context(), object(t, "machineoperations", name, "spec: {operationKind: HostReplace, "+fields+"}"), metav1.CreateOptions{})
	require.NoError(t, err)
	return name
}

// edit applies a merge patch to an operation.
func edit(t *testing.T, c client, name, patch string) {
	t.Helper()
	_, err := c.of("machineoperations").Patch(t.Context(), name, types.MergePatchType, []byte(patch), metav1.PatchOptions{})
	require.NoError(t, err)
}

// Each row of the resolution table, as a real operation.
func TestResolutionTable(t *testing.T) {
	needsLocal(t)
	ours := ourCRDs.take(t)
	c := newClient(t, ours)
	startControllers(t, ours, ours.Kubeconfig, "*")
	for name, test := range map[string]struct {
		machine, template, observed string // fields of spec.host and of spec.template.host
		image, format               string // frozen; empty format: nothing is
		stage, says                 string
	}{
		"1 both declared":             {"image: img-m, provisioningFormat: CloudInit", "image: img-t, provisioningFormat: Ignition", "Ignition", "img-m", "CloudInit", "Done", "image img-m from machine, format CloudInit from machine"},
		"1 both declared, Ignition":   {"image: img-m, provisioningFormat: Ignition", "", "", "img-m", "Ignition", "IgnitionNotDeliverable", "generates cloud-init only"},
		"2 undeclared on Ignition":    {"image: img-m", "image: img-t, provisioningFormat: CloudInit", "Ignition", "", "", "FormatNotDeclared", "must be declared"},
		"3 observed":                  {"image: img-m", "image: img-t", "CloudInit", "img-m", "CloudInit", "Done", "format CloudInit observed"},
		"4 nothing known":             {"image: img-m", "", "", "img-m", "CloudInit", "Done", "format CloudInit from legacy fallback"},
		"5 template and declared":     {"provisioningFormat: CloudInit", "image: img-t, provisioningFormat: Ignition", "Ignition", "img-t", "CloudInit", "Done", "image img-t from MachineConfigurationVersion"},
		"6 template declares":         {"", "image: img-t, provisioningFormat: CloudInit", "Ignition", "img-t", "CloudInit", "Done", "format CloudInit from MachineConfigurationVersion"},
		"6 template, Ignition":        {"", "image: img-t, provisioningFormat: Ignition", "", "img-t", "Ignition", "IgnitionNotDeliverable", ""},
		"7 template undeclared":       {"", "image: img-t", "Ignition", "", "", "FormatNotDeclared", "must be declared"},
		"8 template observed":         {"", "image: img-t", "CloudInit", "img-t", "CloudInit", "Done", "format CloudInit observed"},
		"9 template, nothing known":   {"", "image: img-t", "", "img-t", "CloudInit", "Done", "format CloudInit from legacy fallback"},
		"10 kept and declared":        {"provisioningFormat: CloudInit", "provisioningFormat: Ignition", "Ignition", "", "CloudInit", "Done", "current image kept, format CloudInit from machine"},
		"11 kept and observed":        {"", "provisioningFormat: CloudInit", "Ignition", "", "Ignition", "IgnitionNotDeliverable", ""},
		"12 kept, nothing known":      {"", "", "", "", "CloudInit", "Done", "current image kept, format CloudInit from legacy fallback"},
		"13 kept, template declares":  {"", "provisioningFormat: Ignition", "", "", "Ignition", "IgnitionNotDeliverable", ""},
		"whitespace is no image":      {`image: " \t"`, "image: img-t, provisioningFormat: CloudInit", "", "img-t", "CloudInit", "Done", ""},
		"legacy spelling of provider": {"LEGACY", "", "", "", "CloudInit", "Done", ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			machine, chassis := uniqueName(), uniqueName()
			spec := "spec: {" + hostAt(test.machine, chassis)
			if test.machine == "LEGACY" {
				spec = "spec: {provider: Simulated, providerID: " + chassis
			}
			if test.template != "" {
				v := object(t, "machineconfigurationversions", machine+"-v3", "spec: {version: 3, template: {host: {"+test.template+"}}}")
				v.SetLabels(map[string]string{"unbounded-cloud.io/machine-configuration": machine})
				store(t, c, "machineconfigurationversions", v)
				spec += ", configurationRef: {name: " + machine + "}"
			}
			u := object(t, "machines", machine, spec+"}")
			if test.observed != "" {
				u.Object["status"] = map[string]any{"observedProvisioningFormat": test.observed}
			}
			stored := store(t, c, "machines", u)

			op := finished(t, c, newOperation(t, c, machine))
			require.Equal(t, test.stage, stage(op), "%v", op.Object["status"])
			record, acts := calls(t, ours, op, machine), 0
			if test.stage == "Done" {
				acts = 1
				require.Equal(t, [2]string{test.image, test.format}, [2]string{record.Image, record.Format})
			} else {
				require.Contains(t, message(op), test.says)
			}
			require.Equal(t, acts, record.DestructiveCalls)
			require.Equal(t, acts, record.ReplaceCalls)
			require.Equal(t, stored.Object["spec"], get(t, c, "machines", machine).Object["spec"], "the Machine is not touched")
			if test.format == "" {
				require.Empty(t, inputOf(t, op), "nothing is frozen")
				return
			}
			want := map[string]any{"provisioningFormat": test.format, "machineUID": string(stored.GetUID()), "provider": "Simulated", "providerID": chassis}
			if test.image != "" {
				want["hostImage"] = test.image
			}
			require.Equal(t, want, inputOf(t, op))
			if acts == 1 {
				require.EventuallyWithT(t, func(collect *assert.CollectT) {
					events, err := ours.Kubectl(t.Context(), nil, "get", "events", "-A", "--field-selector=involvedObject.name="+op.GetName())
					assert.NoError(collect, err)
					assert.Contains(collect, events, test.says)
				}, patience, interval)
			}
		})
	}
}

// A suspended operation shows what it would install, and nothing more happens until it is
// approved, whatever the provider has done before.
func TestPlanAndApprove(t *testing.T) {
	needsLocal(t)
	ours := ourCRDs.take(t)
	c := newClient(t, ours)

	stop := startInProcess(t, ours, newSimulated(t, ours, simulated.Options{Fail: 1 << 20}), nil)
	machine := newMachine(t, c)
	name := newReplace(t, c, "suspend: true, machineRef: "+machine)
	op := awaits(t, c, name, "Suspended")
	require.Equal(t, "img-m", inputOf(t, op)["hostImage"])
	require.Contains(t, message(op), `would install image "img-m" with format CloudInit; set spec.suspend of this operation to false to start`)
	require.NotContains(t, op.Object["status"], "startedAt")
	require.Empty(t, op.GetFinalizers(), "it can be deleted without a controller")
	out, err := ours.Kubectl(t.Context(), nil, "get", "mop", name)
	require.NoError(t, err)
	require.Regexp(t, `img-m +CloudInit +Pending +Frozen`, out)

	// The Machine changes, and the plan does not.
	_, err = c.of("machines").Patch(t.Context(), machine, types.MergePatchType, []byte(`{"spec":{"host":{"image":"img-n","provisioningFormat":"Ignition"}}}`), metav1.PatchOptions{})
	require.NoError(t, err)
	edit(t, c, name, `{"spec":{"suspend":false}}`)
	op = awaits(t, c, name, "ProviderFailing")
	require.Contains(t, op.Object["status"], "startedAt")
	// Suspended again while the provider refuses, which then recovers.
	edit(t, c, name, `{"spec":{"suspend":true}}`)
	awaits(t, c, name, "Suspended")
	stop()
	startInProcess(t, ours, newSimulated(t, ours, simulated.Options{}), nil)
	other := finished(t, c, newOperation(t, c, newMachine(t, c))) // by then, the first one was seen
	require.Equal(t, "Complete", phase(other), message(other))
	op = get(t, c, "machineoperations", name)
	require.Equal(t, "Suspended", waiting(op))
	require.NotContains(t, op.Object["status"], "startedAt", "its time limit begins with the approval")
	require.Zero(t, calls(t, ours, op, machine).DestructiveCalls)
	edit(t, c, name, `{"spec":{"suspend":false}}`)
	op = finished(t, c, name)
	require.Equal(t, "Complete", phase(op), message(op))
	require.Equal(t, "img-m", calls(t, ours, op, machine).Image)
}

// A plan is recorded as a whole. If a read fails in the middle of it, nothing is recorded, and no
// check is left out.
func TestPlanIsWhole(t *testing.T) {
	needsLocal(t)
	ours := ourCRDs.take(t)
	c := newClient(t, ours)
	node := newNode(t, c, "node-role.kubernetes.io/control-plane")
	p, failed := newProxy(t, ours), 0
	p.read = func(r *http.Request) fault {
		if strings.HasSuffix(r.URL.Path, "/nodes/"+node) && failed < 3 {
			failed++
			return serverError
		}
		return pass
	}
	name := newOperation(t, c, node)
	startControllers(t, ours, p.kubeconfig, "hostreplace")
	op := finished(t, c, name)
	require.Equal(t, 3, failed)
	require.Equal(t, "ControlPlaneNode", stage(op), message(op))
	require.Zero(t, calls(t, ours, op, node).ReplaceCalls)
}

// What may not run does not, and says why. Nothing is left behind.
func TestRefusedOperations(t *testing.T) {
	needsLocal(t)
	ours := ourCRDs.take(t)
	c := newClient(t, ours)
	startControllers(t, ours, ours.Kubeconfig, "*")
	machine := func(fields string) string {
		name := uniqueName()
		store(t, c, "machines", object(t, "machines", name, "spec: {"+fields+"}"))
		return name
	}
	bay := uniqueName()
	first := machine(hostAt("image: img-m, provisioningFormat: CloudInit", bay))
	declared := "image: img-m, provisioningFormat: CloudInit"
	used := newOperation(t, c, newMachine(t, c))
	done := finished(t, c, used)
	require.NoError(t, c.of("machineoperations").Delete(t.Context(), used, metav1.DeleteOptions{}))
	for name, test := range map[string]struct {
		name, fields, stage, says string
	}{
		"no Machine":      {"", "machineRef: no-such-machine", "MachineNotFound", `Machine "no-such-machine" does not exist`},
		"no object name":  {"", "machineRef: ../x", "MachineNotFound", `"../x" does not exist`},
		"missing version": {"", "machineRef: " + machine(host("")+", configurationRef: {name: nope, version: 7}"), "VersionNotFound", `"nope-v7"`},
		"parameters":      {"", "machineRef: " + first + ", parameters: {node: Drain}", "InvalidParameters", `spec.parameters.node: "Drain" must be drain, wait or ignore`},
		"shared host":     {"", "machineRef: " + machine(hostAt(declared, bay)), "HostShared", first},
		"name used":       {used, "machineRef: " + done.Object["spec"].(map[string]any)["machineRef"].(string), "NameUsed", "has replaced this host before"},
	} {
		t.Run(name, func(t *testing.T) {
			if test.name == "" {
				test.name = uniqueName()
			}
			_, err := c.of("machineoperations").Create(t.Context(), object(t, "machineoperations", test.name, "spec: {operationKind: HostReplace, "+test.fields+"}"), metav1.CreateOptions{})
			require.NoError(t, err)
			op := finished(t, c, test.name)
			require.Equal(t, "Failed", phase(op))
			require.Equal(t, test.stage, stage(op))
			require.Contains(t, message(op), test.says)
			require.Empty(t, op.GetFinalizers())
		})
	}
	t.Run("restored without its status", func(t *testing.T) {
		machine := newMachine(t, c)
		done := finished(t, c, newOperation(t, c, machine))
		require.NoError(t, c.of("machineoperations").Delete(t.Context(), done.GetName(), metav1.DeleteOptions{}))
		restored := done.DeepCopy()
		for _, field := range []string{"uid", "resourceVersion", "creationTimestamp", "managedFields", "generation"} {
			delete(restored.Object["metadata"].(map[string]any), field)
		}
		_, err := c.of("machineoperations").Create(t.Context(), restored, metav1.CreateOptions{})
		require.NoError(t, err)
		op := finished(t, c, done.GetName())
		require.Equal(t, "RestoredCopy", stage(op))
		require.Zero(t, calls(t, ours, op, machine).ReplaceCalls)
	})
	t.Run("others are left alone", func(t *testing.T) {
		elsewhere := newReplace(t, c, "machineRef: "+machine("host: {image: img-m, provisioningFormat: CloudInit, external: {provider: Elsewhere}}"))
		reboot := uniqueName()
		_, err := c.of("machineoperations").Create(t.Context(), object(t, "machineoperations", reboot, "spec: {operationKind: HostReboot, machineRef: "+first+"}"), metav1.CreateOptions{})
		require.NoError(t, err)
		finished(t, c, newOperation(t, c, newMachine(t, c))) // by then they were seen
		// Other controllers mark the operations of a selector as we do.
		parent := uniqueName()
		u, err := c.of("machineoperations").Create(t.Context(), object(t, "machineoperations", parent, "spec: {operationKind: HostReboot, machineSelector: {}}"), metav1.CreateOptions{})
		require.NoError(t, err)
		part := object(t, "machineoperations", parent+"-a", "spec: {operationKind: HostReboot, machineRef: "+first+"}")
		part.SetLabels(map[string]string{"unbounded-cloud.io/parent-operation-uid": string(u.GetUID())})
		part.SetOwnerReferences([]metav1.OwnerReference{{APIVersion: u.GetAPIVersion(), Kind: u.GetKind(), Name: parent, UID: u.GetUID(), Controller: new(true)}})
		_, err = c.of("machineoperations").Create(t.Context(), part, metav1.CreateOptions{})
		require.NoError(t, err)
		edit(t, c, parent, `{"spec":{"rollout":{"maxConcurrent":2}}}`)
		finished(t, c, newOperation(t, c, newMachine(t, c)))
		for _, name := range []string{elsewhere, reboot, parent, parent + "-a"} {
			require.NotContains(t, get(t, c, "machineoperations", name).Object, "status")
		}
	})
	t.Run("expired", func(t *testing.T) {
		soon := newReplace(t, c, "ttlSecondsAfterFinished: 0, machineRef: "+newMachine(t, c))
		failed := newReplace(t, c, "ttlSecondsAfterFinished: 0, machineRef: no-such-machine")
		require.EventuallyWithT(t, func(collect *assert.CollectT) {
			all, err := c.of("machineoperations").List(t.Context(), metav1.ListOptions{FieldSelector: "metadata.name=" + soon})
			assert.NoError(collect, err)
			assert.Empty(collect, all.Items)
		}, patience, interval)
		require.Equal(t, "Failed", phase(finished(t, c, failed)), "it stays until somebody has seen it")
	})
}

// An order that nobody has taken in time does not run later, and neither does one that the
// provider has not accepted in time.
func TestTimeLimits(t *testing.T) {
	needsLocal(t)
	ours := ourCRDs.take(t)
	c := newClient(t, ours)
	ahead := func(d time.Duration) func(*controllers.Config) {
		return func(config *controllers.Config) { config.Clock = later(d) }
	}
	old, machine := newOperation(t, c, newMachine(t, c)), newMachine(t, c)
	stop := startInProcess(t, ours, newSimulated(t, ours, simulated.Options{Fail: 1 << 20}), ahead(61*time.Minute))
	require.Equal(t, "TooOld", stage(finished(t, c, old)))
	stop()

	stop = startInProcess(t, ours, newSimulated(t, ours, simulated.Options{Fail: 1 << 20}), nil)
	refused := newOperation(t, c, machine)
	awaits(t, c, refused, "ProviderFailing")
	stop()
	stop = startInProcess(t, ours, newSimulated(t, ours, simulated.Options{}), ahead(61*time.Minute))
	op := finished(t, c, refused)
	require.Equal(t, "StartTimeout", stage(op))
	require.Contains(t, message(op), "at the end: provider Simulated: simulated failure", "the message names the cause")
	require.Zero(t, calls(t, ours, op, machine).DestructiveCalls)
	stop()

	node, running := newNode(t, c, ""), ""
	stop = startInProcess(t, ours, newSimulated(t, ours, simulated.Options{LostImage: "img-m"}), nil)
	running = newOperation(t, c, node)
	awaits(t, c, running, "NodeNotReady")
	stop()
	startInProcess(t, ours, newSimulated(t, ours, simulated.Options{LostImage: "img-m"}), ahead(121*time.Minute))
	op = finished(t, c, running)
	require.Equal(t, "NodeTimeout", stage(op))
	require.Contains(t, message(op), "Node "+node+" has not booted again yet")
	require.True(t, nodeOf(t, c, node).Spec.Unschedulable, "nobody knows what it runs")
}

// A later operation makes an earlier one obsolete, which no provider had taken.
func TestOlderOrder(t *testing.T) {
	needsLocal(t)
	ours := ourCRDs.take(t)
	c := newClient(t, ours)
	machine := uniqueName()
	store(t, c, "machines", object(t, "machines", machine, "spec: {host: {image: img-m, provisioningFormat: CloudInit, external: {provider: Simulatd, providerID: "+machine+"}}}"))
	first := newOperation(t, c, machine)
	running := startControllers(t, ours, ours.Kubeconfig, "hostreplace")
	finished(t, c, newOperation(t, c, newMachine(t, c))) // by then, the first one was seen
	_, err := c.of("machines").Patch(t.Context(), machine, types.MergePatchType, []byte(`{"spec":{"host":{"external":{"provider":"Simulated"}}}}`), metav1.PatchOptions{})
	require.NoError(t, err)
	// Creation times have whole seconds. Within one, neither order is the older one.
	created := get(t, c, "machineoperations", first).GetCreationTimestamp()
	require.Eventually(t, func() bool { return time.Since(created.Time) > time.Second }, patience, interval)
	op := finished(t, c, newOperation(t, c, machine))
	require.Equal(t, "Complete", phase(op), message(op))
	running.kill()
	startControllers(t, ours, ours.Kubeconfig, "hostreplace")
	op = finished(t, c, first)
	require.Equal(t, "OlderOperation", stage(op))
	require.Zero(t, calls(t, ours, op, machine).DestructiveCalls)
}

// hanging is a provider whose calls return only when their context is done. It counts them.
type hanging struct {
	provider.Provider
	now, most atomic.Int32
}

func (*hanging) Check(context.Context, provider.Replacement) error { return nil }
func (h *hanging) Replace(ctx context.Context, _ provider.Replacement) (string, error) {
	now := h.now.Add(1)
	defer h.now.Add(-1)
	for most := h.most.Load(); now > most; most = h.most.Load() {
		h.most.CompareAndSwap(most, now)
	}
	<-ctx.Done()
	return "", ctx.Err()
}

// Whatever an operation waits for, it says so, and since when. Others go on.
func TestWaiting(t *testing.T) {
	needsLocal(t)
	ours := ourCRDs.take(t)
	c := newClient(t, ours)
	since := func(op *unstructured.Unstructured) any {
		conditions, _, _ := unstructured.NestedSlice(op.Object, "status", "conditions")
		return conditions[0].(map[string]any)["lastTransitionTime"]
	}

	t.Run("a provider that hangs", func(t *testing.T) {
		providers, stuckProvider := newSimulated(t, ours, simulated.Options{}), &hanging{}
		providers["Hanging"] = stuckProvider
		startInProcess(t, ours, providers, func(config *controllers.Config) { config.CallTimeout, config.CallsPerProvider = 2*time.Second, 2 })
		var stuck []string
		for range 6 {
			machine := uniqueName()
			store(t, c, "machines", object(t, "machines", machine, "spec: {host: {external: {provider: Hanging}}}"))
			stuck = append(stuck, newOperation(t, c, machine))
		}
		for range 3 {
			op := finished(t, c, newOperation(t, c, newMachine(t, c)))
			require.Equal(t, "Complete", phase(op), message(op))
		}
		for _, name := range stuck {
			op := awaits(t, c, name, "ProviderFailing")
			require.Contains(t, message(op), "provider Hanging has not answered within 2s")
			edit(t, c, name, `{"metadata":{"finalizers":null}}`)
			require.NoError(t, c.of("machineoperations").Delete(t.Context(), name, metav1.DeleteOptions{}))
		}
		require.EqualValues(t, 2, stuckProvider.most.Load(), "calls at the same time")
	})

	t.Run("a deleted operation whose provider another process has", func(t *testing.T) {
		called := &hanging{}
		stop := startInProcess(t, ours, map[string]provider.Provider{"Hanging": called}, nil)
		machine := uniqueName()
		store(t, c, "machines", object(t, "machines", machine, "spec: {host: {external: {provider: Hanging}}}"))
		name := newOperation(t, c, machine)
		require.EventuallyWithT(t, func(collect *assert.CollectT) {
			require.Positive(collect, called.now.Load())
		}, patience, interval)
		require.NoError(t, c.of("machineoperations").Delete(t.Context(), name, metav1.DeleteOptions{}))
		startInProcess(t, ours, newSimulated(t, ours, simulated.Options{}), nil)
		finished(t, c, newOperation(t, c, newMachine(t, c))) // by then, the first one was seen
		require.NotEmpty(t, get(t, c, "machineoperations", name).GetFinalizers(), "the provider may accept the call yet")
		edit(t, c, name, `{"metadata":{"finalizers":null}}`)
		stop()
	})

	t.Run("a webhook that cannot be reached", func(t *testing.T) {
		startInProcess(t, ours, newSimulated(t, ours, simulated.Options{}), nil)
		require.NoError(t, ours.KillWebhook())
		t.Cleanup(func() { require.NoError(t, ours.StartWebhook(context.Background())) })
		name := newOperation(t, c, newMachine(t, c))
		op := awaits(t, c, name, "KubernetesAPIFailing")
		require.Contains(t, message(op), "failed calling webhook")
		require.NotContains(t, op.Object["status"], "targets")
		require.NoError(t, ours.StartWebhook(t.Context()))
		require.Equal(t, "Complete", phase(finished(t, c, name)))
	})

	t.Run("a provider that refuses again and again", func(t *testing.T) {
		startInProcess(t, ours, newSimulated(t, ours, simulated.Options{Fail: 6}), nil)
		name := newOperation(t, c, newMachine(t, c))
		op := awaits(t, c, name, "ProviderFailing")
		began := since(op)
		machine := op.Object["spec"].(map[string]any)["machineRef"].(string)
		second := finished(t, c, newOperation(t, c, machine))
		require.Equal(t, "OtherOperation", stage(second))
		require.Contains(t, message(second), name)
		require.EventuallyWithT(t, func(collect *assert.CollectT) {
			op := get(collect, c, "machineoperations", name)
			if stage(op) == "Calling" {
				assert.Equal(collect, "ProviderFailing", waiting(op))
				assert.Equal(collect, began, since(op))
			}
			assert.Equal(collect, "Complete", phase(op))
		}, patience, interval)
	})

	t.Run("somebody else has taken the claim", func(t *testing.T) {
		startInProcess(t, ours, newSimulated(t, ours, simulated.Options{Fail: 1 << 20}), nil)
		name := newOperation(t, c, newMachine(t, c))
		input := inputOf(t, awaits(t, c, name, "ProviderFailing"))
		lease := resolve.Host{Provider: "Simulated", ProviderID: input["providerID"].(string)}.ClaimName()
		_, err := clientsetOf(t, c).CoordinationV1().Leases(resolve.DefaultClaimNamespace).Patch(t.Context(), lease, types.MergePatchType, []byte(`{"spec":{"holderIdentity":"other/1"}}`), metav1.PatchOptions{})
		require.NoError(t, err)
		require.Equal(t, "ClaimLost", stage(finished(t, c, name)))
	})

	t.Run("Leases cannot be written", func(t *testing.T) {
		policy := `
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: no-leases}
spec:
  matchConstraints: {resourceRules: [{apiGroups: [coordination.k8s.io], apiVersions: [v1], operations: [CREATE], resources: [leases]}]}
  validations: [{expression: "!object.metadata.name.startsWith('host-')", message: no Leases here}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: no-leases}
spec: {policyName: no-leases, validationActions: [Deny]}`
		out, err := ours.Kubectl(t.Context(), []byte(policy), "apply", "-f", "-")
		require.NoError(t, err, out)
		remove := func() { _, _ = ours.Kubectl(context.Background(), []byte(policy), "delete", "-f", "-") }
		t.Cleanup(remove)
		startInProcess(t, ours, newSimulated(t, ours, simulated.Options{}), nil)
		// The API server needs a moment to enforce the policy.
		var op *unstructured.Unstructured
		require.EventuallyWithT(t, func(collect *assert.CollectT) {
			name := newOperation(t, c, newMachine(t, c))
			require.EventuallyWithT(t, func(collect *assert.CollectT) {
				op = get(collect, c, "machineoperations", name)
				assert.True(collect, waiting(op) != "" || phase(op) == "Complete")
			}, patience, interval)
			assert.Equal(collect, "KubernetesAPIFailing", waiting(op))
		}, patience, interval)
		require.Contains(t, message(op), "no Leases here")
		remove()
		op = finished(t, c, op.GetName())
		require.Equal(t, "Complete", phase(op), message(op))
	})
}

// What has changed since the plan prevents the call, also in the last moment.
func TestChangedBeforeTheCall(t *testing.T) {
	needsLocal(t)
	ours := ourCRDs.take(t)
	c := newClient(t, ours)
	p := newProxy(t, ours)
	var last func() // is done right before the attempt is recorded
	p.judge = func(r *http.Request) fault {
		body, err := io.ReadAll(r.Body)
		require.NoError(t, err)
		r.Body = io.NopCloser(bytes.NewReader(body))
		if isStatusWrite(r) && bytes.Contains(body, []byte(`"attempts":1`)) && last != nil {
			last()
			last = nil
		}
		return pass
	}
	startControllers(t, ours, p.kubeconfig, "hostreplace")
	edited := func(patch string) func(t *testing.T, machine string) {
		return func(t *testing.T, machine string) {
			_, err := c.of("machines").Patch(t.Context(), machine, types.MergePatchType, []byte(patch), metav1.PatchOptions{})
			require.NoError(t, err)
		}
	}
	deleted := func(t *testing.T, machine string) {
		require.NoError(t, c.of("machines").Delete(t.Context(), machine, metav1.DeleteOptions{}))
	}
	for name, test := range map[string]struct {
		change func(t *testing.T, machine string)
		stage  string
	}{
		"another host": {edited(`{"spec":{"host":{"external":{"providerID":"elsewhere"}}}}`), "MachineChanged"},
		"no Machine":   {deleted, "MachineNotFound"},
		"a Machine that is being deleted": {func(t *testing.T, machine string) {
			edited(`{"metadata":{"finalizers":["example.com/a"]}}`)(t, machine)
			deleted(t, machine)
		}, "MachineNotFound"},
		"a new Machine with the name": {func(t *testing.T, machine string) {
			again := get(t, c, "machines", machine)
			deleted(t, machine)
			again.SetResourceVersion("")
			again.SetUID("")
			_, err := c.of("machines").Create(t.Context(), again, metav1.CreateOptions{})
			require.NoError(t, err)
		}, "MachineNotFound"},
	} {
		t.Run(name, func(t *testing.T) {
			machine := newMachine(t, c)
			op := newReplace(t, c, "suspend: true, machineRef: "+machine)
			awaits(t, c, op, "Suspended")
			test.change(t, machine)
			edit(t, c, op, `{"spec":{"suspend":false}}`)
			done := finished(t, c, op)
			require.Equal(t, test.stage, stage(done), message(done))
			require.Zero(t, calls(t, ours, done, machine).ReplaceCalls)
		})
	}
	t.Run("suspended in the last moment", func(t *testing.T) {
		machine, name := newMachine(t, c), uniqueName()
		p.mu.Lock()
		last = func() {
			_, err := c.of("machineoperations").Patch(context.Background(), name, types.MergePatchType, []byte(`{"spec":{"suspend":true}}`), metav1.PatchOptions{})
			assert.NoError(t, err)
		}
		p.mu.Unlock()
		_, err := c.of("machineoperations").Create(t.Context(), object(t, "machineoperations", name, "spec: {operationKind: HostReplace, machineRef: "+machine+"}"), metav1.CreateOptions{})
		require.NoError(t, err)
		require.Zero(t, calls(t, ours, awaits(t, c, name, "Suspended"), machine).ReplaceCalls)
		// The name was not used.
		require.NoError(t, c.of("machineoperations").Delete(t.Context(), name, metav1.DeleteOptions{}))
		require.EventuallyWithT(t, func(collect *assert.CollectT) {
			_, err := c.of("machineoperations").Create(t.Context(), object(t, "machineoperations", name, "spec: {operationKind: HostReplace, machineRef: "+machine+"}"), metav1.CreateOptions{})
			assert.NoError(collect, err)
		}, patience, interval)
		require.Equal(t, "Done", stage(finished(t, c, name)))
	})
}

// instantly is a provider that reports an installation before the host has booted, unless it is
// busy. While it is silent, it accepts calls without an answer, and while it is full, no host.
type instantly struct {
	provider.Provider
	busy, silent, full atomic.Bool
}

func (i *instantly) Check(context.Context, provider.Replacement) error {
	if i.full.Load() {
		return errors.New("no room")
	}
	return nil
}

func (i *instantly) Replace(context.Context, provider.Replacement) (string, error) {
	if i.silent.Load() {
		return "", errors.New("no answer")
	}
	return "instant", nil
}

func (i *instantly) Poll(context.Context, string) (provider.Progress, error) {
	if i.busy.Load() {
		return provider.Progress{State: provider.Running}, nil
	}
	return provider.Progress{State: provider.Succeeded}, nil
}

// A host is back when its Node is ready after another boot.
func TestReturn(t *testing.T) {
	needsLocal(t)
	ours := ourCRDs.take(t)
	c := newClient(t, ours)
	instant := &instantly{}
	startInProcess(t, ours, map[string]provider.Provider{simulated.Name: instant}, nil)
	report := func(node, ready, bootID string) {
		_, err := clientsetOf(t, c).CoreV1().Nodes().PatchStatus(t.Context(), node, fmt.Appendf(nil, `{"status":{"nodeInfo":{"bootID":%q},"conditions":[{"type":"Ready","status":%q}]}}`, bootID, ready))
		require.NoError(t, err)
	}
	t.Run("ready after another boot", func(t *testing.T) {
		node := newNode(t, c, "")
		name := newOperation(t, c, node)
		awaits(t, c, name, "NodeNotReady")
		report(node, "False", "second")
		require.EventuallyWithT(t, func(collect *assert.CollectT) {
			require.Contains(collect, message(get(collect, c, "machineoperations", name)), "has booted, but is not ready yet")
		}, patience, interval)
		report(node, "True", "second")
		require.Equal(t, "Complete", phase(finished(t, c, name)))
		require.False(t, nodeOf(t, c, node).Spec.Unschedulable)
	})

	t.Run("not drained, since the provider would not accept the host any more", func(t *testing.T) {
		node := newNode(t, c, "")
		newPod(t, c, node, node, 0, nil)
		name := newReplace(t, c, "suspend: true, machineRef: "+node)
		awaits(t, c, name, "Suspended")
		instant.full.Store(true)
		edit(t, c, name, `{"spec":{"suspend":false}}`)
		require.Contains(t, message(awaits(t, c, name, "ProviderFailing")), "no room")
		require.False(t, nodeOf(t, c, node).Spec.Unschedulable)
		_, err := clientsetOf(t, c).CoreV1().Pods("default").Get(t.Context(), node, metav1.GetOptions{})
		require.NoError(t, err)
		instant.full.Store(false)
		awaits(t, c, name, "NodeNotReady")
	})

	t.Run("back while the operation is suspended, since the answer was lost", func(t *testing.T) {
		instant.silent.Store(true)
		node := newNode(t, c, "")
		name := newOperation(t, c, node)
		awaits(t, c, name, "ProviderFailing")
		edit(t, c, name, `{"spec":{"suspend":true}}`)
		awaits(t, c, name, "Suspended")
		report(node, "True", "second")
		instant.silent.Store(false)
		edit(t, c, name, `{"spec":{"suspend":false}}`)
		require.Equal(t, "Complete", phase(finished(t, c, name)))
	})

	t.Run("the next operation has cordoned the Node already", func(t *testing.T) {
		node := newNode(t, c, "")
		name := newOperation(t, c, node)
		input := inputOf(t, awaits(t, c, name, "NodeNotReady"))
		lease := resolve.Host{Provider: simulated.Name, ProviderID: input["providerID"].(string)}.ClaimName()
		_, err := clientsetOf(t, c).CoordinationV1().Leases(resolve.DefaultClaimNamespace).Patch(t.Context(), lease, types.MergePatchType, []byte(`{"spec":{"holderIdentity":"next/1"}}`), metav1.PatchOptions{})
		require.NoError(t, err)
		report(node, "True", "second")
		require.Equal(t, "Complete", phase(finished(t, c, name)))
		require.True(t, nodeOf(t, c, node).Spec.Unschedulable)
	})
}

// newNode creates a Machine that the provider Simulated replaces, with a Node that is ready,
// and returns the name of both.
func newNode(t *testing.T, c client, labels string) string {
	t.Helper()
	name := newMachine(t, c)
	clientset := clientsetOf(t, c)
	node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{}}}
	if labels != "" {
		node.Labels[labels] = ""
	}
	_, err := clientset.CoreV1().Nodes().Create(t.Context(), node, metav1.CreateOptions{})
	require.NoError(t, err)
	t.Cleanup(func() { _ = clientset.CoreV1().Nodes().Delete(context.Background(), name, metav1.DeleteOptions{}) })
	status := `{"status":{"nodeInfo":{"bootID":"first"},"conditions":[{"type":"Ready","status":"True"}]}}`
	_, err = clientset.CoreV1().Nodes().PatchStatus(t.Context(), name, []byte(status))
	require.NoError(t, err)
	return name
}

func clientsetOf(t asserting, c client) *kubernetes.Clientset {
	t.Helper()
	clientset, err := kubernetes.NewForConfig(c.cluster.Config)
	require.NoError(t, err)
	return clientset
}

func nodeOf(t asserting, c client, name string) *corev1.Node {
	t.Helper()
	node, err := clientsetOf(t, c).CoreV1().Nodes().Get(context.Background(), name, metav1.GetOptions{})
	require.NoError(t, err)
	return node
}

// newPod creates a pod on a Node. There is no kubelet: without a grace period, an evicted pod is
// gone at once, and otherwise it stays.
func newPod(t *testing.T, c client, node, name string, grace int64, change func(*corev1.Pod)) {
	t.Helper()
	pod := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: name, Namespace: "default", Labels: map[string]string{"app": name}},
		Spec:       corev1.PodSpec{NodeName: node, TerminationGracePeriodSeconds: &grace, Containers: []corev1.Container{{Name: "a", Image: "a"}}},
	}
	if change != nil {
		change(pod)
	}
	pods := clientsetOf(t, c).CoreV1().Pods("default")
	_, err := pods.Create(t.Context(), pod, metav1.CreateOptions{})
	require.NoError(t, err)
	_, err = pods.Patch(t.Context(), name, types.MergePatchType, []byte(`{"status":{"phase":"Running","conditions":[{"type":"Ready","status":"True"}]}}`), metav1.PatchOptions{}, "status")
	require.NoError(t, err)
	t.Cleanup(func() {
		_ = pods.Delete(context.Background(), name, metav1.DeleteOptions{GracePeriodSeconds: new(int64(0))})
	})
}

// The Node is drained before its host is wiped, and uncordoned when it is back.
func TestNodes(t *testing.T) {
	needsLocal(t)
	ours := ourCRDs.take(t)
	c := newClient(t, ours)
	requireNodes := func(config *controllers.Config) { config.RequireNodes = true }
	startInProcess(t, ours, newSimulated(t, ours, simulated.Options{LostImage: "never-returns"}), requireNodes)
	clientset := clientsetOf(t, c)

	t.Run("drained, with a disruption budget", func(t *testing.T) {
		node := newNode(t, c, "")
		newPod(t, c, node, node+"-free", 0, nil)
		newPod(t, c, node, node+"-guarded", 0, nil)
		newPod(t, c, node, node+"-daemon", 0, func(pod *corev1.Pod) {
			pod.OwnerReferences = []metav1.OwnerReference{{APIVersion: "apps/v1", Kind: "DaemonSet", Name: "d", UID: "d", Controller: new(true)}}
		})
		budget := &policyv1.PodDisruptionBudget{ObjectMeta: metav1.ObjectMeta{Name: node}, Spec: policyv1.PodDisruptionBudgetSpec{
			Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": node + "-guarded"}},
		}}
		budgets := clientset.PolicyV1().PodDisruptionBudgets("default")
		_, err := budgets.Create(t.Context(), budget, metav1.CreateOptions{})
		require.NoError(t, err)

		name := newOperation(t, c, node)
		op := awaits(t, c, name, "DisruptionBudget")
		require.Contains(t, message(op), "pod default/"+node+"-guarded cannot be evicted")
		require.Contains(t, message(op), "disruption budget "+node)
		require.Equal(t, "Draining", stage(op))
		require.True(t, nodeOf(t, c, node).Spec.Unschedulable)
		require.Zero(t, calls(t, ours, op, node).ReplaceCalls)
		require.NoError(t, budgets.Delete(t.Context(), node, metav1.DeleteOptions{}))

		op = finished(t, c, name)
		require.Equal(t, "Complete", phase(op), message(op))
		after := nodeOf(t, c, node)
		require.NotEqual(t, "first", after.Status.NodeInfo.BootID)
		require.False(t, after.Spec.Unschedulable)
		require.NotContains(t, after.Annotations, "hostformat.unbounded-cloud.io/cordoned-by")
		pods, err := clientset.CoreV1().Pods("default").List(t.Context(), metav1.ListOptions{FieldSelector: "spec.nodeName=" + node})
		require.NoError(t, err)
		require.Len(t, pods.Items, 1)
		require.Equal(t, node+"-daemon", pods.Items[0].Name)
	})

	t.Run("pods that end slowly, and a Node that nobody runs", func(t *testing.T) {
		node := newNode(t, c, "")
		newPod(t, c, node, node+"-slow", 1, nil)
		name := newOperation(t, c, node)
		op := awaits(t, c, name, "PodsTerminating")
		require.Contains(t, message(op), node+"-slow")
		_, err := clientset.CoreV1().Nodes().PatchStatus(t.Context(), node, []byte(`{"status":{"conditions":[{"type":"Ready","status":"Unknown","lastTransitionTime":"2020-01-01T00:00:00Z"}]}}`))
		require.NoError(t, err)
		require.Equal(t, "Complete", phase(finished(t, c, name)))
	})

	t.Run("deleted before and after the provider was called", func(t *testing.T) {
		node := newNode(t, c, "")
		newPod(t, c, node, node+"-slow", 30, nil)
		name := newOperation(t, c, node)
		awaits(t, c, name, "PodsTerminating")
		require.NoError(t, c.of("machineoperations").Delete(t.Context(), name, metav1.DeleteOptions{}))
		require.EventuallyWithT(t, func(collect *assert.CollectT) {
			assert.False(collect, nodeOf(collect, c, node).Spec.Unschedulable)
		}, patience, interval)
		again := uniqueName()
		_, err := c.of("machineoperations").Create(t.Context(), object(t, "machineoperations", again, "spec: {operationKind: HostReplace, machineRef: "+node+", parameters: {node: wait}}"), metav1.CreateOptions{})
		require.NoError(t, err)
		require.Equal(t, "Complete", phase(finished(t, c, again)), "node: wait evicts no pod")
	})

	t.Run("cordoned by somebody else", func(t *testing.T) {
		node := newNode(t, c, "")
		out, err := ours.Kubectl(t.Context(), nil, "cordon", node)
		require.NoError(t, err, out)
		require.Equal(t, "Complete", phase(finished(t, c, newOperation(t, c, node))))
		require.True(t, nodeOf(t, c, node).Spec.Unschedulable)
	})

	t.Run("cordoned by the next operation when this one is deleted", func(t *testing.T) {
		node := newNode(t, c, "")
		newPod(t, c, node, node+"-slow", 30, nil)
		name := newOperation(t, c, node)
		awaits(t, c, name, "PodsTerminating")
		out, err := ours.Kubectl(t.Context(), nil, "annotate", "--overwrite", "node", node, "hostformat.unbounded-cloud.io/cordoned-by=next/1")
		require.NoError(t, err, out)
		out, err = ours.Kubectl(t.Context(), nil, "delete", "machineoperation", name, "--timeout=2m")
		require.NoError(t, err, out)
		require.True(t, nodeOf(t, c, node).Spec.Unschedulable)
	})

	t.Run("a Node that does not come back", func(t *testing.T) {
		node := newNode(t, c, "")
		_, err := c.of("machines").Patch(t.Context(), node, types.MergePatchType, []byte(`{"spec":{"host":{"image":"never-returns"}}}`), metav1.PatchOptions{})
		require.NoError(t, err)
		name := newReplace(t, c, "parameters: {nodeTimeout: 3s}, machineRef: "+node)
		op := finished(t, c, name)
		require.Equal(t, "NodeTimeout", stage(op))
		require.True(t, nodeOf(t, c, node).Spec.Unschedulable)
		// Somebody orders the same again.
		require.NoError(t, c.of("machineoperations").Delete(t.Context(), name, metav1.DeleteOptions{}))
		_, err = c.of("machineoperations").Create(t.Context(), object(t, "machineoperations", name, "spec: {operationKind: HostReplace, machineRef: "+node+"}"), metav1.CreateOptions{})
		require.NoError(t, err)
		require.Equal(t, "NameUsed", stage(finished(t, c, name)))
		// The next operation brings it back, and removes the cordon of the first.
		_, err = c.of("machines").Patch(t.Context(), node, types.MergePatchType, []byte(`{"spec":{"host":{"image":"img-m"}}}`), metav1.PatchOptions{})
		require.NoError(t, err)
		require.Equal(t, "Complete", phase(finished(t, c, newOperation(t, c, node))))
		require.False(t, nodeOf(t, c, node).Spec.Unschedulable)
	})

	for name, test := range map[string]struct{ label, fields, stage string }{
		"control plane":          {"node-role.kubernetes.io/control-plane", "", "ControlPlaneNode"},
		"control plane, allowed": {"node-role.kubernetes.io/control-plane", "parameters: {controlPlane: 'true'}, ", "Done"},
	} {
		t.Run(name, func(t *testing.T) {
			require.Equal(t, test.stage, stage(finished(t, c, newReplace(t, c, test.fields+"machineRef: "+newNode(t, c, test.label)))))
		})
	}
	t.Run("no Node", func(t *testing.T) {
		require.Equal(t, "NodeNotFound", stage(finished(t, c, newOperation(t, c, newMachine(t, c)))))
		require.Equal(t, "Done", stage(finished(t, c, newReplace(t, c, "parameters: {node: ignore}, machineRef: "+newMachine(t, c)))))
	})
}

// Fields of others in a status survive, in list elements, too. A snapshot from before the format
// field gains its format, and keeps its image.
func TestRecordsOfOthers(t *testing.T) {
	needsLocal(t)
	ours := ourCRDs.take(t)
	c := newClient(t, ours)
	const path = "/spec/versions/0/schema/openAPIV3Schema/properties/status/properties/targets/items/properties/theirs"
	out, err := ours.Kubectl(t.Context(), nil, "patch", "crd", "machineoperations.unbounded-cloud.io", "--type=json", "-p", `[{"op":"add","path":"`+path+`","value":{"type":"string"}}]`)
	require.NoError(t, err, out)
	t.Cleanup(func() {
		_, _ = ours.Kubectl(context.Background(), nil, "patch", "crd", "machineoperations.unbounded-cloud.io", "--type=json", "-p", `[{"op":"remove","path":"`+path+`"}]`)
	})
	for name, test := range map[string]struct{ target, stage, image string }{
		"a snapshot":                     {"theirs: x, input: {hostImage: ' img-old '}", "Done", "img-old"},
		"a snapshot with a stage":        {"theirs: x, stage: Frozen, input: {hostImage: img-old}", "Done", "img-old"},
		"a snapshot without an image":    {"theirs: x, input: {}", "Done", ""},
		"a snapshot that was acted upon": {"theirs: x, attempts: 1, input: {hostImage: img-old}", "LegacySnapshot", ""},
		"a plan of another controller":   {"theirs: x, input: {hostImage: img-old, provisioningFormat: CloudInit}", "LegacySnapshot", ""},
	} {
		t.Run(name, func(t *testing.T) {
			machine := newMachine(t, c)
			op := object(t, "machineoperations", uniqueName(), "{spec: {operationKind: HostReplace, machineRef: "+machine+"}, status: {startedAt: '2020-01-02T03:04:05Z', targets: [{machineRef: "+machine+", "+test.target+"}]}}")
			require.EventuallyWithT(t, func(collect *assert.CollectT) { // until the CRD has the field
				_ = c.of("machineoperations").Delete(t.Context(), op.GetName(), metav1.DeleteOptions{})
				assert.Equal(collect, "x", targetOf(t, store(t, c, "machineoperations", op))["theirs"])
			}, patience, interval)
			stop := startInProcess(t, ours, newSimulated(t, ours, simulated.Options{}), nil)
			defer stop()
			done := finished(t, c, op.GetName())
			require.Equal(t, test.stage, stage(done), message(done))
			require.Equal(t, "x", targetOf(t, done)["theirs"])
			if test.stage == "Done" {
				require.Equal(t, test.image, calls(t, ours, done, machine).Image)
				require.Equal(t, "CloudInit", inputOf(t, done)["provisioningFormat"])
				require.NotEqual(t, "2020-01-02T03:04:05Z", done.Object["status"].(map[string]any)["startedAt"])
			}
		})
	}
}

// Controllers touch nothing over CRDs that lack a field that they rely on.
func TestOlderCRDs(t *testing.T) {
	needsLocal(t)
	cluster := start(t, local.Options{CRDs: "testdata/foreign-crds"})
	c := newClient(t, cluster)
	name := newOperation(t, c, newMachine(t, c))
	running := startControllers(t, cluster, cluster.Kubeconfig, "hostreplace")
	require.EventuallyWithT(t, func(collect *assert.CollectT) {
		assert.Regexp(collect, `the controllers cannot work.*machineoperations.*spec\.suspend`, running.log.String())
	}, patience, interval)
	require.NotContains(t, get(t, c, "machineoperations", name).Object, "status")
}
