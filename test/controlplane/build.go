package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
)

// etcdVersion is built for each version of Kubernetes.
const etcdVersion = "v3.7.3"

const buildTime = "about 20 minutes on 2 cores, once"

// fromSource compiles a minor version into the cache, and returns its folder.
func fromSource(ctx context.Context, cache string, minor int) (string, error) {
	// The patch release of go.mod shares its compiled packages with hostformat.
	kubernetes, err := version(ctx, "k8s.io/api")
	kubernetes = strings.Replace(kubernetes, "v0.", "v1.", 1)
	if minorOf(kubernetes) != minor {
		kubernetes, err = version(ctx, fmt.Sprintf("k8s.io/kubernetes@v1.%d", minor))
	}
	if err != nil {
		return "", err
	}
	folder := filepath.Join(cache, fmt.Sprintf("kubernetes-%s-etcd-%s-%s", kubernetes, etcdVersion, platform))
	return folder, build(ctx, folder, kubernetes)
}

// build compiles the programs into a folder. The folder appears when all of them are there.
func build(ctx context.Context, folder, kubernetes string) error {
	tmp, err := os.MkdirTemp(filepath.Dir(folder), ".building-*")
	if err != nil {
		return err
	}
	defer os.RemoveAll(tmp)
	programs := filepath.Join(tmp, "programs")
	const etcd = "go.etcd.io/etcd/server/v3"
	etcdModule, err := newModule(ctx, "module etcd\nrequire "+etcd+" "+etcdVersion+"\n", "", etcd)
	if err != nil {
		return err
	}
	defer os.RemoveAll(etcdModule.dir)
	mod, sum, err := kubernetesModule(ctx, kubernetes)
	if err != nil {
		return err
	}
	kubernetesModule, err := newModule(ctx, mod, sum, "k8s.io/kubernetes/cmd/kube-apiserver", "k8s.io/kubernetes/cmd/kubectl")
	if err != nil {
		return err
	}
	defer os.RemoveAll(kubernetesModule.dir)

	p := &progress{total: etcdModule.size + kubernetesModule.size}
	if err := etcdModule.compile(ctx, filepath.Join(programs, "etcd"), "-s -w", p); err != nil {
		return err
	}
	// Without these flags, Kubernetes reports a development version.
	version := strings.Split(strings.TrimPrefix(kubernetes, "v"), ".")
	flags := fmt.Sprintf("-s -w -X %[1]s.gitVersion=%[2]s -X %[1]s.gitMajor=%[3]s -X %[1]s.gitMinor=%[4]s -X %[1]s.gitTreeState=clean",
		"k8s.io/component-base/version", kubernetes, version[0], version[1])
	if err := kubernetesModule.compile(ctx, programs+"/", flags, p); err != nil {
		return err
	}
	p.end()
	return os.Rename(programs, folder)
}

// kubernetesModule returns the go.mod and the go.sum of a module from which Kubernetes can be
// built. They are those of Kubernetes itself, with the published modules in place of the folders of
// its repository. The version that hostformat uses is built with the dependencies of hostformat,
// so that their common packages are compiled once.
func kubernetesModule(ctx context.Context, kubernetes string) (mod, sum string, err error) {
	out, err := run(exec.CommandContext(ctx, "go", "mod", "download", "-json", "k8s.io/kubernetes@"+kubernetes))
	if err != nil {
		return "", "", err
	}
	var source struct{ GoMod, Dir string }
	if err := json.Unmarshal([]byte(out), &source); err != nil {
		return "", "", err
	}
	text, err := os.ReadFile(source.GoMod)
	if err != nil {
		return "", "", err
	}
	sums, err := os.ReadFile(filepath.Join(source.Dir, "go.sum"))
	if err != nil {
		return "", "", err
	}
	libraries := strings.Replace(kubernetes, "v1.", "v0.", 1)
	mod = regexp.MustCompile(`=> \./staging/src/(\S+)`).ReplaceAllString(string(text), "=> $1 "+libraries)
	mod = strings.Replace(mod, "module k8s.io/kubernetes\n", "module kubernetes\nrequire k8s.io/kubernetes "+kubernetes+"\n", 1)
	if ours, err := version(ctx, "k8s.io/api"); err != nil || ours != libraries {
		return mod, string(sums), err
	}
	goMod, err := run(exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.GoMod}}", "unbounded-cloud.io/hostformat"))
	if err != nil {
		return "", "", err
	}
	text, err = os.ReadFile(goMod)
	for _, required := range regexp.MustCompile(`(?m)^\t\S+ v\S+`).FindAllString(string(text), -1) {
		mod += "require " + required + "\n" // the higher one of two versions counts
	}
	return mod, string(sums), err
}

// module is a temporary module whose dependencies have been downloaded.
type module struct {
	dir      string
	packages []string // to compile
	size     int      // the number of packages that these need
}

func newModule(ctx context.Context, mod, sum string, packages ...string) (*module, error) {
	dir, err := os.MkdirTemp("", "controlplane-*")
	if err != nil {
		return nil, err
	}
	for name, text := range map[string]string{"go.mod": mod, "go.sum": sum} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			return nil, err
		}
	}
	m := &module{dir: dir, packages: packages}
	deps, err := run(m.command(ctx, append([]string{"list", "-mod=mod", "-deps"}, packages...)...))
	m.size = strings.Count(deps, "\n") + 1
	return m, err
}

func (m *module) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Dir, cmd.Env = m.dir, append(os.Environ(), "CGO_ENABLED=0", "GOWORK=off")
	return cmd
}

// compile optimizes whatever GOFLAGS says, because make bench uses these programs, too.
func (m *module) compile(ctx context.Context, output, ldflags string, p *progress) error {
	cmd := m.command(ctx, append([]string{"build", "-v", "-gcflags=all=", "-ldflags", ldflags, "-o", output}, m.packages...)...)
	stderr, err := cmd.StderrPipe() // has a line for each package that is compiled
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	var last string // contains the error
	for lines := bufio.NewScanner(stderr); lines.Scan(); {
		last = lines.Text()
		p.step()
	}
	if err := cmd.Wait(); err != nil {
		return fmt.Errorf("go build: %w: %s", err, last)
	}
	return nil
}

// progress shows how many packages are compiled: in one line on a terminal, and otherwise in at
// most ten.
type progress struct{ done, total int }

func (p *progress) step() {
	p.done++
	line := fmt.Sprintf("control plane: %d of at most %d packages compiled", p.done, p.total)
	if onTerminal() {
		fmt.Fprint(os.Stderr, "\r"+line)
	} else if p.done*10/p.total > (p.done-1)*10/p.total {
		fmt.Fprintln(os.Stderr, line)
	}
}

func (p *progress) end() {
	if p.done > 0 && onTerminal() {
		fmt.Fprintln(os.Stderr)
	}
}

func onTerminal() bool {
	info, err := os.Stderr.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}
