package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// sources download a control plane into the cache. They are asked in this order.
var sources = []struct {
	name     string
	download func(ctx context.Context, cache string, versions minors) error
}{
	{"setup-envtest", fromEnvtest},
	{"conda-forge", fromConda},
}

const (
	// envtestIndex lists the downloads of setup-envtest. ENVTEST_INDEX names a mirror instead.
	envtestIndex = "https://raw.githubusercontent.com/kubernetes-sigs/controller-tools/HEAD/envtest-releases.yaml"
	// answerTimeout is how long a source may take to answer at all.
	answerTimeout = 5 * time.Second
	// downloadTimeout ends a download that has begun and hangs.
	downloadTimeout = 10 * time.Minute
)

func fromEnvtest(ctx context.Context, cache string, versions minors) error {
	// setup-envtest has to be compiled first, and waits for minutes behind a firewall.
	index := cmp.Or(os.Getenv("ENVTEST_INDEX"), envtestIndex)
	if err := reach(ctx, index); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, downloadTimeout)
	defer cancel()
	selector := fmt.Sprintf("1.%d.x", versions.newest)
	if versions.oldest < versions.newest {
		selector = fmt.Sprintf("<1.%d.0", versions.newest+1)
	}
	_, err := run(exec.CommandContext(ctx, "go", "tool", "setup-envtest", "use", "--index", index, "--bin-dir", cache, selector))
	return err
}

func reach(ctx context.Context, url string) error {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", request.URL.Redacted(), response.Status)
	}
	return nil
}

// fromConda creates a conda environment. It gets its name in the cache when it is complete.
func fromConda(ctx context.Context, cache string, versions minors) error {
	conda, err := findConda()
	if err != nil {
		return err
	}
	tmp, err := os.MkdirTemp(cache, ".downloading-*")
	if err != nil {
		return err
	}
	defer os.RemoveAll(tmp)
	ctx, cancel := context.WithTimeout(ctx, downloadTimeout)
	defer cancel()
	prefix := filepath.Join(tmp, "environment")
	selector := fmt.Sprintf(">=1.%d,<1.%d", versions.oldest, versions.newest+1)
	cmd := exec.CommandContext(ctx, conda, "create", "--yes", "--prefix", prefix, "--override-channels", "--channel", "conda-forge",
		"kubernetes-server"+selector, "kubernetes-client"+selector, "etcd")
	cmd.Env = os.Environ()
	for _, program := range []string{"CONDA", "MAMBA"} {
		cmd.Env = append(cmd.Env, fmt.Sprintf("%s_REMOTE_CONNECT_TIMEOUT_SECS=%g", program, answerTimeout.Seconds()),
			program+"_REMOTE_MAX_RETRIES=1", program+"_REGISTER_ENVS=false")
	}
	if _, err := run(cmd); err != nil {
		return err
	}
	// A package is recorded as NAME-VERSION-BUILD.json.
	records, _ := filepath.Glob(filepath.Join(prefix, "conda-meta", "kubernetes-server-*.json"))
	if len(records) == 0 {
		return fmt.Errorf("%s has not installed kubernetes-server", conda)
	}
	installed := strings.Split(filepath.Base(records[0]), "-")[2]
	folder := filepath.Join(cache, "conda-forge-"+installed+"-"+platform)
	if !complete(filepath.Join(folder, "bin")) { // for example after a cleaner has removed old files
		if err := os.RemoveAll(folder); err != nil {
			return err
		}
	}
	return os.Rename(prefix, folder)
}

func findConda() (string, error) {
	// After "shell init", these commands can be shell functions, with the program in a variable.
	for _, name := range []string{"micromamba", "mamba", os.Getenv("MAMBA_EXE"), "conda", os.Getenv("CONDA_EXE")} {
		if path, err := exec.LookPath(name); err == nil {
			return path, nil
		}
	}
	return "", errors.New("none of micromamba, mamba and conda is installed")
}
