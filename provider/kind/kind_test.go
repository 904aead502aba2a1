package kind

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"unbounded-cloud.io/hostformat/provider"
	"unbounded-cloud.io/hostformat/provider/providertest"
)

func run(t *testing.T, stdin string, args ...string) string {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.Command("docker", args...)
	cmd.Stdin, cmd.Stderr = strings.NewReader(stdin), &stderr
	out, err := cmd.Output()
	require.NoError(t, err, stderr.String())
	return strings.TrimSpace(string(out))
}

// The contract takes dozens of installations. Therefore, docker is real, but a script stands in
// for the boot. test/kind boots real nodes.
func TestContract(t *testing.T) {
	if os.Getenv("HOSTFORMAT_KIND") == "" {
		t.Skip("needs docker: make e2e-kind")
	}
	const name, image, broken = "hostformat-contract", "hostformat-node:contract", "hostformat-node:stops"
	for tag, script := range map[string]string{
		image:  "while [ -e /test/hold ]; do sleep 0.1; done; echo {} > /result; install -D /result " + resultFile + "; exec sleep 1h",
		broken: "false",
	} {
		run(t, "FROM hostformat-node:cloud-init\nENTRYPOINT "+script, "build", "--tag", tag, "-")
	}
	containers := func() []string { return strings.Fields(run(t, "", "ps", "--all", "--quiet", "--filter=label="+name)) }
	clean := func() {
		for _, id := range containers() {
			run(t, "", "rm", "--force", id)
		}
	}
	clean() // after a run that was interrupted
	dir := t.TempDir()
	t.Cleanup(clean)
	run(t, "", "run", "--detach", "--name", name, "--label", name, "--label", workerLabel, "--network=none", "--volume", dir+":/test:ro,z", image)
	socket := strings.TrimPrefix(run(t, "", "context", "inspect", "--format={{.Endpoints.docker.Host}}"), "unix://")
	hold := func() func() {
		file := filepath.Join(dir, "hold")
		require.NoError(t, os.WriteFile(file, nil, 0o600))
		return func() { require.NoError(t, os.Remove(file)) }
	}

	t.Run("an installation that hangs fails", func(t *testing.T) {
		defer hold()()
		p := New(Options{Socket: socket, BootTimeout: -time.Hour}) // over, also if docker has another clock
		id, err := p.Replace(t.Context(), provider.Replacement{Key: "hangs", ProviderID: name, Fence: 1})
		require.NoError(t, err)
		require.Equal(t, image, run(t, "", "inspect", "--format={{.Config.Image}}", id), "the host keeps its image")
		progress, err := p.Poll(t.Context(), id)
		require.NoError(t, err)
		require.Equal(t, provider.Failed, progress.State)
		require.Contains(t, progress.Message, "cloud-init has not finished within")
	})
	t.Run("a record that was abandoned is taken over", func(t *testing.T) {
		p := New(Options{Socket: socket})
		abandoned, later := provider.Replacement{Key: "a", ProviderID: name, Fence: 2}, provider.Replacement{Key: "b", ProviderID: name, Fence: 3}
		h, err := p.find(t.Context(), name)
		require.NoError(t, err)
		_, err = p.record(t.Context(), h, abandoned)
		require.NoError(t, err)
		require.NoError(t, p.Check(t.Context(), later))
		require.Len(t, containers(), 2, "Check changes nothing")
		id, err := p.Replace(t.Context(), later)
		require.NoError(t, err)
		require.Equal(t, []string{id[:12]}, containers())
	})

	var mu sync.Mutex
	started := map[string]bool{} // docker keeps only its latest events
	providertest.Run(t, providertest.Config{
		Open: func() provider.Provider { return New(Options{Socket: socket, BootTimeout: time.Hour}) },
		Installations: func() int {
			mu.Lock()
			defer mu.Unlock()
			events := run(t, "", "events", "--since=1h", "--until", time.Now().Format(time.RFC3339Nano), "--filter=event=start", "--filter=label="+name, "--format={{.TimeNano}}")
			for event := range strings.FieldsSeq(events) {
				started[event] = true
			}
			return len(started)
		},
		System: func() string { return run(t, "", "ps", "--quiet", "--filter=label="+name) },
		Hold:   hold,
		Disable: func() func() {
			run(t, "", "pause", name)
			return func() { run(t, "", "unpause", name) }
		},
		ProviderID: name, OtherSpellings: []string{"/" + name},
		Image: image, UnknownImage: "hostformat-node:unknown", BrokenImage: broken,
		Timeout: 3 * time.Minute,
	})
	require.Len(t, containers(), 1, "no container is left over")
}

func TestHighestFenceCounts(t *testing.T) {
	named := func(name, fence string) container {
		return container{Names: []string{name}, Labels: map[string]string{fenceLabel: fence}}
	}
	for name, test := range map[string]struct{ newest, other container }{
		"the first record":        {named("/a_1", "1"), named("/a", "")},
		"a delayed call":          {named("/a", "10"), named("/a_9", "9")},
		"a delayed repeated call": {named("/a", "9"), named("/a_9", "9")},
	} {
		want := map[string]host{"a": {test.newest, []container{test.other}}}
		require.Equal(t, want, hostsOf([]container{test.newest, test.other}), name)
		require.Equal(t, want, hostsOf([]container{test.other, test.newest}), name)
	}
}

func TestErrorsAreQuotedOnRequest(t *testing.T) {
	for quote, want := range map[bool]string{
		false: "cloud-init has failed; run: docker exec a cat /var/log/cloud-init-output.log",
		true:  "cloud-init has failed: join TOKEN",
	} {
		progress, err := outcome("a", []byte(`{"v1": {"errors": ["join TOKEN"]}}`), quote)
		require.NoError(t, err)
		require.Equal(t, provider.Progress{State: provider.Failed, Message: want, OldHostDown: true}, progress)
	}
}
