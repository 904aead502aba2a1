// Package release has no code. Its tests run the script that builds a release.
package release

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A wrong setting is refused before anything is compiled.
func TestSettings(t *testing.T) {
	for setting, says := range map[string]string{
		"VERSION=":                        "must be like v1.2.3",
		"VERSION=v1.2":                    "must be like v1.2.3",
		"IMAGE=ghcr.io/Acme/hostformat":   "must be in lower case",
		"IMAGE=example.com/hostformat:v1": "have no tag",
		"PLATFORMS=linux/amd64,linux":     "linux: must be one of darwin/amd64",
		"PLATFORMS=darwin/arm64":          "must include linux/amd64 or linux/arm64",
	} {
		cmd := exec.CommandContext(t.Context(), "./build.sh")
		cmd.Env = append(os.Environ(), "VERSION=v1.2.3", "IMAGE=example.com:5000/hostformat", "PLATFORMS=", setting)
		out, err := cmd.CombinedOutput()
		require.Error(t, err, setting)
		require.Contains(t, string(out), says)
	}
}

// The name of a repository may have capital letters, and that of an image may not.
func TestImageOfTheWorkflow(t *testing.T) {
	workflow, err := os.ReadFile("../.github/workflows/release.yml")
	require.NoError(t, err)
	steps := regexp.MustCompile(`run: (echo "IMAGE=.*)`).FindAllStringSubmatch(string(workflow), -1)
	require.Len(t, steps, strings.Count(string(workflow), "make release"))
	for _, step := range steps {
		cmd := exec.CommandContext(t.Context(), "bash", "-c", step[1]+`; cat "$GITHUB_ENV"`)
		cmd.Env = append(os.Environ(), "GITHUB_REPOSITORY=Acme/HostFormat", "GITHUB_ENV="+filepath.Join(t.TempDir(), "env"))
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, string(out))
		require.Equal(t, "IMAGE=ghcr.io/acme/hostformat\n", string(out))
	}
}
