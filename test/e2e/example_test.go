package e2e

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"unbounded-cloud.io/hostformat/test/local"
)

// The example in example/ replaces a host as docs/provider.md shows it, with the user data
// of docs/user-data.md. The agent on the new installation then reports its format, with
// nothing but the files of the user data.
func TestExample(t *testing.T) {
	needsLocal(t)
	cluster, c := emptyCluster(t)
	dir := t.TempDir()
	path := "PATH=" + os.Getenv("KUBEBUILDER_ASSETS") + string(os.PathListSeparator) + os.Getenv("PATH")
	require.NoError(t, os.Symlink(root, filepath.Join(dir, "hostformat")))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "worker-1.kubeconfig"), []byte("apiVersion: v1\nkind: Config\n"), 0o600))
	applyPermissions(t, c, "agent", "standalone")

	// The page about user data, for a Machine that the page about providers creates later.
	store(t, c, "machines", object(t, "machines", "worker-1",
		"spec: {host: {image: ubuntu-24.04-r7, provisioningFormat: CloudInit, external: {provider: Rack, providerID: bay-1}}}"))
	template := ""
	ran := runPage(t, cluster, "user-data.md", dir, path, func(text string) {
		if template == "" {
			template = filepath.Join(dir, "user-data.yaml")
			require.NoError(t, os.WriteFile(template, []byte(text), 0o600))
			return
		}
		require.NoError(t, os.WriteFile(filepath.Join(dir, "kustomization.yaml"), []byte(text), 0o600))
		rendered, err := cluster.Kubectl(t.Context(), nil, "kustomize", "--load-restrictor=LoadRestrictionsNone", dir)
		require.NoError(t, err, rendered)
		require.Contains(t, rendered, `content: {{secret $secret "token" | quote}}`)
	}, nil)
	require.Equal(t, 1, ran)
	c.deleteAll(t)
	agentKubeconfig, err := cluster.KubeconfigFor(t.TempDir(), "hostformat:agent:worker-1", "hostformat:agents")
	require.NoError(t, err)
	planted, err := os.ReadFile(agentKubeconfig)
	require.NoError(t, err)
	out, err := cluster.Kubectl(t.Context(), nil, "-n", "hostformat-user-data", "patch", "secret", "host-worker-1",
		"-p", fmt.Sprintf(`{"stringData":{"kubeconfig":%q}}`, planted))
	require.NoError(t, err, out)
	t.Cleanup(func() {
		out, err := cluster.Kubectl(context.Background(), nil, "-n", "hostformat-user-data", "delete", "secret", "host-worker-1")
		require.NoError(t, err, out)
	})

	// The programs that docs/provider.md starts in terminals of their own.
	started := 0
	health, metrics, inventory := freeAddress(t), freeAddress(t), freeAddress(t)
	kubeconfig, err := cluster.KubeconfigFor(t.TempDir(), "system:serviceaccount:hostformat-system:hostformat-controller")
	require.NoError(t, err)
	var logs []*local.Log
	start := func(command string, args ...string) {
		t.Helper()
		for was, now := range map[string]string{
			"127.0.0.1:8090": inventory, "127.0.0.1:8091": health, "--metrics-bind-address=0": "--metrics-bind-address=" + metrics, ".dev/kubeconfig": kubeconfig,
		} {
			command = strings.ReplaceAll(command, was, now)
		}
		cmd := exec.Command("bash", "-c", strings.Replace(command, "bin/example/", "exec bin/example/", 1)+" "+strings.Join(args, " "))
		cmd.Dir = root
		logs = append(logs, startProcess(t, cmd).log)
		started++
	}
	ran = runPage(t, cluster, "provider.md", root, path, nil, func(block int) {
		if block > 0 {
			return
		}
		commands := documentedCommands(t, "docs/provider.md", "## Replace a host")
		require.Len(t, commands, 4, "make dev, the inventory, a token, and the controller")
		start(strings.Replace(commands[1], " bay-1", " -boot="+dir+" bay-1", 1))
		token, err := exec.CommandContext(t.Context(), "bash", "-c", "cd "+root+" && "+commands[2]).CombinedOutput()
		require.NoError(t, err, string(token))
		start(commands[3], "--user-data-template="+template, "--user-data-secrets=hostformat-user-data")
	})
	require.Equal(t, 2, ran)
	require.Equal(t, 2, started)

	// The host boots: cloud-init writes the files, and the agent runs.
	userData, err := os.ReadFile(filepath.Join(dir, "bay-1"))
	require.NoError(t, err)
	if _, err := exec.LookPath("cloud-init"); err == nil {
		out, err := exec.CommandContext(t.Context(), "cloud-init", "schema", "--config-file", filepath.Join(dir, "bay-1")).CombinedOutput()
		require.NoError(t, err, string(out))
	}
	var boot struct {
		Hostname string
		Files    []struct{ Path, Content string } `json:"write_files"`
	}
	require.NoError(t, yaml.Unmarshal(userData, &boot))
	require.Equal(t, "worker-1", boot.Hostname)
	host := t.TempDir()
	for _, file := range boot.Files {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(host, file.Path)), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(host, file.Path), []byte(file.Content), 0o600))
	}
	unit, err := os.ReadFile(filepath.Join(root, "manifests/agent/hostformat-agent.service"))
	require.NoError(t, err)
	_, command, _ := strings.Cut(string(unit), "ExecStart=")
	command, _, _ = strings.Cut(command, "\n")
	args := strings.Fields(strings.ReplaceAll(command, "/etc/", host+"/etc/"))
	report, err := exec.CommandContext(t.Context(), cluster.Program("agent"), args[1:]...).CombinedOutput()
	require.NoError(t, err, string(report))
	require.NotContains(t, string(report), "warning", "its identity names its Machine")
	reported := get(t, c, "machines", "worker-1")
	observed, _, _ := unstructured.NestedString(reported.Object, "status", "observedProvisioningFormat")
	require.Equal(t, "CloudInit", observed)

	// Nothing that was planted in a Secret can be read anywhere else.
	secrets := []string{"abcdef.0123456789abcdef"}
	for line := range strings.Lines(string(planted)) {
		if name, value, _ := strings.Cut(line, ":"); strings.HasSuffix(name, "-data") {
			secrets = append(secrets, strings.TrimSpace(value)[:40])
		}
	}
	require.Len(t, secrets, 4)
	for _, log := range logs {
		requireNone(t, log.String(), secrets)
	}
	requireNone(t, everythingReadable(t, cluster, metrics), secrets)
}

// requireNone checks that a text contains none of the secrets.
func requireNone(t *testing.T, text string, secrets []string) {
	t.Helper()
	require.NotEmpty(t, text)
	for _, secret := range secrets {
		require.False(t, strings.Contains(text, secret), "%q is readable", secret)
	}
}

// everythingReadable returns what others than the owners of Secrets can read: our objects,
// events, ConfigMaps, Leases, and the metrics of a controller.
func everythingReadable(t *testing.T, cluster *local.Cluster, metrics string) string {
	t.Helper()
	out, err := cluster.Kubectl(t.Context(), nil, "get", "--all-namespaces", "-o", "json",
		"machines.unbounded-cloud.io,machineoperations.unbounded-cloud.io,events,configmaps,leases")
	require.NoError(t, err, out)
	client := http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	defer client.CloseIdleConnections()
	response, err := client.Get("https://" + metrics + "/metrics")
	require.NoError(t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	require.Contains(t, string(text), "hostformat_")
	require.NotContains(t, string(text), "hostformat_certificate_expiration", "a controller has no certificate that could expire")
	return out + string(text)
}

// documentedCommands returns the commands for terminals of their own in a section of a page.
func documentedCommands(t *testing.T, page, heading string) (commands []string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, page))
	require.NoError(t, err)
	_, section, found := strings.Cut(string(text), "\n"+heading+"\n")
	require.True(t, found)
	section, _, _ = strings.Cut(section, "\n## ")
	for line := range strings.Lines(section) {
		if command, ok := strings.CutPrefix(line, "$ "); ok {
			commands = append(commands, strings.TrimSpace(command))
		}
	}
	return commands
}

func freeAddress(t *testing.T) string {
	t.Helper()
	port, err := local.FreePort()
	require.NoError(t, err)
	return fmt.Sprintf("127.0.0.1:%d", port)
}

// A Machine for which the template lacks something fails before any call, and its message
// says what. Nothing that is in a Secret can be read anywhere else.
func TestUserDataIsIncomplete(t *testing.T) {
	needsLocal(t)
	cluster := ourCRDs.take(t)
	c := newClient(t, cluster)
	const planted = "f00dfeedcafe"
	template := filepath.Join(t.TempDir(), "user-data.yaml")
	require.NoError(t, os.WriteFile(template, []byte(
		"#cloud-config\n"+`hostname: {{.Machine.metadata.labels.rack | quote}}`+"\n"+`final_message: {{secret .Machine.metadata.annotations.secret "token"}}`+"\n"), 0o600))
	applyPermissions(t, c, "standalone", "simulated")
	kubeconfig, err := cluster.KubeconfigFor(t.TempDir(), "system:serviceaccount:hostformat-system:hostformat-controller")
	require.NoError(t, err)
	metrics := freeAddress(t)
	running := startControllers(t, cluster, kubeconfig, "*", "--user-data-template", template, "--user-data-secrets=hostformat-user-data", "--metrics-bind-address", metrics)

	tests := map[string]struct {
		owner, value string // of the Secret; no owner: there is none
		labels       string
		reason       string
		words        string
	}{
		"complete":          {"shared", planted, "{rack: '7'}", "", ""},
		"no Secret":         {"", "", "{rack: '7'}", "InvalidUserData", "the Secret does not exist"},
		"no label":          {"-", planted, "{rack: '7'}", "InvalidUserData", "the Secret lacks the label"},
		"of another host":   {"worker-7", planted, "{rack: '7'}", "InvalidUserData", `the Secret is for Machine "worker-7"`},
		"no field":          {"shared", planted, "{}", "InvalidUserData", `.Machine.metadata.labels.rack`},
		"value breaks YAML": {"shared", planted + ": a: b", "{rack: '7'}", "InvalidUserData", "not a cloud-config (line 3 after rendering)"},
		"value is too long": {"shared", strings.Repeat(planted, 2000), "{rack: '7'}", "UserDataTooLarge", "a host gets at most 16384"},
	}
	operations := map[string][2]string{}
	for name, test := range tests {
		machine := uniqueName()
		if test.owner != "" {
			args := []string{"-n", "hostformat-user-data", "create", "secret", "generic", machine, "--from-literal=token=" + test.value}
			out, err := cluster.Kubectl(t.Context(), nil, args...)
			require.NoError(t, err, out)
			t.Cleanup(func() {
				out, err := cluster.Kubectl(context.Background(), nil, "-n", "hostformat-user-data", "delete", "secret", machine)
				require.NoError(t, err, out)
			})
			if test.owner != "-" {
				out, err = cluster.Kubectl(t.Context(), nil, "-n", "hostformat-user-data", "label", "secret", machine, "hostformat.unbounded-cloud.io/user-data="+test.owner)
				require.NoError(t, err, out)
			}
		}
		_, err := c.of("machines").Create(t.Context(), object(t, "machines", machine,
			"metadata: {annotations: {secret: "+machine+"}, labels: "+test.labels+"}\nspec: {"+host("image: img-a, provisioningFormat: CloudInit")+"}"), metav1.CreateOptions{})
		require.NoError(t, err)
		operations[name] = [2]string{machine, newOperation(t, c, machine)}
	}
	for name, test := range tests {
		machine, op := operations[name][0], finished(t, c, operations[name][1])
		made := calls(t, cluster, op, machine)
		if test.reason == "" {
			assert.Equal(t, "Complete", phase(op), message(op))
			assert.Equal(t, 1, made.DestructiveCalls, name)
			continue
		}
		assert.Equal(t, test.reason, stage(op), name)
		assert.Contains(t, message(op), test.words, name)
		assert.Zero(t, made.ReplaceCalls, name)
	}
	requireNone(t, everythingReadable(t, cluster, metrics), []string{planted})
	requireNone(t, running.log.String(), []string{planted})
}
