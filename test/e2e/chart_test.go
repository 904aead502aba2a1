package e2e

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"unbounded-cloud.io/hostformat/certs"
	"unbounded-cloud.io/hostformat/test/local"
)

// helm is what a test needs to install the chart as people get it.
type helm struct{ path, chart string }

// building makes the second test that needs a tool wait for the first.
var building sync.Mutex

// tool builds a program of go.tools.mod as the Makefile does, and returns its path.
func tool(t *testing.T, pkg string) string {
	t.Helper()
	building.Lock()
	defer building.Unlock()
	program := filepath.Join(root, "bin", "tools", filepath.Base(pkg))
	mustRun(t, "go", "build", "-modfile=go.tools.mod", "-ldflags=-s -w", "-o", program, pkg)
	return program
}

// newHelm builds Helm, and writes the chart of a release.
func newHelm(t *testing.T) helm {
	t.Helper()
	dir, program := t.TempDir(), tool(t, helmPackage)
	mustRun(t, program, "package", "chart", "--version="+chartVersion[1:], "--app-version="+chartVersion, "--destination="+dir)
	return helm{"PATH=" + strings.Join([]string{filepath.Dir(program), os.Getenv("KUBEBUILDER_ASSETS"), os.Getenv("PATH")}, string(os.PathListSeparator)),
		filepath.Join(dir, "hostformat-"+chartVersion[1:]+".tgz")}
}

const (
	chartVersion = "v1.2.3"
	helmPackage  = "helm.sh/helm/v4/cmd/helm"
)

// mustRun runs a program in the top folder.
func mustRun(t *testing.T, program string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir = root
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, string(out))
}

// The chart installs the same objects as the overlay next to each file of values.
func TestChart(t *testing.T) {
	needsLocal(t)
	needsKubectl(t, "1.31")
	t.Parallel()
	h := newHelm(t)
	run := func(t *testing.T, command string) string {
		t.Helper()
		out, err := shell(t, &local.Cluster{}, root, command, h.path)
		require.NoError(t, err, out)
		return out
	}
	unproven := leaves(t, filepath.Join(root, "chart/values.yaml"))
	choices, err := filepath.Glob("testdata/chart/*")
	require.NoError(t, err)
	for _, dir := range choices {
		t.Run(filepath.Base(dir), func(t *testing.T) {
			namespace := certs.Namespace
			if filepath.Base(dir) == "another-namespace" {
				namespace = "platform-hosts"
			}
			want := objects(t, run(t, "kubectl kustomize --load-restrictor=LoadRestrictionsNone test/e2e/"+dir))
			delete(want, "Namespace  "+namespace) // Helm creates it
			values := " " + h.chart + " --values test/e2e/" + dir + "/values.yaml"
			run(t, "helm lint --strict --quiet"+values)
			got := objects(t, run(t, "helm template hostformat --kube-version 1.30.0 --namespace "+namespace+values))
			require.ElementsMatch(t, slices.Collect(maps.Keys(want)), slices.Collect(maps.Keys(got)))
			for name, object := range want {
				require.Equal(t, object, got[name], name)
			}
		})
		for name := range leaves(t, dir+"/values.yaml") {
			delete(unproven, name)
		}
	}
	require.Empty(t, unproven, "values that no file in testdata/chart sets")
	out, err := shell(t, &local.Cluster{}, root, "helm template hostformat "+h.chart+" --kube-version 1.30.0 --set webhook.replica=3", h.path)
	require.Error(t, err)
	require.Contains(t, out, "additional properties 'replica' not allowed")

	// An upgrade to a chart without objects would remove hostformat.
	out, err = shell(t, &local.Cluster{}, unpack(t, h.chart), "rm -r hostformat/_manifests; helm template ./hostformat --kube-version 1.30.0", h.path)
	require.Error(t, err)
	require.Contains(t, out, "chart/_manifests must be a link to the folder manifests")
}

// leaves returns the names of the values in a file, such as webhook.replicas.
func leaves(t *testing.T, file string) map[string]bool {
	t.Helper()
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	var values map[string]any
	require.NoError(t, yaml.Unmarshal(text, &values))
	names := map[string]bool{}
	for name, value := range values {
		below, _ := value.(map[string]any)
		if len(below) == 0 || name == "nodeSelector" || name == "affinity" {
			names[name] = true
			continue
		}
		for key := range below {
			names[name+"."+key] = true
		}
	}
	return names
}

// objects reads rendered manifests, without what differs between Kustomize and Helm.
func objects(t *testing.T, text string) map[string]map[string]any {
	t.Helper()
	// Both add a hash of the content.
	text = regexp.MustCompile(`name: hostformat-user-data-[a-z0-9]{10}\b`).ReplaceAllString(text, "name: hostformat-user-data")
	text = strings.ReplaceAll(text, "image: hostformat:"+chartVersion, "image: hostformat:latest")
	found := map[string]map[string]any{}
	for document := range strings.SplitSeq(text, "\n---\n") {
		u := &unstructured.Unstructured{}
		raw, err := yaml.YAMLToJSON([]byte(document))
		require.NoError(t, err, document)
		if string(raw) == "null" {
			continue // only comments
		}
		require.NoError(t, u.UnmarshalJSON(raw), document)
		annotations := u.GetAnnotations()
		delete(annotations, "helm.sh/resource-policy")
		if len(annotations) == 0 {
			annotations = nil
		}
		u.SetAnnotations(annotations)
		name := strings.Join([]string{u.GetKind(), u.GetNamespace(), u.GetName()}, " ")
		require.NotContains(t, found, name)
		found[name] = u.Object
	}
	return found
}
