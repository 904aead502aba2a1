package e2e

import (
	"cmp"
	"crypto/sha256"
	"debug/elf"
	"debug/macho"
	"debug/pe"
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"unbounded-cloud.io/hostformat/test/local"
)

var releaseFolder = flag.String("release", "", "absolute path of the `folder` that make release has written, to test it")

// published is a release in a folder.
type published struct {
	dir, version string
	// platforms are those of the plugin, such as linux_amd64. The other programs are only for Linux.
	platforms, linux []string
}

// Each file of a release is used as people use it, without the checkout. PLATFORMS is that of
// make release.
func TestRelease(t *testing.T) {
	needsLocal(t)
	if *releaseFolder == "" {
		t.Skip("needs -release")
	}
	images, err := filepath.Glob(filepath.Join(*releaseFolder, "hostformat-image_*.tar"))
	require.NoError(t, err)
	require.Len(t, images, 1)
	r := published{dir: *releaseFolder, version: strings.TrimSuffix(strings.TrimPrefix(filepath.Base(images[0]), "hostformat-image_"), ".tar")}
	wanted := cmp.Or(os.Getenv("PLATFORMS"), "darwin/amd64 darwin/arm64 linux/amd64 linux/arm64 windows/amd64 windows/arm64")
	r.platforms = strings.Fields(strings.NewReplacer("/", "_", ",", " ").Replace(wanted))
	r.linux = slices.DeleteFunc(slices.Clone(r.platforms), func(p string) bool { return !strings.HasPrefix(p, "linux_") })
	t.Run("checksums", r.testChecksums)
	t.Run("programs", r.testPrograms)
	t.Run("image", r.testImage)
	t.Run("plugin", r.testPlugin)
	t.Run("install files", r.testInstallFiles)
	t.Run("chart", r.testChart)
}

// use runs commands in a new folder, with only these folders before those of the system in
// PATH.
func (r published) use(t *testing.T, commands string, path ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "bash", "-euo", "pipefail", "-c", commands)
	cmd.Dir = t.TempDir()
	cmd.Env = []string{"HOME=" + cmd.Dir, "RELEASE=" + r.dir, "KREW_NO_UPGRADE_CHECK=1", "PATH=" + strings.Join(append(path, "/usr/bin", "/bin"), ":")}
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s\n%s", commands, out)
	return string(out)
}

// unpack returns a new folder with the content of an archive.
func unpack(t *testing.T, archive string) string {
	t.Helper()
	dir := t.TempDir()
	out, err := exec.CommandContext(t.Context(), "tar", "-xf", archive, "-C", dir).CombinedOutput()
	require.NoError(t, err, string(out))
	return dir
}

func (r published) testChecksums(t *testing.T) {
	listed := r.use(t, "cd $RELEASE && sha256sum --check --strict SHA256SUMS")
	entries, err := os.ReadDir(r.dir)
	require.NoError(t, err)
	require.Len(t, entries, strings.Count(listed, ": OK\n")+1, "all files but SHA256SUMS are listed:\n%s", listed)
}

// The programs are for the platforms that the names of their archives say, and each comes
// with its licences and its bill of materials.
func (r published) testPrograms(t *testing.T) {
	for program, platforms := range map[string][]string{
		"hostformat-agent":   r.linux,
		"kubectl-hostformat": r.platforms,
	} {
		for _, platform := range platforms {
			dir := unpack(t, filepath.Join(r.dir, program+"_"+r.version+"_"+platform+".tar.gz"))
			name := program
			if strings.HasPrefix(platform, "windows") {
				name += ".exe"
			}
			r.requireProgram(t, dir, name, platform)
		}
	}
}

// requireProgram requires that a folder has a static program for a platform, with a bill of
// materials and licences of exactly the modules that it was built from.
func (r published) requireProgram(t *testing.T, dir, name, platform string) {
	t.Helper()
	program := filepath.Join(dir, name)
	require.Equal(t, platform, platformOf(t, program))
	version, err := exec.CommandContext(t.Context(), "go", "version", "-m", program).Output()
	require.NoError(t, err)
	var built, listed []string
	for _, module := range regexp.MustCompile(`(?m)^\tdep\t(\S+)\t(\S+)`).FindAllStringSubmatch(string(version), -1) {
		built = append(built, module[1]+" "+module[2])
	}
	require.NotEmpty(t, built)
	text, err := os.ReadFile(filepath.Join(dir, "sbom.cdx.json"))
	require.NoError(t, err)
	var materials struct {
		Metadata struct {
			Component struct{ Name, Version string }
		}
		Components []struct{ Name, Version string }
	}
	require.NoError(t, json.Unmarshal(text, &materials))
	require.Equal(t, "unbounded-cloud.io/hostformat "+r.version, materials.Metadata.Component.Name+" "+materials.Metadata.Component.Version)
	for _, component := range materials.Components {
		listed = append(listed, component.Name+" "+component.Version)
	}
	goVersion := regexp.MustCompile(`: go(\S+)\n`).FindStringSubmatch(string(version))[1]
	require.ElementsMatch(t, append(built, "std go"+goVersion), listed)
	licences, err := os.ReadFile(filepath.Join(dir, "LICENSES.txt"))
	require.NoError(t, err)
	// With the time of the build, each build of a commit would have other checksums.
	times := strings.Fields(r.use(t, "stat --format=%Y "+program+" "+dir+"/LICENSES.txt"))
	require.Equal(t, times[0], times[1])
	for _, module := range append(built, "unbounded-cloud.io/hostformat", "std") {
		path, _, _ := strings.Cut(module, " ")
		require.Contains(t, string(licences), "==> ./"+path+"/")
	}
}

// platformOf reads for which platform a program is. On Linux, it must be static.
func platformOf(t *testing.T, program string) string {
	t.Helper()
	if file, err := elf.Open(program); err == nil {
		defer file.Close()
		require.False(t, slices.ContainsFunc(file.Progs, func(p *elf.Prog) bool { return p.Type == elf.PT_INTERP || p.Type == elf.PT_DYNAMIC }), "%s is static", program)
		return "linux_" + map[elf.Machine]string{elf.EM_X86_64: "amd64", elf.EM_AARCH64: "arm64"}[file.Machine]
	}
	if file, err := macho.Open(program); err == nil {
		defer file.Close()
		return "darwin_" + map[macho.Cpu]string{macho.CpuAmd64: "amd64", macho.CpuArm64: "arm64"}[file.Cpu]
	}
	file, err := pe.Open(program)
	require.NoError(t, err)
	defer file.Close()
	return "windows_" + map[uint16]string{pe.IMAGE_FILE_MACHINE_AMD64: "amd64", pe.IMAGE_FILE_MACHINE_ARM64: "arm64"}[file.Machine]
}

// The archive of the image is complete, and can be copied to a registry, from which the install
// files then pull it by its digest.
func (r published) testImage(t *testing.T) {
	dir := unpack(t, filepath.Join(r.dir, "hostformat-image_"+r.version+".tar"))
	type descriptor struct {
		Digest      string
		Annotations map[string]string
		Platform    struct{ OS, Architecture string }
	}
	type manifest struct {
		Manifests, Layers []descriptor
		Config            descriptor
	}
	blobs := 0
	blob := func(digest string) string { return filepath.Join(dir, "blobs", strings.Replace(digest, ":", "/", 1)) }
	read := func(digest string, into any) {
		t.Helper()
		content, err := os.ReadFile(blob(digest))
		require.NoError(t, err)
		require.Equal(t, digest, fmt.Sprintf("sha256:%x", sha256.Sum256(content)))
		blobs++
		if into != nil {
			require.NoError(t, json.Unmarshal(content, into))
		}
	}
	text, err := os.ReadFile(filepath.Join(dir, "index.json"))
	require.NoError(t, err)
	var layout, index manifest
	require.NoError(t, json.Unmarshal(text, &layout))
	require.Len(t, layout.Manifests, 1)
	reference := layout.Manifests[0].Annotations["io.containerd.image.name"]
	require.True(t, strings.HasSuffix(reference, "/hostformat:"+r.version), reference)
	digest := layout.Manifests[0].Digest
	read(digest, &index)
	require.Len(t, index.Manifests, len(r.linux))
	for _, d := range index.Manifests {
		var image manifest
		read(d.Digest, &image)
		var config struct {
			OS, Architecture, Created string
			Config                    struct {
				User       string
				Entrypoint []string
				Labels     map[string]string
			}
		}
		read(image.Config.Digest, &config)
		require.Equal(t, d.Platform, struct{ OS, Architecture string }{config.OS, config.Architecture})
		require.Equal(t, "65532:65532", config.Config.User)
		require.Equal(t, []string{"/webhook"}, config.Config.Entrypoint)
		require.Equal(t, r.version, config.Config.Labels["org.opencontainers.image.version"])
		commit := config.Config.Labels["org.opencontainers.image.revision"]
		require.Len(t, image.Layers, 1)
		read(image.Layers[0].Digest, nil)
		content := unpack(t, blob(image.Layers[0].Digest))
		r.requireProgram(t, content, "webhook", d.Platform.OS+"_"+d.Platform.Architecture)
		if d.Platform.Architecture == runtime.GOARCH {
			require.Equal(t, r.version+" (commit "+commit+")\n", r.use(t, content+"/webhook --version"))
		}
	}
	stored, err := filepath.Glob(filepath.Join(dir, "blobs", "sha256", "*"))
	require.NoError(t, err)
	require.Len(t, stored, blobs, "nothing else is in it")

	regctl := tool(t, "github.com/regclient/regclient/cmd/regctl")
	imported := r.use(t, "regctl image import ocidir://image:test $RELEASE/hostformat-image_"+r.version+".tar && regctl image digest ocidir://image:test", filepath.Dir(regctl))
	require.Equal(t, digest, strings.TrimSpace(imported))
	for file, images := range map[string]int{"webhook-only.yaml": 1, "standalone.yaml": 2} {
		text, err := os.ReadFile(filepath.Join(r.dir, file))
		require.NoError(t, err)
		require.Equal(t, images, strings.Count(string(text), "image: "+strings.TrimPrefix(reference, "docker.io/library/")+"@"+digest+"\n"))
	}
}

// krew accepts the manifest, and installs the plugin for each platform from its archive.
// The plugin then works with the completion of kubectl.
func (r published) testPlugin(t *testing.T) {
	programs := t.TempDir()
	const krew = "sigs.k8s.io/krew/cmd/%s@v0.4.3"
	install := exec.CommandContext(t.Context(), "go", "install", fmt.Sprintf(krew, "krew"), fmt.Sprintf(krew, "validate-krew-manifest"))
	install.Env = append(os.Environ(), "GOBIN="+programs)
	output, err := install.CombinedOutput()
	require.NoError(t, err, string(output))
	require.NoError(t, os.Rename(filepath.Join(programs, "krew"), filepath.Join(programs, "kubectl-krew")))
	path := []string{programs, os.Getenv("KUBEBUILDER_ASSETS")}

	// The archives are not published yet.
	server := httptest.NewServer(http.FileServer(http.Dir(r.dir)))
	t.Cleanup(server.Close)
	text, err := os.ReadFile(filepath.Join(r.dir, "hostformat.krew.yaml"))
	require.NoError(t, err)
	text = regexp.MustCompile(`uri: .*/`).ReplaceAll(text, []byte("uri: "+server.URL+"/"))
	require.NoError(t, os.WriteFile(filepath.Join(programs, "hostformat.yaml"), text, 0o600))
	out := r.use(t, "validate-krew-manifest -manifest "+programs+"/hostformat.yaml", path...)
	require.Contains(t, out, fmt.Sprintf("all %d spec.platforms installed fine", len(r.platforms)))

	var manifest struct{ Spec struct{ Caveats string } }
	require.NoError(t, yaml.Unmarshal(text, &manifest))
	_, completion, found := strings.Cut(manifest.Spec.Caveats, "run:\n")
	require.True(t, found)
	out = r.use(t, `kubectl krew install --manifest `+programs+`/hostformat.yaml
		`+completion+`
		export PATH=$HOME/.krew/bin:$PATH
		kubectl hostformat --help
		kubectl __complete hostformat replace --rei`, path...)
	require.Contains(t, out, "Replace hosts, and see what they are replaced with.")
	require.Contains(t, out, "--reinstall\t")
}

// The install files apply to a new cluster, and the agent reports to it as its unit says.
func (r published) testInstallFiles(t *testing.T) {
	crds := t.TempDir()
	require.NoError(t, os.Symlink(filepath.Join(r.dir, "crds.yaml"), filepath.Join(crds, "crds.yaml")))
	log := &local.Log{}
	cluster, err := local.Start(t.Context(), local.Options{CRDs: crds, Log: log})
	require.NoError(t, err, log.String())
	t.Cleanup(func() { assert.NoError(t, cluster.Stop()) })
	// This cluster runs no pods: the API server must not send requests to the Service.
	require.NoError(t, cluster.RemoveWebhook(t.Context()))
	modules, err := exec.CommandContext(t.Context(), "go", "list", "-m", "-f", "{{.Dir}}", "github.com/cert-manager/cert-manager").Output()
	require.NoError(t, err)
	require.NoError(t, cluster.InstallCRDs(t.Context(), filepath.Join(strings.TrimSpace(string(modules)), "deploy", "crds")))
	install, _, found := strings.Cut(documented(t, "README.md", "## Install it", "sh", 0), "kubectl -n hostformat-system wait")
	require.True(t, found, "what follows needs pods")
	out, err := shell(t, cluster, r.dir, install+"kubectl apply -f standalone.yaml -f agent.yaml")
	require.NoError(t, err, out)

	// With the Kustomize folders of the release, an overlay needs no clone.
	overlay := unpack(t, filepath.Join(r.dir, "hostformat-manifests_"+r.version+".tar.gz"))
	require.NoError(t, os.WriteFile(filepath.Join(overlay, "kustomization.yaml"), []byte(documented(t, "docs/install.md", "## Change what you install", "yaml", 0)), 0o600))
	out, err = shell(t, cluster, overlay, "kubectl apply -k . --dry-run=server -o yaml")
	require.NoError(t, err, out)
	require.Contains(t, out, "image: registry.example.com/hostformat:v1.2.3\n")

	host := unpack(t, filepath.Join(r.dir, "hostformat-agent_"+r.version+"_linux_"+runtime.GOARCH+".tar.gz"))
	require.NoError(t, os.WriteFile(filepath.Join(host, "agent.json"), []byte(`{"MachineName": "worker-1", "ProvisioningFormat": "ignition"}`), 0o600))
	_, err = cluster.KubeconfigFor(host, "hostformat:agent:worker-1", "hostformat:agents")
	require.NoError(t, err)
	for _, unit := range []string{"hostformat-agent.service", "hostformat-agent.timer"} {
		text, err := os.ReadFile(filepath.Join(host, unit))
		require.NoError(t, err)
		text = []byte(strings.NewReplacer("/opt/bin", host, "/etc/hostformat", host).Replace(string(text)))
		require.NoError(t, os.WriteFile(filepath.Join(host, unit), text, 0o600))
	}
	out = r.use(t, "$(sed -n 's/^ExecStart=//p' "+host+"/hostformat-agent.service)")
	require.Contains(t, out, "reported Ignition for Machine worker-1")
	machine, err := newClient(t, cluster).of("machines").Get(t.Context(), "worker-1", metav1.GetOptions{})
	require.NoError(t, err)
	require.Equal(t, map[string]any{"observedProvisioningFormat": "Ignition"}, machine.Object["status"])
	if _, err := exec.LookPath("systemd-analyze"); err == nil {
		require.NotContains(t, r.use(t, "systemd-analyze verify "+host+"/*.service "+host+"/*.timer 2>&1"), "hostformat")
	}
}

// The chart installs the image of the release.
func (r published) testChart(t *testing.T) {
	helm := tool(t, helmPackage)
	out := r.use(t, "helm template $RELEASE/hostformat-"+r.version[1:]+".tgz --kube-version 1.30.0", filepath.Dir(helm))
	install, err := os.ReadFile(filepath.Join(r.dir, "webhook-only.yaml"))
	require.NoError(t, err)
	image := regexp.MustCompile(`image: (\S+)`)
	require.Equal(t, image.FindStringSubmatch(string(install))[1], image.FindStringSubmatch(out)[1])
}
