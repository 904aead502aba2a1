// Package releases provides the sources and programs of earlier releases, from the Git history.
package releases

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
)

// The releases, as Git names them.
const (
	First  = "e2d04eb"
	Second = "076c7bb"
)

// All are the releases whose programs and stored objects must keep working.
var All = []string{First, Second}

var working sync.Mutex

// Source returns a folder with the files of a release. root is a clone with its history. The
// folder is in the user's cache: with the same path each time, Go compiles it only once.
func Source(ctx context.Context, root, release string) (string, error) {
	working.Lock()
	defer working.Unlock()
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(cache, "hostformat", "releases", release)
	if _, err := os.Stat(dir); err == nil {
		return dir, nil
	}
	const extract = `mkdir -p "$1.part"; git archive "$0" | tar -x -C "$1.part"; mv "$1.part" "$1"`
	if err := run(ctx, root, "bash", "-eo", "pipefail", "-c", extract, release, dir); err != nil {
		return "", fmt.Errorf("cannot read the release %s; in a shallow clone, run git fetch --unshallow: %w", release, err)
	}
	return dir, nil
}

// Programs builds the programs of a source folder, and returns the folder that has them.
func Programs(ctx context.Context, source string) (string, error) {
	working.Lock()
	defer working.Unlock()
	dir := filepath.Join(source, "bin")
	return dir, run(ctx, source, "go", "build", "-ldflags=-s -w", "-o", dir+"/", "./cmd/...")
}

func run(ctx context.Context, dir, program string, args ...string) error {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", program, err, out)
	}
	return nil
}
