package e2e

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
)

// extendTemplates lets templates have fields that our types lack, until the test ends.
func extendTemplates(t *testing.T, c client) {
	t.Helper()
	const template = "/spec/versions/0/schema/openAPIV3Schema/properties/spec/properties/template"
	patch := func(resource, op string) {
		const format = `[{"op":%[1]q,"path":"%[2]s/x-kubernetes-preserve-unknown-fields","value":true},{"op":%[1]q,"path":"%[2]s/properties/host/x-kubernetes-preserve-unknown-fields","value":true}]`
		out, err := c.cluster.Kubectl(context.Background(), nil, "patch", "crd", resource+".unbounded-cloud.io", "--type=json", "-p", fmt.Sprintf(format, op, template))
		require.NoError(t, err, out)
	}
	for resource, spec := range map[string]string{"machineconfigurations": "", "machineconfigurationversions": "version: 1, "} {
		patch(resource, "add")
		t.Cleanup(func() { patch(resource, "remove") })
		require.EventuallyWithT(t, func(collect *assert.CollectT) { // the API server needs a moment
			u := object(t, resource, uniqueName(), "spec: {"+spec+"template: {host: {futureKnob: a}, serial: 1}}")
			created, err := c.of(resource).Create(t.Context(), u, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
			require.NoError(collect, err)
			require.Equal(collect, u.Object["spec"], created.Object["spec"])
		}, patience, interval)
	}
}

// One version after the other is created, as deployments make it necessary.
func TestConfigurationController(t *testing.T) {
	needsLocal(t)
	ours := ourCRDs.take(t)
	c := newClient(t, ours)
	extendTemplates(t, c)
	startControllers(t, ours, ours.Kubeconfig, "machineconfiguration")
	name := uniqueName()
	template := func(image string) string {
		return `{"spec":{"template":{"host":{"image":"` + image + `","provisioningFormat":"CloudInit","futureKnob":{"a":[{}]}},"serial":9007199254740993}}}`
	}
	versionIs := func(number int, image string) {
		t.Helper()
		require.EventuallyWithT(t, func(collect *assert.CollectT) {
			version, err := c.of("machineconfigurationversions").Get(t.Context(), fmt.Sprintf("%s-v%d", name, number), metav1.GetOptions{})
			if !assert.NoError(collect, err) {
				return
			}
			assert.Equal(collect, map[string]any{"version": int64(number), "template": map[string]any{"serial": int64(9007199254740993),
				"host": map[string]any{"image": image, "provisioningFormat": "CloudInit", "futureKnob": map[string]any{"a": []any{map[string]any{}}}}}}, version.Object["spec"])
			assert.Equal(collect, map[string]string{v1alpha3.ConfigurationLabel: name, v1alpha3.ConfigurationVersionLabel: fmt.Sprint(number)}, version.GetLabels())
			latest, _, _ := unstructured.NestedInt64(get(collect, c, "machineconfigurations", name).Object, "status", "latestVersion")
			assert.Equal(collect, int64(number), latest)
		}, patience, interval)
	}
	edit := func(image string) {
		t.Helper()
		_, err := c.of("machineconfigurations").Patch(t.Context(), name, types.MergePatchType, []byte(template(image)), metav1.PatchOptions{})
		require.NoError(t, err)
	}
	deploy := func(number int) {
		t.Helper()
		_, err := c.of("machineconfigurationversions").Patch(t.Context(), fmt.Sprintf("%s-v%d", name, number), types.MergePatchType, []byte(`{"status":{"deployed":true}}`), metav1.PatchOptions{}, "status")
		require.NoError(t, err)
	}
	count := func() int {
		list, err := c.of("machineconfigurationversions").List(t.Context(), metav1.ListOptions{LabelSelector: v1alpha3.ConfigurationLabel + "=" + name})
		require.NoError(t, err)
		return len(list.Items)
	}
	_, err := c.of("machineconfigurations").Create(t.Context(), object(t, "machineconfigurations", name, template("img-1")), metav1.CreateOptions{})
	require.NoError(t, err)
	versionIs(1, "img-1")
	edit("img-2")
	versionIs(1, "img-2")
	require.Equal(t, 1, count(), "what is not deployed is updated in place")
	deploy(1)
	edit("img-3")
	versionIs(2, "img-3")
	deploy(2)
	edit("img-4")
	versionIs(3, "img-4")
	// A number that was given out is not given out again.
	require.NoError(t, c.of("machineconfigurationversions").Delete(t.Context(), name+"-v3", metav1.DeleteOptions{}))
	versionIs(4, "img-4")
	require.Equal(t, 3, count())

	t.Run("an image that was stored untrimmed converges", func(t *testing.T) {
		require.NoError(t, ours.RemoveWebhook(t.Context()))
		untrimmed := uniqueName()
		store(t, c, "machineconfigurations", object(t, "machineconfigurations", untrimmed, `spec: {template: {host: {image: " img-t "}}}`))
		require.NoError(t, ours.InstallWebhook(t.Context()))
		require.EventuallyWithT(t, func(collect *assert.CollectT) {
			image, _, _ := unstructured.NestedString(get(collect, c, "machineconfigurationversions", untrimmed+"-v1").Object, "spec", "template", "host", "image")
			assert.Equal(collect, "img-t", image)
		}, patience, interval)
		// Another configuration is served after it: by then this one is at rest.
		was := get(t, c, "machineconfigurationversions", untrimmed+"-v1")
		edit("img-5")
		versionIs(4, "img-5")
		require.Equal(t, was, get(t, c, "machineconfigurationversions", untrimmed+"-v1"))
	})
}

// A version that is deployed while the controller is about to change it keeps its template.
func TestVersionIsDeployedMeanwhile(t *testing.T) {
	needsLocal(t)
	ours := ourCRDs.take(t)
	c := newClient(t, ours)
	name := uniqueName()
	p := newProxy(t, ours)
	p.judge = func(r *http.Request) fault {
		if r.Method == http.MethodPatch && strings.HasSuffix(r.URL.Path, "/"+name+"-v1") {
			writeStatus(t, c, "machineconfigurationversions", object(t, "machineconfigurationversions", name+"-v1", "status: {deployed: true}"))
		}
		return pass
	}
	startControllers(t, ours, p.kubeconfig, "machineconfiguration")
	imageOf := func(t asserting, version string) (image string) {
		image, _, _ = unstructured.NestedString(get(t, c, "machineconfigurationversions", version).Object, "spec", "template", "host", "image")
		return image
	}
	store(t, c, "machineconfigurations", object(t, "machineconfigurations", name, "spec: {template: {host: {image: img-1}}}"))
	require.EventuallyWithT(t, func(collect *assert.CollectT) { assert.Equal(collect, "img-1", imageOf(collect, name+"-v1")) }, patience, interval)
	_, err := c.of("machineconfigurations").Patch(t.Context(), name, types.MergePatchType, []byte(`{"spec":{"template":{"host":{"image":"img-2"}}}}`), metav1.PatchOptions{})
	require.NoError(t, err)
	require.EventuallyWithT(t, func(collect *assert.CollectT) { assert.Equal(collect, "img-2", imageOf(collect, name+"-v2")) }, patience, interval)
	require.Equal(t, "img-1", imageOf(t, name+"-v1"))
}

// The condition of a configuration says why it has no version, until it has one.
func TestNoVersion(t *testing.T) {
	needsLocal(t)
	cluster := ourCRDs.take(t)
	c := newClient(t, cluster)
	startControllers(t, cluster, cluster.Kubeconfig, "machineconfiguration")
	says := func(name, want string) {
		t.Helper()
		require.EventuallyWithT(t, func(collect *assert.CollectT) {
			assert.Contains(collect, blockedBy(get(collect, c, "machineconfigurations", name)), want)
		}, patience, interval)
	}
	current := func(name string, number int) {
		t.Helper()
		require.EventuallyWithT(t, func(collect *assert.CollectT) {
			configuration := get(collect, c, "machineconfigurations", name)
			assert.Empty(collect, blockedBy(configuration))
			latest, _, _ := unstructured.NestedInt64(configuration.Object, "status", "latestVersion")
			assert.Equal(collect, int64(number), latest)
			get(collect, c, "machineconfigurationversions", fmt.Sprintf("%s-v%d", name, number))
		}, patience, interval)
	}
	version := func(name, spec string) {
		t.Helper()
		v := object(t, "machineconfigurationversions", name, spec)
		configuration, _, _ := strings.Cut(name, "-v")
		v.SetLabels(map[string]string{v1alpha3.ConfigurationLabel: configuration})
		store(t, c, "machineconfigurationversions", v)
	}
	const template = "spec: {template: {host: {image: img-t, provisioningFormat: CloudInit}}}"

	t.Run("the name is taken", func(t *testing.T) {
		name := uniqueName()
		version(name+"-v1", "spec: {version: 7}")
		store(t, c, "machineconfigurations", object(t, "machineconfigurations", name, template))
		says(name, `NameTaken: machineconfigurationversions.unbounded-cloud.io "`+name+`-v1" already exists; delete it`)
		require.NoError(t, c.of("machineconfigurationversions").Delete(t.Context(), name+"-v1", metav1.DeleteOptions{}))
		current(name, 1)
	})
	t.Run("the numbers are used up", func(t *testing.T) {
		name := uniqueName()
		store(t, c, "machineconfigurations", object(t, "machineconfigurations", name, template))
		current(name, 1)
		writeStatus(t, c, "machineconfigurations", object(t, "machineconfigurations", name, "status: {latestVersion: 2147483647}"))
		require.NoError(t, c.of("machineconfigurationversions").Delete(t.Context(), name+"-v1", metav1.DeleteOptions{}))
		says(name, "VersionRefused: ")
		says(name, "spec.version")
	})
	t.Run("the template is refused, and uses up no numbers", func(t *testing.T) {
		require.NoError(t, cluster.RemoveWebhook(t.Context()))
		name := uniqueName()
		store(t, c, "machineconfigurations", object(t, "machineconfigurations", name, `spec: {template: {host: {image: "img\u200b"}}}`))
		current(name, 1) // created while there was no webhook
		require.NoError(t, cluster.InstallWebhook(t.Context()))
		writeStatus(t, c, "machineconfigurationversions", object(t, "machineconfigurationversions", name+"-v1", "status: {deployed: true}"))
		_, err := c.of("machineconfigurations").Patch(t.Context(), name, types.MergePatchType, []byte(`{"spec":{"template":{"host":{"provisioningFormat":"CloudInit"}}}}`), metav1.PatchOptions{})
		require.NoError(t, err)
		says(name, "VersionRefused: ")
		says(name, "spec.template.host.image")
		_, err = c.of("machineconfigurations").Patch(t.Context(), name, types.MergePatchType, []byte(`{"spec":{"template":{"host":{"image":"img-t"}}}}`), metav1.PatchOptions{})
		require.NoError(t, err)
		current(name, 2)
	})
	t.Run("the status was lost in a restore", func(t *testing.T) {
		name := uniqueName()
		u := object(t, "machineconfigurations", name, template)
		u.SetLabels(map[string]string{v1alpha3.RestoreLabel: "nightly"})
		store(t, c, "machineconfigurations", u)
		says(name, "StatusLost: the configuration was restored (label velero.io/restore-name) without its status")
		writeStatus(t, c, "machineconfigurations", object(t, "machineconfigurations", name, "status: {latestVersion: 4}"))
		current(name, 5)
	})
	t.Run("the name is as long as a label, or longer", func(t *testing.T) {
		name := fmt.Sprintf("%063s", uniqueName())
		store(t, c, "machineconfigurations", object(t, "machineconfigurations", name, template))
		current(name, 1)
		_, err := c.of("machineconfigurations").Create(t.Context(), object(t, "machineconfigurations", "x"+name, template), metav1.CreateOptions{})
		require.ErrorContains(t, err, "metadata.name may have at most 63 characters")
	})
}

// blockedBy returns what the condition VersionCurrent of a configuration says is in the
// way of a version.
func blockedBy(configuration *unstructured.Unstructured) string {
	conditions, _, _ := unstructured.NestedSlice(configuration.Object, "status", "conditions")
	for _, item := range conditions {
		if condition := item.(map[string]any); condition["type"] == v1alpha3.ConditionVersionCurrent && condition["status"] == "False" {
			return fmt.Sprintf("%s: %s", condition["reason"], condition["message"])
		}
	}
	return ""
}

// With both controllers in one process, a version is deployed before its pair
// is frozen: no edit can come in between.
func TestVersionIsDeployedFirst(t *testing.T) {
	needsLocal(t)
	ours := ourCRDs.take(t)
	c := newClient(t, ours)
	startControllers(t, ours, ours.Kubeconfig, "*")
	name := uniqueName()
	store(t, c, "machineconfigurations", object(t, "machineconfigurations", name, "spec: {template: {host: {image: img-t, provisioningFormat: CloudInit}}}"))
	require.EventuallyWithT(t, func(collect *assert.CollectT) {
		_, err := c.of("machineconfigurationversions").Get(t.Context(), name+"-v1", metav1.GetOptions{})
		assert.NoError(collect, err)
	}, patience, interval)
	store(t, c, "machines", object(t, "machines", name, "spec: {"+host("")+", configurationRef: {name: "+name+"}}"))
	done := finished(t, c, newOperation(t, c, name))
	require.Equal(t, "Complete", phase(done), message(done))
	require.Equal(t, "img-t", inputOf(t, done)["hostImage"])
	require.Equal(t, map[string]any{"deployed": true}, get(t, c, "machineconfigurationversions", name+"-v1").Object["status"])
}
