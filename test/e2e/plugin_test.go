package e2e

import (
	"bytes"
	"context"
	"errors"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/creack/pty"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"unbounded-cloud.io/hostformat/internal/providers/simulated"
	"unbounded-cloud.io/hostformat/test/local"
)

// plugin runs the plugin as kubectl does, which replaces itself with it, in a pipe.
func plugin(t *testing.T, cluster *local.Cluster, stdin string, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), cluster.Program("kubectl-hostformat"), args...)
	cmd.Env = cluster.Command(t.Context()).Env
	var out, errs bytes.Buffer
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(stdin), &out, &errs
	err := cmd.Run()
	if _, ok := errors.AsType[*exec.ExitError](err); !ok {
		require.NoError(t, err)
	}
	return out.String(), errs.String(), cmd.ProcessState.ExitCode()
}

// answers runs a command line of the plugin, checks its exit code, and returns standard output,
// which has to match the patterns.
func answers(t *testing.T, cluster *local.Cluster, code int, line string, patterns ...string) string {
	t.Helper()
	stdout, stderr, got := plugin(t, cluster, "", strings.Fields(line)...)
	require.Equal(t, code, got, "%s: %s%s", line, stdout, stderr)
	for _, pattern := range patterns {
		require.Regexp(t, "(?s)"+pattern, stdout, line)
	}
	return stdout
}

// terminal is a pseudo-terminal on which the plugin runs.
type terminal struct {
	*os.File
	cmd   *exec.Cmd
	ended chan struct{}
	mu    sync.Mutex
	shown strings.Builder
}

func onTerminal(t *testing.T, cluster *local.Cluster, args ...string) *terminal {
	t.Helper()
	return onTerminalOf(t, 160, cluster, args...)
}

func onTerminalOf(t *testing.T, columns uint16, cluster *local.Cluster, args ...string) *terminal {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), cluster.Program("kubectl-hostformat"), args...)
	cmd.Env = cluster.Command(t.Context()).Env
	file, err := pty.StartWithSize(cmd, &pty.Winsize{Rows: 24, Cols: columns})
	require.NoError(t, err)
	s := &terminal{File: file, cmd: cmd, ended: make(chan struct{})}
	go func() {
		defer close(s.ended)
		for piece := make([]byte, 4096); ; {
			n, err := file.Read(piece)
			s.mu.Lock()
			s.shown.Write(piece[:n])
			s.mu.Unlock()
			if err != nil { // the plugin has ended
				return
			}
		}
	}()
	t.Cleanup(func() { _ = file.Close() })
	return s
}

func (s *terminal) text() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.shown.String()
}

func (s *terminal) awaits(t *testing.T, words string) {
	t.Helper()
	require.EventuallyWithT(t, func(collect *assert.CollectT) { assert.Contains(collect, s.text(), words) }, patience, interval)
}

func (s *terminal) types(t *testing.T, keys string) {
	t.Helper()
	_, err := s.WriteString(keys)
	require.NoError(t, err)
}

// ends waits for the end of the plugin, and returns its exit code.
func (s *terminal) ends(t *testing.T) int {
	t.Helper()
	<-s.ended
	if _, ok := errors.AsType[*exec.ExitError](s.cmd.Wait()); !ok {
		return 0
	}
	return s.cmd.ProcessState.ExitCode()
}

// operations returns the names of the operations that the plugin has created for a rack or a
// Machine.
func operations(t *testing.T, c client, subject string) (names []string) {
	t.Helper()
	all, err := c.of("machineoperations").List(t.Context(), metav1.ListOptions{LabelSelector: "!unbounded-cloud.io/parent-operation-uid"})
	require.NoError(t, err)
	created := regexp.MustCompile("^replace-(rack-)?" + subject + "-.{5}$")
	for _, op := range all.Items {
		if created.MatchString(op.GetName()) {
			names = append(names, op.GetName())
		}
	}
	return names
}

// A person replaces a rack, leaves in the middle, holds it, and comes back.
func TestReplaceOnATerminal(t *testing.T) {
	needsLocal(t)
	ours := ourCRDs.take(t)
	c := newClient(t, ours)
	startInProcess(t, ours, newSimulated(t, ours, simulated.Options{}), nil)
	rack := uniqueName()
	nodes := []string{newNode(t, c, ""), newNode(t, c, "")}
	slices.Sort(nodes) // as their turns come
	for _, node := range nodes {
		_, err := c.of("machines").Patch(t.Context(), node, types.MergePatchType, []byte(`{"metadata":{"labels":{"example.com/rack":"`+rack+`"}}}`), metav1.PatchOptions{})
		require.NoError(t, err)
	}
	newPod(t, c, nodes[0], rack+"-free", 0, nil)
	newPod(t, c, nodes[1], rack+"-guarded", 0, nil)
	budgets := clientsetOf(t, c).PolicyV1().PodDisruptionBudgets("default")
	_, err := budgets.Create(t.Context(), &policyv1.PodDisruptionBudget{ObjectMeta: metav1.ObjectMeta{Name: rack}, Spec: policyv1.PodDisruptionBudgetSpec{
		Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": rack + "-guarded"}},
	}}, metav1.CreateOptions{})
	require.NoError(t, err)
	t.Cleanup(func() { _ = budgets.Delete(context.Background(), rack, metav1.DeleteOptions{}) })

	for answer, code := range map[string]int{"\n": 1, "\x03": 2} {
		s := onTerminal(t, ours, "replace", "-l", "example.com/rack="+rack)
		s.awaits(t, "Replace 2 hosts? Everything on their disks is lost. [y/N] ")
		s.types(t, answer)
		require.Equal(t, code, s.ends(t), s.text())
		require.Contains(t, strings.ToLower(s.text()), "no host was replaced")
		require.NotContains(t, s.text(), "--yes")
		require.Empty(t, operations(t, c, rack))
	}

	s := onTerminal(t, ours, "replace", "-l", "example.com/rack="+rack, "--max-concurrent=2")
	s.awaits(t, "[y/N] ")
	require.Regexp(t, nodes[0]+` +\(unknown\) -> img-m +CloudInit +`+nodes[0]+` +1 +Simulated `, s.text())
	require.Regexp(t, nodes[1]+` +\(unknown\) -> img-m +CloudInit +`+nodes[1]+` +1 \(budget default/`+rack+` allows 0 now\)`, s.text())
	s.types(t, "y\n")
	s.awaits(t, nodes[0]+": replaced in ")
	s.awaits(t, nodes[1]+": pod default/"+rack+"-guarded cannot be evicted")
	require.Contains(t, s.text(), "1 of 2 replaced")
	s.types(t, "\x03")
	require.Equal(t, 2, s.ends(t), s.text())
	name := operations(t, c, rack)[0]
	require.Regexp(t, "^replace-rack-"+rack+"-.{5}$", name)
	require.Contains(t, s.text(), "kubectl hostformat status "+name)

	// Another operation cannot take the host meanwhile.
	stdout, _, code := plugin(t, ours, "", "replace", nodes[1], "--yes")
	require.Equal(t, 1, code)
	require.Contains(t, stdout, "is replacing this host")
	require.Empty(t, operations(t, c, nodes[1]))

	_, _, code = plugin(t, ours, "", "suspend", name)
	require.Zero(t, code)
	s = onTerminal(t, ours, "status", name)
	s.awaits(t, "kubectl hostformat resume "+name)
	_, _, code = plugin(t, ours, "", "resume", name)
	require.Zero(t, code)
	require.NoError(t, budgets.Delete(t.Context(), rack, metav1.DeleteOptions{}))
	require.Zero(t, s.ends(t), s.text())
	require.Contains(t, s.text(), "2 of 2 hosts replaced")
}

// A pipeline learns from the exit code whether all hosts were replaced, and from plain lines
// what has happened.
func TestReplaceInAPipe(t *testing.T) {
	needsLocal(t)
	ours := ourCRDs.take(t)
	c := newClient(t, ours)
	startInProcess(t, ours, newSimulated(t, ours, simulated.Options{LostImage: "never-returns"}), nil)
	machine := func(image, format string) string {
		name := newNode(t, c, "")
		_, err := c.of("machines").Patch(t.Context(), name, types.MergePatchType, []byte(`{"spec":{"host":{"image":"`+image+`","provisioningFormat":"`+format+`"}}}`), metav1.PatchOptions{})
		require.NoError(t, err)
		return name
	}
	rack, machines := newFleet(t, c, "img-1", "img-2")
	mixed, refused := newFleet(t, c, "img-1", "img-2")
	_, err := c.of("machines").Patch(t.Context(), refused[1], types.MergePatchType, []byte(`{"spec":{"host":{"provisioningFormat":"Ignition"}}}`), metav1.PatchOptions{})
	require.NoError(t, err)
	hopeless, all := newFleet(t, c, "img-1", "img-2")
	for _, name := range all {
		require.NoError(t, patchSpec(t, c, name, `{"host":{"provisioningFormat":"Ignition"}}`))
	}
	bare := store(t, c, "machines", object(t, "machines", uniqueName(), "spec: {}")).GetName()
	good, lost, ignition := machine("img-m", "CloudInit"), machine("never-returns", "CloudInit"), machine("img-m", "Ignition")
	for _, test := range []struct {
		name, stdin, subject string
		args                 []string
		code                 int
		says                 []string
		left                 int // operations for the subject
	}{
		{"a dry run", "", good, []string{"--dry-run"}, 0, []string{"img-m"}, 0},
		{"a dry run on the server", "", good, []string{"--dry-run=server", "-n", "default", "--yes"}, 0, []string{"-> img-m"}, 0},
		{"a dry run on the client", "", "rack=" + mixed, []string{"--dry-run=client", "--yes"}, 1, []string{"-> img-1", refused[1] + " is refused"}, 0},
		{"a misspelt parameter", "", good, []string{"--parameters=nodes=wait", "--dry-run"}, 1, []string{"nodes", "nodeTimeout"}, 0},
		{"two selectors", "", "rack=" + rack, []string{"-l", "rack in (x," + mixed + ")", "--dry-run"}, 1, []string{"no Machine matches"}, 0},
		{"every host is refused", "", "rack=" + hopeless, []string{"--yes"}, 1, []string{all[0] + " is refused", all[1] + " is refused", "No host was replaced.\n"}, 0},
		{"no provider", "", bare, []string{"--yes", "--timeout=1m"}, 1, []string{"names no provider"}, 0},
		{"nobody answers", "", good, nil, 1, []string{"use --yes"}, 0},
		{"no permission", "", good, []string{"--as=stranger"}, 2, []string{`User "stranger" cannot create resource "machineoperations"`}, 0},
		{"a wrong value", "", good, []string{"--max-concurrent=none"}, 2, []string{"spec.rollout.maxConcurrent"}, 0},
		{"an answer", "yes\n", good, nil, 0, []string{good + ": replaced in "}, 1},
		{"a rack", "", "rack=" + rack, []string{"--yes"}, 0, []string{machines[0] + ": replaced in ", machines[1] + ": replaced in ", "2 of 2 hosts replaced"}, 1},
		{"a rack that is up to date", "", "rack=" + rack, []string{"--yes"}, 0, []string{"2 hosts are up to date"}, 1},
		{"a refused pair", "", ignition, []string{"--yes"}, 1, []string{ignition + " is refused", "generates cloud-init only"}, 0},
		{"a refused pair in a rack", "", "rack=" + mixed, []string{"--yes"}, 1, []string{refused[1] + " is refused", "No host was replaced"}, 0},
		{"the rest of that rack", "", "rack=" + mixed, []string{"--yes", "--on-failure=Continue"}, 1, []string{refused[0] + ": replaced in "}, 1},
		{"a lost host", "", lost, []string{"--yes", "--parameters=nodeTimeout=2s"}, 1, []string{lost + ": failed: the host has not come back within 2s"}, 1},
		{"no such Machine", "", "nowhere", []string{"--yes"}, 1, []string{`Machine "nowhere" does not exist`}, 0},
	} {
		t.Run(test.name, func(t *testing.T) {
			args := []string{"replace", test.subject}
			if strings.HasPrefix(test.subject, "rack=") {
				args = []string{"replace", "-l", test.subject}
			}
			stdout, stderr, code := plugin(t, ours, test.stdin, append(args, test.args...)...)
			require.Equal(t, test.code, code, stdout+stderr)
			for _, words := range test.says {
				require.Contains(t, stdout+stderr, words)
			}
			require.NotContains(t, stdout, "\r")
			require.Len(t, operations(t, c, strings.TrimPrefix(test.subject, "rack=")), test.left)
		})
	}
	out, err := ours.Kubectl(t.Context(), nil, "create", "clusterrolebinding", rack, "--clusterrole=hostformat:replace", "--user=operator")
	require.NoError(t, err, out)
	t.Cleanup(func() { _, _ = ours.Kubectl(context.Background(), nil, "delete", "clusterrolebinding", rack) })
	require.EventuallyWithT(t, func(collect *assert.CollectT) {
		stdout, stderr, _ := plugin(t, ours, "", "replace", good, "--dry-run", "--as=operator")
		assert.Regexp(collect, `FORMAT +NODE +HOST\n`+good+` +img-m -> img-m +CloudInit +`+good+` +Simulated `, stdout, "without the pods, which this user may not list: %s", stderr)
	}, patience, interval)

	stdout, stderr, code := plugin(t, ours, "", "replace", good, "--yes", "--reinstall", "-o", "name")
	require.Zero(t, code, stderr)
	require.Regexp(t, `^machineoperation.unbounded-cloud.io/replace-`+good+`-.{5}\n$`, stdout)
	_, _, code = plugin(t, ours, "", "status", strings.TrimSpace(stdout))
	require.Zero(t, code)
}

func TestExplain(t *testing.T) {
	needsLocal(t)
	ours := ourCRDs.take(t)
	c := newClient(t, ours)
	rack, machines := newFleet(t, c, "img-1", "img-2")
	_, err := c.of("machines").Patch(t.Context(), machines[1], types.MergePatchType, []byte(`{"spec":{"host":{"provisioningFormat":"Ignition"}}}`), metav1.PatchOptions{})
	require.NoError(t, err)
	stdout, _, code := plugin(t, ours, "", "explain", machines[0])
	require.Zero(t, code)
	require.Regexp(t, machines[0]+` +img-1 +CloudInit +image img-1 from machine, format CloudInit from machine`, stdout)
	stdout, _, code = plugin(t, ours, "", "explain", "-l", "rack="+rack)
	require.Equal(t, 1, code, stdout)
	require.Regexp(t, machines[1]+` +img-2 +Ignition +refused: the image boots with Ignition`, stdout)
	require.Equal(t, 3, strings.Count(stdout, "\n"))
	answers(t, ours, 1, "explain --all -n default -o json", `^\[.*"name": "`+machines[0]+`".*"lease": "host-`)

	require.NoError(t, patchSpec(t, c, machines[1], `{"kubernetes":{"nodeRef":{"name":"`+machines[0]+`"}}}`))
	answers(t, ours, 1, "explain machine/"+machines[0], "both name Node")
	answers(t, ours, 1, "audit --chunk-size=50 -o yaml", `name: `+machines[0]+`\s+rule: NodeShared`, `name: `+machines[1]+`\s+rule: NodeShared`)
}

// What was stored while no webhook ran is found later.
func TestAudit(t *testing.T) {
	needsLocal(t)
	ours := ourCRDs.take(t)
	c := newClient(t, ours)
	require.NoError(t, ours.RemoveWebhook(t.Context()))
	t.Cleanup(func() { require.NoError(t, ours.InstallWebhook(context.Background())) })
	name := uniqueName()
	store(t, c, "machines", object(t, "machines", name, "spec: {host: {image: ' img'}}"))
	stdout, stderr, code := plugin(t, ours, "", "audit")
	require.Equal(t, 1, code, stderr)
	require.Contains(t, stdout, "Machine/"+name+": spec.host.image: has surrounding whitespace")

	unknown := store(t, c, "machines", object(t, "machines", uniqueName(), "spec: {}")).GetName()
	require.NotContains(t, answers(t, ours, 1, "audit"), unknown+":")
	answers(t, ours, 1, "audit --require-format", name+": spec.host.provisioningFormat: Required value", unknown+`: [^\n]*requireFormat`)
}
