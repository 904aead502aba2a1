package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReport(t *testing.T) {
	for name, test := range map[string]struct {
		body, says string
		code       int
	}{
		"passes":           {``, `^ok   a .*\n\n1 passed, 0 failed, 0 skipped\n$`, 0},
		"is skipped":       {`t.Skip("needs pods")`, "skipped: needs pods\n    TestA\n0 passed, 0 failed, 1 skipped", 0},
		"fails":            {`t.Fail()`, "(?s)detail.*failed: a TestA\n0 passed, 1 failed", 1},
		"crashes":          {`go panic("lost"); select {}`, "(?s)panic: lost.*failed: a TestA\n", 1},
		"does not compile": {`b()`, "(?s)undefined: b.*failed: a\n", 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cmd := exec.CommandContext(t.Context(), "go", "test", "-json", "-vet=off")
			cmd.Dir = t.TempDir()
			source := `package a; import "testing"; func TestA(t *testing.T) { t.Log("detail"); ` + test.body + `}`
			require.NoError(t, os.WriteFile(filepath.Join(cmd.Dir, "a_test.go"), []byte(source), 0o600))
			require.NoError(t, os.WriteFile(filepath.Join(cmd.Dir, "go.mod"), []byte("module a"), 0o600))
			events, _ := cmd.Output()
			var out strings.Builder
			r := newReport(&out)
			for line := range strings.Lines(string(events)) {
				r.add(line)
				if strings.Contains(line, "detail") {
					require.Equal(t, "0 passed, 0 failed; now TestA", r.progress())
				}
			}
			require.Equal(t, test.code, r.summarize())
			require.Regexp(t, test.says, out.String())
		})
	}
}
