package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
	logf "sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/yaml"

	"unbounded-cloud.io/hostformat/certs"
	"unbounded-cloud.io/hostformat/test/local"
)

// takeOwnership are the flags with which Helm takes over what kubectl has installed.
const takeOwnership = "--take-ownership --server-side=false"

// The commands of docs/helm.md install, upgrade, roll back and uninstall. CRDs never lose a field, and
// no object of our kinds is deleted. No pods run here.
func TestChartOnAPIServer(t *testing.T) {
	needsLocal(t)
	t.Parallel()
	h, cluster := newHelm(t), controlPlane(t)
	earlier := h.earlier(t)
	c := newClient(t, cluster)
	documentedInstall, _, _ := strings.Cut(documented(t, "docs/helm.md", "## Install", "sh", 0), "\nkubectl ")
	documentedInstall = strings.Replace(documentedInstall, " --wait", "", 1)

	kubectl := func(args ...string) string {
		t.Helper()
		out, err := cluster.Kubectl(t.Context(), nil, args...)
		require.NoError(t, err, out)
		return out
	}
	try := func(chart string, flags ...string) (string, error) {
		command := strings.Replace(documentedInstall, " "+filepath.Base(h.chart)+" ", " "+chart+" ", 1)
		return shell(t, cluster, root, command+" "+strings.Join(flags, " "), h.path)
	}
	install := func(chart string, flags ...string) {
		t.Helper()
		out, err := try(chart, flags...)
		require.NoError(t, err, out)
	}
	uninstall := func() {
		t.Helper()
		out, err := shell(t, cluster, root, documented(t, "docs/helm.md", "## Uninstall", "sh", 0), h.path)
		require.NoError(t, err, out)
		left := kubectl("get", "deployment,service,configmap,role,clusterrole,mutatingwebhookconfiguration,validatingwebhookconfiguration", "-A", "-o", "name")
		require.NotContains(t, strings.ReplaceAll(left, "clusterrole.rbac.authorization.k8s.io/hostformat:", ""), "hostformat")
	}

	// CRDs of another project.
	const generations = "jsonpath={range .items[*]}{.metadata.uid} {.metadata.generation} {end}"
	kubectl("apply", "-f", "testdata/foreign-crds")
	before := kubectl("get", "crd", "-o", generations)
	out, err := try(h.chart)
	require.Error(t, err)
	require.Contains(t, out, "the CRD machineconfigurations.unbounded-cloud.io in your cluster has fields that this chart does not know, and they would be lost: .spec.priority ")
	require.Equal(t, before, kubectl("get", "crd", "-o", generations))
	install(h.chart, "--set crds.install=false")
	uninstall()
	kubectl("delete", "-f", "testdata/foreign-crds")

	// An upgrade, and back.
	fields := func() string {
		t.Helper()
		return kubectl("get", "crd", "machines.unbounded-cloud.io", "-o", "jsonpath={.spec.versions[0].schema.openAPIV3Schema.properties.status.properties}")
	}
	const field = "observedProvisioningFormat"
	install(earlier)
	require.NotContains(t, fields(), field)
	install(h.chart)
	require.Contains(t, fields(), field)
	machine, err := c.of("machines").Create(t.Context(), object(t, "machines", uniqueName(), "spec: {host: {image: img-a}}"), metav1.CreateOptions{})
	require.NoError(t, err)
	out, err = try(earlier)
	require.Error(t, err)
	require.Contains(t, out, "they would be lost: .status.observedProvisioningFormat. ")
	install(earlier, "--set crds.install=false")
	require.Contains(t, fields(), field)
	uninstall()
	require.Equal(t, machine, get(t, c, "machines", machine.GetName()))

	// What kubectl has installed.
	kubectl("apply", "-k", filepath.Join(root, "manifests/webhook-only"))
	out, err = try(h.chart)
	require.Error(t, err)
	require.Contains(t, out, "cannot be imported into the current release")
	install(h.chart, takeOwnership)
	uninstall()
}

// The same on a cluster that runs pods: the webhook works when Helm has finished, and answers every
// request during an upgrade.
func TestChartWithPods(t *testing.T) {
	i := newInstallation(t)
	h := newHelm(t)
	name, tag := i.image(t)
	install := documented(t, "docs/helm.md", "## Install", "sh", 0)
	uninstall := documented(t, "docs/helm.md", "## Uninstall", "sh", 0)
	run := func(commands string) {
		t.Helper()
		out, err := shell(t, i.client.cluster, filepath.Dir(h.chart), commands, h.path)
		require.NoError(t, err, out)
	}
	with := func(flags string) string {
		return strings.Replace(install, "\nkubectl ", " --set image.repository="+name+",image.tag="+tag+" "+flags+"\nkubectl ", 1)
	}
	i.removed(t)
	defer run(uninstall)
	run(with(takeOwnership)) // kubectl has installed the CRDs
	_, err := i.client.of("machineoperations").Create(t.Context(), object(t, "machineoperations", uniqueName(), "spec: {operationKind: HostReplace, machineSelector: {}}"), metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
	require.ErrorContains(t, err, "spec.machineSelector: Required value")
	finish := i.load(t)
	run(with("--set webhook.args={--log-level=debug},controller.enabled=true,controller.providers={Simulated}"))
	finish()
	i.rolledOut(t, controllerDeployment)
}

// The webhook answers in another namespace, and in the network of the nodes.
func TestVariantsWithPods(t *testing.T) {
	i := newInstallation(t)
	name, tag := i.image(t)
	i.removed(t)
	for overlay, namespace := range map[string]string{"another-namespace": "platform-hosts", "host-network": certs.Namespace} {
		t.Run(overlay, func(t *testing.T) {
			dir := t.TempDir()
			relative, err := filepath.Rel(dir, filepath.Join(root, "test/e2e/testdata/chart", overlay))
			require.NoError(t, err)
			require.NoError(t, os.WriteFile(filepath.Join(dir, "kustomization.yaml"), fmt.Appendf(nil, "resources: [%s]\nimages: [{name: hostformat, newName: %s, newTag: %s}]\n", relative, name, tag), 0o600))
			defer i.kubectl(t, "delete", "-k", dir)
			i.kubectl(t, "apply", "-k", dir)
			i.kubectl(t, "wait", "-n", namespace, "deployment", "--all", "--for=condition=Available", "--timeout=4m")
			require.EventuallyWithT(t, func(collect *assert.CollectT) { assert.NoError(collect, i.write(t.Context())) }, patience, interval, "cert-manager injects the CA")
		})
	}
}

func (i installation) image(t *testing.T) (name, tag string) {
	t.Helper()
	deployment, err := i.AppsV1().Deployments(certs.Namespace).Get(t.Context(), webhookDeployment, metav1.GetOptions{})
	require.NoError(t, err)
	image := deployment.Spec.Template.Spec.Containers[0].Image
	colon := strings.LastIndex(image, ":")
	return image[:colon], image[colon+1:]
}

func (i installation) kubectl(t *testing.T, args ...string) {
	t.Helper()
	out, err := i.client.cluster.Kubectl(context.Background(), nil, args...)
	require.NoError(t, err, out)
}

// removed uninstalls hostformat, but not its CRDs, until the test ends.
func (i installation) removed(t *testing.T) {
	t.Helper()
	overlay := i.overlay(t)
	i.kubectl(t, "delete", "-k", overlay)
	t.Cleanup(func() {
		i.kubectl(t, "apply", "-k", overlay)
		i.kubectl(t, "wait", "-n", certs.Namespace, "deployment", "--all", "--for=condition=Available", "--timeout=4m")
		require.EventuallyWithT(t, func(collect *assert.CollectT) { assert.NoError(collect, i.write(context.Background())) }, patience, interval)
	})
}

// controlPlane starts an API server without hostformat, which serves the kinds that each choice of
// values needs.
func controlPlane(t *testing.T) *local.Cluster {
	t.Helper()
	cluster, _ := environment(t)
	return cluster
}

func environment(t *testing.T) (*local.Cluster, *envtest.Environment) {
	t.Helper()
	logf.SetLogger(logr.Discard()) // as in local.Start
	env := &envtest.Environment{
		ControlPlaneStartTimeout: 3 * time.Minute,
		ControlPlaneStopTimeout:  3 * time.Minute,
		CRDDirectoryPaths:        []string{certManagerCRDs(t), "testdata/monitoring-crds.yaml"},
		ErrorIfCRDPathMissing:    true,
	}
	env.ControlPlane.GetAPIServer().Configure().Set("enable-aggregator-routing", "true") // there is no kube-proxy
	t.Cleanup(func() { assert.NoError(t, env.Stop()) })
	_, err := env.Start()
	require.NoError(t, err)
	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	require.NoError(t, os.WriteFile(kubeconfig, env.KubeConfig, 0o600))
	cluster, err := local.Connect(t.Context(), kubeconfig)
	require.NoError(t, err)
	return cluster, env
}

// earlier returns the folder of a chart whose CRD of Machines lacks a field.
func (h helm) earlier(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(unpack(t, h.chart), "hostformat")
	file := filepath.Join(dir, "_manifests/crds/unbounded-cloud.io_machines.yaml")
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	var crd unstructured.Unstructured
	require.NoError(t, yaml.Unmarshal(text, &crd))
	versions, _, err := unstructured.NestedSlice(crd.Object, "spec", "versions")
	require.NoError(t, err)
	unstructured.RemoveNestedField(versions[0].(map[string]any), "schema", "openAPIV3Schema", "properties", "status", "properties", "observedProvisioningFormat")
	require.NoError(t, unstructured.SetNestedSlice(crd.Object, versions, "spec", "versions"))
	text, err = yaml.Marshal(crd.Object)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(file, text, 0o600))
	return dir
}
