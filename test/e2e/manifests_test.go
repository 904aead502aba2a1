package e2e

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"unbounded-cloud.io/hostformat/internal/controllers"
	"unbounded-cloud.io/hostformat/internal/providers/simulated"
	"unbounded-cloud.io/hostformat/provider"
)

// The API server accepts each install variant, with the CRDs of cert-manager.
func TestManifestsApply(t *testing.T) {
	needsLocal(t)
	foreign := foreignCRDs.take(t)
	require.NoError(t, foreign.InstallCRDs(t.Context(), certManagerCRDs(t)))
	// The configurations of this cluster lead to a process, not to a Service.
	require.NoError(t, foreign.RemoveWebhook(t.Context()))
	t.Cleanup(func() { require.NoError(t, foreign.InstallWebhook(context.Background())) })
	apply := func(what ...string) {
		t.Helper()
		out, err := foreign.Kubectl(t.Context(), nil, append([]string{"apply", "--server-side", "--force-conflicts", "--dry-run=server"}, what...)...)
		require.NoError(t, err, out)
		require.NotContains(t, out, "Warning", "Pod Security among them")
		require.NotContains(t, out, "customresourcedefinition")
	}
	for _, overlay := range []string{"manifests/webhook-only", "manifests/standalone", "example/deploy"} {
		apply("-k", filepath.Join(root, overlay))
	}
}

// certManagerCRDs returns the folder of the CRDs of cert-manager.
func certManagerCRDs(t *testing.T) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "go", "list", "-m", "-f", "{{.Dir}}", "github.com/cert-manager/cert-manager").Output()
	require.NoError(t, err)
	return filepath.Join(strings.TrimSpace(string(out)), "deploy", "crds")
}

// Each overlay that the pages show, beside a checkout, does what they say.
func TestOverlays(t *testing.T) {
	needsKubectl(t, "1.31")
	ours := ourCRDs.take(t)
	const entry = "machines.validate.hostformat.unbounded-cloud.io"
	rendered := func(page, heading string, changes ...string) string {
		t.Helper()
		dir := t.TempDir()
		for file, text := range map[string]string{
			"kustomization.yaml": strings.NewReplacer(changes...).Replace(documented(t, page, heading, "yaml", 0)),
			"ca.crt":             "-----BEGIN CERTIFICATE-----\n",
		} {
			require.NoError(t, os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600))
		}
		require.NoError(t, os.Symlink(root, filepath.Join(dir, "hostformat")))
		out, err := ours.Kubectl(t.Context(), nil, "kustomize", "--load-restrictor=LoadRestrictionsNone", dir)
		require.NoError(t, err, out)
		require.Contains(t, out, entry)
		return out
	}
	image := rendered("docs/install.md", "## Change what you install")
	require.Contains(t, image, "image: registry.example.com/hostformat:v1.2.3\n")
	for folder, deployments := range map[string]int{"manifests/base": 1, "manifests/standalone": 2} {
		given := rendered("docs/install.md", "## Certificates", "manifests/base", folder)
		require.Equal(t, strings.Count(given, "sideEffects: None"), strings.Count(given, "caBundle: LS0tLS1CRUdJTi"), "every webhook trusts it")
		require.NotContains(t, given, "cert-manager")
		require.Equal(t, deployments, strings.Count(given, "kind: Deployment\n"))
	}
}

// electionLease is the Lease with which controllers elect a leader, if Simulated is their only
// provider.
var electionLease = controllers.New(controllers.Config{Providers: map[string]provider.Provider{simulated.Name: nil}}).ManagerOptions().LeaderElectionID

// startPermitted starts controllers that may do what these folders of manifests
// let them do, and nothing else. That is taken back when the test ends, so that no
// other test passes by it.
func startPermitted(t *testing.T, c client, names string, folders ...string) *program {
	t.Helper()
	applyPermissions(t, c, folders...)
	kubeconfig, err := c.cluster.KubeconfigFor(t.TempDir(), "system:serviceaccount:hostformat-system:hostformat-controller")
	require.NoError(t, err)
	t.Cleanup(func() { // who is killed does not give it back, and the next one would wait for it to end
		out, err := c.cluster.Kubectl(context.Background(), nil, "delete", "lease", "-n", "hostformat-system", electionLease, "--ignore-not-found")
		require.NoError(t, err, out)
	})
	return startControllers(t, c.cluster, kubeconfig, names, "--leader-elect", "--leader-election-namespace=hostformat-system")
}

// applyPermissions grants what these folders of manifests grant, within their policies,
// until the test ends.
func applyPermissions(t *testing.T, c client, folders ...string) {
	t.Helper()
	for _, folder := range folders {
		for _, name := range []string{"rbac.yaml", "policy.yaml"} {
			file := filepath.Join(c.cluster.Root, "manifests", folder, name)
			if _, err := os.Stat(file); err != nil && name == "policy.yaml" {
				continue // without one, permissions are all there is
			}
			out, err := c.cluster.Kubectl(t.Context(), nil, "apply", "-f", file)
			require.NoError(t, err, out)
			t.Cleanup(func() {
				out, err := c.cluster.Kubectl(context.Background(), nil, "delete", "--ignore-not-found", "-f", file)
				require.NoError(t, err, out)
			})
		}
	}
}

// The permissions of the controller are enough to create a version, to have it follow the
// template, and to mark it as deployed.
func TestVersionPermissions(t *testing.T) {
	needsLocal(t)
	ours := ourCRDs.take(t)
	c := newClient(t, ours)
	running := startPermitted(t, c, "*", "standalone", "simulated")
	configuration := uniqueName()
	store(t, c, "machineconfigurations", object(t, "machineconfigurations", configuration, "spec: {template: {host: {image: img-a, provisioningFormat: CloudInit}}}"))
	imageOf := func() string {
		version, err := c.of("machineconfigurationversions").Get(t.Context(), configuration+"-v1", metav1.GetOptions{})
		if err != nil {
			return err.Error()
		}
		image, _, _ := unstructured.NestedString(version.Object, "spec", "template", "host", "image")
		return image
	}
	require.EventuallyWithT(t, func(collect *assert.CollectT) { assert.Equal(collect, "img-a", imageOf()) }, patience, interval)
	_, err := c.of("machineconfigurations").Patch(t.Context(), configuration, types.MergePatchType, []byte(`{"spec":{"template":{"host":{"image":"img-b"}}}}`), metav1.PatchOptions{})
	require.NoError(t, err)
	require.EventuallyWithT(t, func(collect *assert.CollectT) { assert.Equal(collect, "img-b", imageOf()) }, patience, interval)

	machine, name := uniqueName(), uniqueName()
	store(t, c, "machines", object(t, "machines", machine, "spec: {configurationRef: {name: "+configuration+"}, host: {external: {provider: Simulated, providerID: a}}}"))
	store(t, c, "machineoperations", object(t, "machineoperations", name, "spec: {operationKind: HostReplace, machineRef: "+machine+"}"))
	require.EventuallyWithT(t, func(collect *assert.CollectT) {
		version, err := c.of("machineconfigurationversions").Get(t.Context(), configuration+"-v1", metav1.GetOptions{})
		if assert.NoError(collect, err) {
			deployed, _, _ := unstructured.NestedBool(version.Object, "status", "deployed")
			assert.True(collect, deployed)
		}
	}, patience, interval)
	require.NotContains(t, running.log.String(), "forbidden")
}

// The permissions of the controller that ships are enough for all it does.
func TestControllerPermissions(t *testing.T) {
	needsLocal(t)
	ours := ourCRDs.take(t)
	c := newClient(t, ours)
	running := startPermitted(t, c, "*", "standalone", "simulated")
	machine := newMachine(t, c)
	name := uniqueName()
	_, err := c.of("machineoperations").Create(t.Context(), object(t, "machineoperations", name, "spec: {operationKind: HostReplace, machineRef: "+machine+", ttlSecondsAfterFinished: 1}"), metav1.CreateOptions{})
	require.NoError(t, err)
	require.EventuallyWithT(t, func(collect *assert.CollectT) {
		_, err := c.of("machineoperations").Get(t.Context(), name, metav1.GetOptions{})
		assert.Error(collect, err, "done, and expired")
		out, err := ours.Kubectl(t.Context(), nil, "get", "events", "-n", "default", "--field-selector=involvedObject.name="+name)
		assert.NoError(collect, err)
		assert.Contains(collect, out, "HostReplaceComplete")
	}, patience, interval)
	// The next operation takes the claim over, and one that fails gives it back.
	done := finished(t, c, newOperation(t, c, machine))
	require.Equal(t, "Complete", phase(done), message(done))
	require.NoError(t, patchSpec(t, c, machine, `{"host":{"provisioningFormat":"Ignition"}}`))
	require.Equal(t, "Failed", phase(finished(t, c, newOperation(t, c, machine))))
	require.NotContains(t, running.log.String(), "forbidden")
}
