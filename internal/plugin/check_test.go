package plugin

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	machine   = "apiVersion: unbounded-cloud.io/v1alpha3\nkind: Machine\nmetadata: {name: worker-1}\n"
	operation = "apiVersion: unbounded-cloud.io/v1alpha3\nkind: MachineOperation\nmetadata: {name: a}\nspec:\n  operationKind: HostReplace\n  machineRef: a\n"
	denied    = machine + "spec: {host: {provisioningFormat: ignition}}\n"
	inJSON    = `{"apiVersion": "unbounded-cloud.io/v1alpha3", "kind": "Machine", "spec": {"configurationRef": {"name": "a", "version": 3}}}`
)

// folder returns a new folder with files.
func folder(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	return dir
}

func TestCheck(t *testing.T) {
	for name, test := range map[string]struct {
		manifest, flags string
		code            int
		says            string
	}{
		"clean":                {machine + "spec: {host: {image: img, provisioningFormat: CloudInit}}", "", 0, "1 object, 0 findings\n"},
		"denied":               {denied, "", 1, `m.yaml Machine/worker-1: spec.host.provisioningFormat: Unsupported value: "ignition"`},
		"trimmed":              {machine + "spec: {host: {image: ' img'}}", "", 1, "spec.host.image: has surrounding whitespace"},
		"typographic quotes":   {machine + "spec: {host: {image: “img”}}", "", 0, "typographic quotes"},
		"in a list":            {"apiVersion: v1\nkind: List\nitems:\n- apiVersion: unbounded-cloud.io/v1alpha3\n  kind: MachineOperation\n  metadata: {generateName: all-}\n  spec: {operationKind: HostReplace, machineSelector: {}}", "", 1, "MachineOperation/all-: spec.machineSelector: Required value"},
		"in a typed list":      {"apiVersion: unbounded-cloud.io/v1alpha3\nkind: MachineList\nitems: [{spec: {host: {image: ' a'}}}]", "", 1, "whitespace"},
		"a series of JSON":     {inJSON + inJSON, "--with-crds", 0, "2 objects, 0 findings"},
		"a series that is cut": {inJSON + "\n" + inJSON[:40], "", 2, "error: "},
		"an unknown kind":      {strings.Replace(machine, "Machine", "Machien", 1), "", 1, `no rules for the kind "Machien"`},
		"another version":      {strings.Replace(machine, "alpha3", "alpha2", 1), "", 1, "apiVersion: must be"},
		"of another group":     {"apiVersion: cluster.x-k8s.io/v1beta1\nkind: Machine\nmetadata: {name: a}", "", 0, "0 objects, 0 findings\n"},
		"one is unreadable":    {"a: [\n---\n" + denied, "", 2, "Unsupported value"},
		"a tab":                {machine + "---\n" + machine + "spec:\n\thost: {}", "", 2, "m.yaml: line 9 has a tab"},
		"empty":                {"", "", 2, "it is empty"},
		"only comments":        {"---\n# nothing\n---\n", "", 2, "no Kubernetes objects"},
		"Kind":                 {strings.Replace(machine, "kind", "Kind", 1), "", 2, "apiVersion and kind"},
		"imgae":                {machine + "spec: {host: {imgae: a}}", "", 1, "spec.host.imgae: unknown field; did you mean spec.host.image?"},
		"Spec":                 {machine + "Spec: {}", "", 1, "Spec: unknown field; did you mean spec?"},
		"lables":               {strings.Replace(machine, "}", ", lables: {}}", 1), "", 1, "did you mean metadata.labels?"},
		"half of a name":       {machine + "spec: {host: {format: Ignition}}", "", 1, "did you mean spec.host.provisioningFormat?"},
		"too far left":         {machine + "spec: {image: a}", "", 1, "did you mean spec.host.image?"},
		"too far right":        {operation + "  rollout: {suspend: true}", "", 1, "did you mean spec.suspend?"},
		"a parameter":          {operation + "  parameters: {nodes: wait}", "", 1, "nodeTimeout"},
		"a field of others":    {machine + "spec: {pxe: {}}", "", 0, "spec.pxe: unknown field"},
		"with our CRDs":        {machine + "spec: {pxe: {}, host: null}", "--with-crds", 1, "1 finding\n"},
		"with other CRDs":      {machine + "spec: {host: {external: {}}}", "--with-crds=../../manifests/crds", 1, "spec.host.external.provider: is required"},
		"without a CRD":        {machine, "--with-crds=../../manifests/base", 2, "has no CRD of the kind Machine"},
		"a required format":    {machine + "spec: {host: {image: a}}", "--require-format", 1, "spec.host.provisioningFormat: Required value"},
		"as JSON":              {denied, "-o json -n default", 1, `"rule": "formatValue"`},
		"as YAML":              {machine, "-o yaml", 0, "[]\n"},
	} {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(folder(t, map[string]string{"m.yaml": test.manifest}), "m.yaml")
			stdout, stderr, code := run(t, "", append([]string{"check", "-f", file}, strings.Fields(test.flags)...)...)
			require.Equal(t, test.code, code, stdout+stderr)
			require.Contains(t, stdout+stderr, test.says)
		})
	}
}

func TestCheckSources(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, denied) }))
	defer server.Close()
	t.Chdir(folder(t, map[string]string{
		"repo/values.yaml": "password: secret", "repo/dashboard.json": `{"panels": ["secret"]}`, "repo/patch.yaml": "- {op: add, value: secret}",
		"repo/Chart.yaml": "apiVersion: v2\nname: secret", "repo/user-data.yaml": "a: {{ secret }}", "repo/empty.yaml": "",
		"repo/kustomization.yaml": "resources: [rack/M.YAML]", "repo/rack/M.YAML": denied,
		"broken/a.yaml": machine + "spec: {{ secret }}", "broken/b.yaml": denied,
		"chart/a.yaml": "a: {{ .Values.secret }}", "chart/c.yaml": denied,
	}))
	for name, test := range map[string]struct {
		flags, stdin string
		code         int
		says         string
	}{
		"a repository":      {"-R -f repo", "", 1, "1 object, 1 finding"},
		"without -R":        {"-f repo", "", 2, "with -R"},
		"a Helm template":   {"-f chart", "", 2, "helm template"},
		"a broken manifest": {"-f broken", "", 2, "error: broken/a.yaml: "},
		"a missing file":    {"-f nowhere -f broken/b.yaml", "", 2, "error: nowhere: no such file"},
		"a pattern":         {"-f */b.yaml", "", 1, "1 finding"},
		"kustomizations":    {"-k repo -k repo", "", 1, "2 findings"},
		"a URL":             {"-f " + server.URL, "", 1, "1 finding"},
		"a pipe":            {"-f -", denied, 1, "1 finding"},
		"an empty pipe":     {"-f -", "", 2, "it is empty"},
	} {
		t.Run(name, func(t *testing.T) {
			stdout, stderr, code := run(t, test.stdin, strings.Fields("check "+test.flags)...)
			require.Equal(t, test.code, code, stdout+stderr)
			require.Contains(t, stderr, test.says)
			require.NotContains(t, stdout+stderr, "secret")
		})
	}
}
