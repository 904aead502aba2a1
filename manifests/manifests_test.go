// Package manifests has no code. Its tests render the manifests as kubectl does.
package manifests

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"sigs.k8s.io/kustomize/api/krusty"
	"sigs.k8s.io/kustomize/kyaml/filesys"
	"sigs.k8s.io/yaml"

	"unbounded-cloud.io/hostformat/certs"
	"unbounded-cloud.io/hostformat/internal/admission"
)

func TestWebhookConfigurations(t *testing.T) {
	text, err := os.ReadFile("base/webhook.yaml")
	require.NoError(t, err)
	for document := range strings.SplitSeq(string(text), "\n---\n") {
		var configuration admissionregistrationv1.ValidatingWebhookConfiguration // the mutating one has the same fields
		require.NoError(t, yaml.Unmarshal([]byte(document), &configuration))
		require.NotEmpty(t, configuration.Webhooks)
		for _, webhook := range configuration.Webhooks {
			path := map[string]string{"MutatingWebhookConfiguration": admission.MutatePath, "ValidatingWebhookConfiguration": admission.ValidatePath}[configuration.Kind]
			require.Equal(t, &admissionregistrationv1.ServiceReference{Namespace: certs.Namespace, Name: certs.Service, Path: &path}, webhook.ClientConfig.Service)
			require.Empty(t, webhook.ClientConfig.CABundle, "cert-manager injects it")
			require.Nil(t, webhook.FailurePolicy, "the default denies what the webhook cannot judge")
		}
	}
}

// Deleting a CRD deletes every object of its kind: no overlay that installs or removes
// the webhook contains one.
func TestCRDsStandApart(t *testing.T) {
	files, err := filepath.Glob("*/*.yaml")
	require.NoError(t, err)
	for _, file := range files {
		if strings.HasPrefix(file, "crds/") {
			continue
		}
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		require.NotContains(t, string(text), "CustomResourceDefinition", file)
	}
	files, err = filepath.Glob("crds/unbounded-cloud.io_*.yaml")
	require.NoError(t, err)
	short := map[string][]string{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		var crd apiextensionsv1.CustomResourceDefinition
		require.NoError(t, yaml.UnmarshalStrict(text, &crd))
		short[crd.Spec.Names.Kind] = crd.Spec.Names.ShortNames
		require.Equal(t, apiextensionsv1.ClusterScoped, crd.Spec.Scope)
		require.NotNil(t, crd.Spec.Versions[0].Subresources.Status)
	}
	require.Equal(t, map[string][]string{"Machine": {"mach"}, "MachineConfiguration": {"mc"}, "MachineConfigurationVersion": {"mcv"}, "MachineOperation": {"mop"}}, short)
}

// render returns the objects of an overlay by kind, namespace and name.
func render(t *testing.T, overlay string) (objects map[string]string, err error) {
	t.Helper()
	files := filesys.MakeFsInMemory()
	require.NoError(t, filesys.MakeFsOnDisk().Walk(".", func(path string, info os.FileInfo, err error) error {
		if err != nil || info.IsDir() {
			return err
		}
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		return files.WriteFile("/hostformat/manifests/"+path, text)
	}))
	require.NoError(t, files.WriteFile("/kustomization.yaml", []byte(overlay)))
	rendered, err := krusty.MakeKustomizer(krusty.MakeDefaultOptions()).Run(files, "/")
	if err != nil {
		return nil, err
	}
	objects = map[string]string{}
	for _, object := range rendered.Resources() {
		text, err := object.AsYAML()
		require.NoError(t, err)
		objects[object.GetKind()+" "+object.GetNamespace()+"/"+object.GetName()] = string(text)
	}
	return objects, nil
}

// The component replaces each occurrence of the namespace, and nothing else.
func TestAnotherNamespace(t *testing.T) {
	for name, resources := range map[string]string{
		"webhook-only": "resources: [hostformat/manifests/webhook-only]\ncomponents: [",
		"standalone":   "resources: [hostformat/manifests/standalone, hostformat/manifests/monitoring]\ncomponents: [hostformat/manifests/host-network, hostformat/manifests/metal3, hostformat/manifests/simulated, ",
	} {
		t.Run(name, func(t *testing.T) {
			inPlace, err := render(t, resources+"]")
			require.NoError(t, err)
			want := map[string]string{}
			for name, text := range inPlace {
				want[strings.ReplaceAll(name, certs.Namespace, "platform-hosts")] = strings.ReplaceAll(text, certs.Namespace, "platform-hosts")
			}
			got, err := render(t, resources+`hostformat/manifests/namespace]
configMapGenerator:
  - name: hostformat-namespace
    literals: [name=platform-hosts]
    options: {annotations: {config.kubernetes.io/local-config: "true"}}
`)
			require.NoError(t, err)
			require.Equal(t, want, got)

			_, err = render(t, resources+"]\nnamespace: platform-hosts")
			require.ErrorContains(t, err, "remove-the-field-namespace-and-use-the-component-manifests-namespace")
		})
	}
}

func TestComponentsOfFirstRelease(t *testing.T) {
	const standalone = "resources: [hostformat/manifests/standalone]\n"
	plain, err := render(t, standalone)
	require.NoError(t, err)
	got, err := render(t, standalone+"components: [hostformat/manifests/versions]")
	require.NoError(t, err)
	require.Equal(t, plain, got)

	got, err = render(t, standalone+"components: [hostformat/manifests/every-write]")
	require.NoError(t, err)
	for _, name := range []string{"MutatingWebhookConfiguration /hostformat", "ValidatingWebhookConfiguration /hostformat"} {
		require.Contains(t, got[name], "clientConfig")
		require.NotContains(t, got[name], "matchConditions")
	}
}
