// Command promises fails if something that a release had is gone, and names it. make verify runs
// it in the top folder. With -update, it first writes the list of names again from all releases.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"unbounded-cloud.io/hostformat/test/releases"
)

const (
	module         = "unbounded-cloud.io/hostformat"
	namesFile      = "test/promises/names.txt"
	exceptionsFile = "test/promises/exceptions.txt"
)

func main() {
	update := flag.Bool("update", false, "write "+namesFile+" from all releases")
	flag.Parse()
	if err := run(context.Background(), *update); err != nil {
		fmt.Fprintln(os.Stderr, "promises:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, update bool) error {
	if update {
		if err := writeNames(ctx); err != nil {
			return err
		}
	}
	names, namesErr := missingNames(ctx)
	changes, changesErr := goChanges(ctx)
	exceptions, err := os.ReadFile(exceptionsFile)
	broken := without(append(names, changes...), lines(string(exceptions)))
	if len(broken) > 0 {
		err = errors.Join(err, fmt.Errorf("a release has promised these; CONTRIBUTING.md says how to replace them:\n%s", strings.Join(broken, "\n")))
	}
	return errors.Join(err, namesErr, changesErr)
}

// goChanges returns the incompatible changes of the exported Go API, each after its release.
func goChanges(ctx context.Context) (changes []string, err error) {
	apidiff, err := filepath.Abs("bin/tools/apidiff") // make verify builds it
	if err != nil {
		return nil, err
	}
	for _, release := range releases.All {
		source, err := releases.Source(ctx, ".", release)
		if err != nil {
			return nil, err
		}
		packages, err := output(ctx, source, "go", "list", "-f", `{{if and .GoFiles (ne .Name "main")}}{{.ImportPath}}{{end}}`, "./...")
		if err != nil {
			return nil, err
		}
		// One by one: apidiff -m cannot write its file with the x/tools that the linters need.
		for _, path := range lines(packages) {
			name, exported := strings.TrimPrefix(path, module+"/"), filepath.Join(source, "api.export")
			if strings.HasPrefix(name, "internal/") || strings.HasPrefix(name, "test/") {
				continue
			}
			if _, err := output(ctx, source, apidiff, "-w", exported, path); err != nil {
				return nil, err
			}
			report, err := output(ctx, ".", apidiff, "-incompatible", exported, path)
			if err != nil {
				return nil, err
			}
			for _, line := range lines(report) {
				changes = append(changes, "go "+release+" "+name+"."+strings.TrimPrefix(line, "- "))
			}
		}
	}
	return changes, nil
}

func output(ctx context.Context, dir, program string, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", cmd, err, &stderr)
	}
	return strings.TrimSpace(string(out)), nil
}

func lines(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == '\n' })
}

func without(all, some []string) []string {
	return slices.DeleteFunc(all, func(s string) bool { return slices.Contains(some, s) })
}
