package main

import (
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// standIn is the go command, with a setup-envtest that has 1.37 and 1.31, and conda, which has 1.34
// and 1.31.
const standIn = `#!/bin/sh
programs() { mkdir -p "$1"; for name in etcd kube-apiserver kubectl; do : > "$1/$name"; done; }
environment() { programs "$1/bin"; mkdir "$1/conda-meta"; : > "$1/conda-meta/kubernetes-server-$2-h1_0.json"; }
case "$*" in
"list "*" k8s.io/api") echo v0.37.2 ;;
"list -mod=mod "*) echo "the compilation begins" >&2; exit 1 ;;
"tool setup-envtest "*" <1.38.0") programs "$7/k8s/1.37.0-` + platform + `" ;;
"tool setup-envtest "*" 1.31.x") programs "$7/k8s/1.31.0-` + platform + `" ;;
"create "*"server>=1.30,<1.38 "* | "create "*"server>=1.34,<1.35 "*) environment "$4" 1.34.3 ;;
"create "*"server>=1.31,<1.32 "*) environment "$4" 1.31.4 ;;
*) echo "no such version" >&2; exit 1 ;;
esac
`

func online(http.ResponseWriter, *http.Request)      {}
func blocked(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }
func silent(_ http.ResponseWriter, r *http.Request)  { <-r.Context().Done() }

// newMachine gives the test an empty home, an index for setup-envtest, and only the named programs.
func newMachine(t *testing.T, index http.HandlerFunc, programs string) {
	t.Helper()
	bin := t.TempDir()
	mkdir, err := exec.LookPath("mkdir")
	require.NoError(t, err)
	require.NoError(t, os.Symlink(mkdir, filepath.Join(bin, "mkdir")))
	for name := range strings.FieldsSeq("go " + programs) {
		require.NoError(t, os.WriteFile(filepath.Join(bin, name), []byte(standIn), 0o700))
	}
	server := httptest.NewServer(index)
	t.Cleanup(server.Close)
	for name, value := range map[string]string{
		"PATH": bin, "HOME": t.TempDir(), "TMPDIR": t.TempDir(), "ENVTEST_INDEX": server.URL,
		"XDG_CACHE_HOME": "", "KUBEBUILDER_ASSETS": "", "MAMBA_EXE": "", "CONDA_EXE": "",
	} {
		t.Setenv(name, value)
	}
}

func TestSources(t *testing.T) {
	for name, test := range map[string]struct {
		index                       http.HandlerFunc
		conda, wanted, folder, says string
	}{
		"Internet access":              {index: online, folder: "k8s/1.37.0"},
		"setup-envtest comes first":    {index: online, conda: "micromamba", wanted: "1.31", folder: "k8s/1.31.0"},
		"setup-envtest lacks it":       {index: online, conda: "micromamba", wanted: "1.34", folder: "conda-forge-1.34.3"},
		"a proxy refuses":              {index: blocked, conda: "mamba", folder: "conda-forge-1.34.3"},
		"a firewall does not answer":   {index: silent, conda: "conda", wanted: "v1.31", folder: "conda-forge-1.31.4"},
		"no source":                    {index: blocked, says: "403 Forbidden\n  conda-forge: none of micromamba, mamba and conda is installed\nDo one of these:"},
		"asked for, and nobody has it": {index: blocked, conda: "micromamba", wanted: "1.37", says: "the compilation begins"},
		"too old":                      {index: online, wanted: "1.3", says: "KUBERNETES=1.3: must be a minor version, 1.30 or newer"},
		"no version":                   {index: online, wanted: "latest", says: "KUBERNETES=latest: must be a minor version"},
	} {
		t.Run(name, func(t *testing.T) {
			newMachine(t, test.index, test.conda)
			dir, err := provide(t.Context(), test.wanted, false)
			if test.says != "" {
				require.ErrorContains(t, err, test.says)
				return
			}
			require.NoError(t, err)
			require.Contains(t, dir, test.folder)
			require.FileExists(t, filepath.Join(dir, "kube-apiserver"))
		})
	}
}

func TestCache(t *testing.T) {
	newMachine(t, blocked, "micromamba")
	get := func(wanted string, cached bool) string {
		t.Helper()
		dir, err := provide(t.Context(), wanted, cached)
		require.NoError(t, err)
		return dir
	}
	_, err := provide(t.Context(), "", true)
	require.ErrorContains(t, err, "run make demo or make test once")
	older := get("1.31", false)
	require.Equal(t, older, get("", false), "any supported version will do")
	newer := get("1.34", false)
	require.Equal(t, newer, get("", true), "the newest one is preferred")
	require.Equal(t, older, get("1.31", true))

	require.NoError(t, os.Remove(filepath.Join(newer, "etcd")))
	require.FileExists(t, filepath.Join(get("1.34", false), "etcd"), "a damaged folder is replaced")

	t.Setenv("KUBEBUILDER_ASSETS", older)
	require.Equal(t, older, get("", false))
	t.Setenv("KUBEBUILDER_ASSETS", t.TempDir())
	_, err = provide(t.Context(), "", false)
	require.ErrorContains(t, err, "lacks etcd")
}
