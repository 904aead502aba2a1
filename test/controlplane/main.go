// Command controlplane finds, downloads or builds the programs of a local control plane (etcd,
// kube-apiserver and kubectl) and prints the folder that contains them, for use as
// KUBEBUILDER_ASSETS. All other output goes to standard error.
//
// It imports only the standard library, so that it starts before any dependency is downloaded.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// oldestMinor is that of the oldest supported version of Kubernetes. The newest one is in go.mod.
const oldestMinor = 30

const platform = runtime.GOOS + "-" + runtime.GOARCH

func main() {
	wanted := flag.String("kubernetes", "", "minor `version` of Kubernetes, for example 1.30; by default any supported one")
	cached := flag.Bool("cached", false, "neither download nor build anything")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	dir, err := provide(ctx, *wanted, *cached)
	if err != nil {
		say("%v", err)
		os.Exit(1)
	}
	fmt.Println(dir)
}

func say(format string, args ...any) {
	fmt.Fprintf(os.Stderr, "control plane: "+format+"\n", args...)
}

// provide returns the folder with the programs. It takes the first of KUBEBUILDER_ASSETS, the cache
// of the user, setup-envtest and conda-forge. It compiles only a version that was asked for.
func provide(ctx context.Context, wanted string, cached bool) (string, error) {
	if dir := os.Getenv("KUBEBUILDER_ASSETS"); dir != "" {
		if wanted != "" {
			return "", errors.New("KUBEBUILDER_ASSETS decides the version of Kubernetes: unset it to choose another one")
		}
		if !complete(dir) {
			return "", fmt.Errorf("KUBEBUILDER_ASSETS=%s lacks etcd, kube-apiserver or kubectl", dir)
		}
		return dir, nil
	}
	versions, err := acceptable(ctx, wanted)
	if err != nil {
		return "", err
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	cache = filepath.Join(cache, "hostformat", "controlplane")
	if dir := fromCache(cache, versions); dir != "" {
		return dir, nil
	}
	if cached {
		return "", fmt.Errorf("there is none in %s yet: run make demo or make test once, or set KUBEBUILDER_ASSETS", cache)
	}
	if err := os.MkdirAll(cache, 0o755); err != nil {
		return "", err
	}
	var failures strings.Builder
	for _, source := range sources {
		say("asking %s for Kubernetes %s", source.name, versions)
		err := source.download(ctx, cache, versions)
		// The cache decides: another process may have filled it meanwhile.
		if dir := fromCache(cache, versions); dir != "" || ctx.Err() != nil {
			return dir, ctx.Err()
		}
		fmt.Fprintf(&failures, "  %s: %v\n", source.name, cmp.Or(err, errors.New("the download lacks etcd, kube-apiserver or kubectl")))
	}
	if wanted == "" {
		return "", fmt.Errorf(`no download has worked:
%sDo one of these:
  - allow access to github.com, or install micromamba and allow access to conda-forge
  - set KUBEBUILDER_ASSETS to a folder with etcd, kube-apiserver and kubectl
  - add KUBERNETES=1.%d to the make command, which compiles it (%s)`, &failures, versions.newest, buildTime)
	}
	say("Kubernetes %s cannot be downloaded:\n%sCompiling it from its Go modules (%s).", versions, &failures, buildTime)
	return fromSource(ctx, cache, versions.newest)
}

// minors is a range of minor versions of Kubernetes.
type minors struct{ oldest, newest int }

func (m minors) String() string {
	if m.oldest == m.newest {
		return fmt.Sprintf("1.%d", m.oldest)
	}
	return fmt.Sprintf("1.%d to 1.%d", m.oldest, m.newest)
}

// acceptable returns the version that was asked for, or all supported ones.
func acceptable(ctx context.Context, wanted string) (minors, error) {
	if wanted == "" {
		ours, err := version(ctx, "k8s.io/api")
		return minors{oldestMinor, minorOf(ours)}, err
	}
	minor := minorOf(wanted)
	if minor < oldestMinor {
		return minors{}, fmt.Errorf("KUBERNETES=%s: must be a minor version, 1.%d or newer", wanted, oldestMinor)
	}
	return minors{minor, minor}, nil
}

// minorOf returns 31 for Kubernetes 1.31 and for its libraries v0.31.4, and 0 for other texts.
func minorOf(version string) (minor int) {
	if match := regexp.MustCompile(`^v?[01]\.(\d+)(\.|$)`).FindStringSubmatch(version); match != nil {
		minor, _ = strconv.Atoi(match[1])
	}
	return minor
}

// fromCache returns the folder of the newest version that is in the cache, or "".
func fromCache(cache string, versions minors) string {
	for minor := versions.newest; minor >= versions.oldest; minor-- {
		for _, pattern := range []string{"k8s/1.%d.*-%s", "conda-forge-1.%d.*-%s/bin", "kubernetes-v1.%d.*-%s"} {
			dirs, _ := filepath.Glob(filepath.Join(cache, fmt.Sprintf(pattern, minor, platform)))
			if i := slices.IndexFunc(dirs, complete); i >= 0 {
				return dirs[i]
			}
		}
	}
	return ""
}

func complete(dir string) bool {
	return !slices.ContainsFunc([]string{"etcd", "kube-apiserver", "kubectl"}, func(program string) bool {
		_, err := os.Stat(filepath.Join(dir, program))
		return err != nil
	})
}

func version(ctx context.Context, module string) (string, error) {
	return run(exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Version}}", module))
}

// run returns the output of a command, and the last line of its other output if it fails.
func run(cmd *exec.Cmd) (string, error) {
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		lines := strings.Split(strings.TrimSpace(stderr.String()), "\n")
		err = fmt.Errorf("%s: %w: %s", filepath.Base(cmd.Path), err, lines[len(lines)-1])
	}
	return strings.TrimSpace(string(out)), err
}
