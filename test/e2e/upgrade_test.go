package e2e

// These tests run the programs of earlier releases, which they build from the Git history.

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/envtest"

	"unbounded-cloud.io/hostformat/certs"
	"unbounded-cloud.io/hostformat/internal/providers/simulated"
	"unbounded-cloud.io/hostformat/test/local"
	"unbounded-cloud.io/hostformat/test/releases"
)

// An upgrade in the middle of a rollout installs every host once, and loses no record.
func TestUpgrade(t *testing.T) {
	for _, release := range releases.All {
		for tool, install := range map[string]func(site, *testing.T, string){"kubectl": site.apply, "helm": site.helm} {
			t.Run(release+"/"+tool, func(t *testing.T) {
				s, earlier := newSite(t), sourceOf(t, release)
				c := s.client
				install(s, t, earlier)
				s.requireOurCRDs(t)
				s.runWebhook(t, earlier)
				old := s.runController(t, earlier)
				rack, hosts := newRackWithNodes(t, c, 4)
				rollout := newRollout(t, c, rack, "")
				s.installing(t, hosts[:1]...)
				s.finishInstallations(t)
				s.installing(t, hosts[:2]...)
				before, err := c.of("machineoperations").List(t.Context(), metav1.ListOptions{})
				require.NoError(t, err)

				install(s, t, root)
				s.requireOurCRDs(t)
				s.runWebhook(t, root)
				s.runController(t, root)
				if release == releases.First { // both controllers are leaders now
					require.Contains(t, message(endsAs(t, c, rollout, "Failed")), strings.Join(hosts[2:], ", "))
				}
				terminate(t, old)
				s.finishInstallations(t)
				if release == releases.First {
					kubectlIn(t, c, "label", "mach", hosts[0], hosts[1], "rack-")
					rollout = newRollout(t, c, rack, "")
				}
				for _, n := range []int{3, 4} {
					s.installing(t, hosts[:n]...)
					s.finishInstallations(t)
				}
				endsAs(t, c, rollout, "Complete")
				s.installing(t, hosts...)
				for _, was := range before.Items {
					require.Subset(t, finishedTargets(get(t, c, "machineoperations", was.GetName())), finishedTargets(&was))
				}
			})
		}
	}
}

// Whichever release has planned a rollout, the other one continues it host by host.
func TestUpgradeAndBack(t *testing.T) {
	s := newSite(t)
	s.apply(t, root)
	s.runWebhook(t, root)
	sources := []string{sourceOf(t, releases.Second), root}
	var installed []string
	for planner := range sources {
		running := s.runController(t, sources[planner])
		rack, hosts := newRackWithNodes(t, s.client, 3)
		rollout := newRollout(t, s.client, rack, "suspend: true, ")
		require.EventuallyWithT(t, func(collect *assert.CollectT) {
			for _, host := range hosts {
				require.Equal(collect, "Frozen", stage(child(collect, s.client, rollout, host)))
			}
		}, patience, interval)
		for i, host := range hosts {
			terminate(t, running)
			running = s.runController(t, sources[(planner+i+1)%2])
			if i == 0 {
				edit(t, s.client, rollout, `{"spec":{"suspend":false}}`)
			} else {
				// When it has planned another operation, it has seen those that wait.
				awaits(t, s.client, newReplace(t, s.client, "suspend: true, machineRef: "+newNode(t, s.client, "")), "Suspended")
				s.installing(t, installed...)
				s.finishInstallations(t)
			}
			installed = append(installed, host)
			s.installing(t, installed...)
		}
		s.finishInstallations(t)
		require.EqualValues(t, 3, summary(endsAs(t, s.client, rollout, "Complete"), "complete"))
		terminate(t, running)
	}
	s.installing(t, installed...)
}

// During a rolling update, the first controller runs on the new CRDs and next to the new one. It
// does not know spec.suspend, and must not start what is suspended.
func TestUpgradeWithBothControllers(t *testing.T) {
	s, earlier := newSite(t), sourceOf(t, releases.First)
	c := s.client
	s.apply(t, earlier)
	s.runWebhook(t, earlier)
	old := s.runController(t, earlier)
	first := newNode(t, c, "")
	running := newOperation(t, c, first)
	s.installing(t, first)

	s.apply(t, root)
	s.runWebhook(t, root)
	rack, _ := newRackWithNodes(t, c, 2)
	endsAs(t, c, newRollout(t, c, rack, "suspend: true, "), "Failed")
	endsAs(t, c, newReplace(t, c, "suspend: true, machineRef: "+newNode(t, c, "")), "Failed")
	s.runController(t, root)
	s.finishInstallations(t)
	endsAs(t, c, running, "Complete")
	s.installing(t, first)

	// The new controller makes plans before the other replica of the old one takes over.
	terminate(t, old)
	awaits(t, c, newReplace(t, c, "suspend: true, machineRef: "+newNode(t, c, "")), "Suspended")
	awaits(t, c, newRollout(t, c, rack, "suspend: true, "), "Suspended")
	old = s.runController(t, earlier)
	require.Eventually(t, func() bool { return strings.Contains(old.log.String(), "Starting workers") }, patience, interval)
	assert.Never(t, func() bool { return strings.Contains(old.log.String(), "calling the provider") }, 15*time.Second, interval)
	require.Equal(t, map[string]int{first: 1}, installationsIn(t, c), kubectlIn(t, c, "get", "mop", "-o", "wide"))
}

// One value switches requireFormat on in the API server, the webhook and the controller.
func TestUpgradeToRequireFormat(t *testing.T) {
	s := newSite(t)
	s.helm(t, root)
	store(t, s.client, "machines", object(t, "machines", "guessed", "spec: {"+host("image: img-a")+"}"))
	s.sh(t, root, "helm upgrade hostformat chart --namespace hostformat-system --reuse-values --set requireFormat=true", newHelm(t).path)
	declared := newNode(t, s.client, "") // needs no webhook
	s.runWebhook(t, root)
	s.runController(t, root)
	require.ErrorContains(t, patchSpec(t, s.client, "guessed", `{"host":{"image":"img-b"}}`), "must be declared because requireFormat is on")
	require.Equal(t, "FormatNotDeclared", stage(endsAs(t, s.client, newReplace(t, s.client, "parameters: {node: ignore}, machineRef: guessed"), "Failed")))
	newOperation(t, s.client, declared)
	s.installing(t, declared)
}

// The first chart installed into hostformat-system from any namespace. The claims are there.
func TestUpgradeKeepsNamespace(t *testing.T) {
	s, h := newSite(t), newHelm(t)
	for _, source := range []string{sourceOf(t, releases.First), root, root} {
		s.sh(t, source, "helm upgrade --install hostformat chart --namespace default --reuse-values --set controller.enabled=true", h.path)
		require.Equal(t, certs.Namespace+" "+certs.Namespace, kubectlIn(t, s.client, "get", "deployments", "-A", "-o", "jsonpath={.items[*].metadata.namespace}"))
	}
}

// The example of each release compiles with today's module, and replaces a host.
func TestEarlierExamples(t *testing.T) {
	needsLocal(t)
	takesLong(t)
	s := site{client: newClient(t, start(t, local.Options{}))}
	for _, release := range releases.All {
		t.Run(release, func(t *testing.T) {
			dir := t.TempDir()
			require.NoError(t, os.CopyFS(dir, os.DirFS(filepath.Join(sourceOf(t, release), "example"))))
			s.sh(t, dir, "go mod edit -replace=unbounded-cloud.io/hostformat="+root+"; go build -mod=mod -ldflags='-s -w' -o bin/ . ./cmd/inventory; echo secret > token")
			if release != releases.First {
				s.sh(t, dir, "go test -mod=mod -vet=off .")
			}
			address, machine := freeAddress(t), uniqueName()
			inventory := startProcess(t, exec.Command("env", "INVENTORY_TOKEN=secret", dir+"/bin/inventory", "-address", address, machine))
			controller := s.cluster.Controllers(s.cluster.Kubeconfig, "*", "--providers=Rack", "--rack-inventory=http://"+address, "--rack-token-file="+dir+"/token")
			controller.Path = dir + "/bin/rack-controller"
			startProcess(t, controller)
			store(t, s.client, "machines", object(t, "machines", machine, "spec: {host: {image: ubuntu-24.04-r7, external: {provider: Rack, providerID: "+machine+"}}}"))
			endsAs(t, s.client, newOperation(t, s.client, machine), "Complete")
			require.Equal(t, 1, strings.Count(inventory.log.String(), " boots with "))
		})
	}
}

func sourceOf(t *testing.T, release string) string {
	t.Helper()
	source, err := releases.Source(t.Context(), root, release)
	require.NoError(t, err)
	return source
}

// site is a control plane on which hostformat is installed as people do it. The test stands in for
// cert-manager and for the kubelet: it runs the Deployments as processes.
type site struct {
	client
	env *envtest.Environment
	ca  *certs.CA
}

func newSite(t *testing.T) site {
	t.Helper()
	needsLocal(t)
	takesLong(t)
	cluster, env := environment(t)
	ca, err := certs.NewCA()
	require.NoError(t, err)
	return site{newClient(t, cluster), env, ca}
}

func (s site) sh(t *testing.T, dir, commands string, env ...string) string {
	t.Helper()
	out, err := shell(t, s.cluster, dir, commands, env...)
	require.NoError(t, err, out)
	return out
}

// apply installs the manifests of a source folder with kubectl.
func (s site) apply(t *testing.T, source string) {
	t.Helper()
	s.sh(t, t.TempDir(), "cp -R "+source+`/manifests .
		echo '{resources: [manifests/standalone], components: [manifests/simulated]}' > kustomization.yaml
		kubectl apply -k manifests/crds
		kubectl apply -k .`)
}

// helm installs the chart of a source folder.
func (s site) helm(t *testing.T, source string) {
	t.Helper()
	chart := "chart"
	if source == sourceOf(t, releases.Second) { // whose folder was not a whole chart
		chart = t.TempDir() + "/hostformat"
		s.sh(t, source, "go run ./release "+chart)
	}
	s.sh(t, source, "helm upgrade --install hostformat "+chart+" --namespace hostformat-system --create-namespace "+
		"--set 'crds.install=true,controller.enabled=true,controller.providers={Simulated}'", newHelm(t).path)
}

// requireOurCRDs checks that the command of the README recognizes the installed CRDs.
func (s site) requireOurCRDs(t *testing.T) {
	t.Helper()
	readme, err := os.ReadFile(filepath.Join(root, "README.md"))
	require.NoError(t, err)
	assert.Contains(t, s.sh(t, root, string(regexp.MustCompile("kubectl get crd machines[^`\n]*").Find(readme))), "hostformat")
}

// run starts the program of a source folder with the arguments of an installed Deployment, and
// waits until it answers that Deployment's liveness probe.
func (s site) run(t *testing.T, source, deployment string, args ...string) *program {
	t.Helper()
	programs, err := releases.Programs(t.Context(), source)
	require.NoError(t, err)
	installed, err := clientsetOf(t, s.client).AppsV1().Deployments(certs.Namespace).Get(t.Context(), deployment, metav1.GetOptions{})
	require.NoError(t, err)
	container, health := installed.Spec.Template.Spec.Containers[0], freeAddress(t)
	running := startProcess(t, exec.Command(filepath.Join(programs, "webhook"), slices.Concat(container.Args, args,
		[]string{"--health-probe-bind-address=" + health, "--metrics-bind-address=0", "--shutdown-delay=0s", "--log-format=text"})...))
	require.EventuallyWithT(t, func(collect *assert.CollectT) {
		response, err := http.Get("http://" + health + container.LivenessProbe.HTTPGet.Path)
		require.NoError(collect, err)
		defer response.Body.Close()
		require.Equal(collect, http.StatusOK, response.StatusCode)
	}, patience, interval)
	return running
}

// runController has the permissions of the installation. Its hosts take until finishInstallations.
func (s site) runController(t *testing.T, source string) *program {
	t.Helper()
	user, err := s.env.AddUser(envtest.User{Name: "system:serviceaccount:hostformat-system:hostformat-controller"}, nil)
	require.NoError(t, err)
	content, err := user.KubeConfig()
	require.NoError(t, err)
	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	require.NoError(t, os.WriteFile(kubeconfig, content, 0o600))
	return s.run(t, source, controllerDeployment, "--kubeconfig="+kubeconfig, "--leader-election-namespace="+certs.Namespace,
		"--claim-namespace="+certs.Namespace, "--user-data-template=", "--simulated-provider=duration=1h")
}

// runWebhook makes a new process the endpoint of the Service, and injects the CA.
func (s site) runWebhook(t *testing.T, source string) {
	t.Helper()
	dir := t.TempDir()
	require.NoError(t, s.ca.IssueTo(dir, time.Hour, certs.DNSNames()...))
	ip, port, err := net.SplitHostPort(freeAddress(t))
	require.NoError(t, err)
	s.run(t, source, webhookDeployment, "--cert-dir="+dir, "--host="+ip, "--port="+port)

	// Endpoints with a loopback address cannot be created through the API. Which of these two kinds
	// the API server reads depends on its version.
	common := fmt.Sprintf(`"metadata":{"namespace":%q,"name":%q,"labels":{"kubernetes.io/service-name":%[2]q}}`, certs.Namespace, certs.Service)
	ports := fmt.Sprintf(`"ports":[{"name":%q,"port":%s}]`, kubectlIn(t, s.client, "get", "service", "-n", certs.Namespace, certs.Service, "-o", "jsonpath={.spec.ports[0].name}"), port)
	for resource, text := range map[string]string{
		"services/endpoints": `{"apiVersion":"v1","kind":"Endpoints",%s,"subsets":[{%s,"addresses":[{"ip":%q}]}]}`,
		"endpointslices":     `{"apiVersion":"discovery.k8s.io/v1","kind":"EndpointSlice",%s,%s,"addressType":"IPv4","endpoints":[{"addresses":[%q]}]}`,
	} {
		putInEtcd(t, s.env.ControlPlane.Etcd.URL.String(), resource+"/"+certs.Namespace+"/"+certs.Service, fmt.Appendf(nil, text, common, ports, ip))
	}
	for _, kind := range []string{"MutatingWebhookConfiguration", "ValidatingWebhookConfiguration"} {
		var webhooks []any
		for name := range strings.FieldsSeq(kubectlIn(t, s.client, "get", kind, "hostformat", "-o", "jsonpath={.webhooks[*].name}")) {
			webhooks = append(webhooks, map[string]any{"name": name, "clientConfig": map[string]any{"caBundle": s.ca.PEM}})
		}
		version := admissionregistrationv1.SchemeGroupVersion
		_, err := s.Resource(version.WithResource(strings.ToLower(kind)+"s")).Patch(t.Context(), "hostformat", types.ApplyPatchType,
			encode(t, map[string]any{"apiVersion": version.String(), "kind": kind, "webhooks": webhooks}), metav1.PatchOptions{FieldManager: "cert-manager-cainjector"})
		require.NoError(t, err)
	}
	probe := object(t, "machines", "probe", `spec: {host: {image: " a\tb"}}`)
	require.EventuallyWithT(t, func(collect *assert.CollectT) {
		_, err := s.of("machines").Create(t.Context(), probe, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
		require.ErrorContains(collect, err, "invisible character")
	}, patience, interval)
}

// terminate stops a controller as the kubelet does, so that it gives up its Lease.
func terminate(t *testing.T, controller *program) {
	t.Helper()
	require.NoError(t, controller.cmd.Process.Signal(syscall.SIGTERM))
	<-controller.done
}

// installing waits until the provider has accepted each of these hosts once, and no other.
func (s site) installing(t *testing.T, hosts ...string) {
	t.Helper()
	want := map[string]int{}
	for _, host := range hosts {
		want[host] = 1
	}
	if !assert.EventuallyWithT(t, func(collect *assert.CollectT) { assert.Equal(collect, want, installationsIn(collect, s.client)) }, patience, 4*interval) {
		t.Fatal(kubectlIn(t, s.client, "get", "mop", "-o", "wide"))
	}
}

// finishInstallations ends the installations that the provider has accepted.
func (s site) finishInstallations(t *testing.T) {
	t.Helper()
	configMaps := clientsetOf(t, s.client).CoreV1().ConfigMaps(simulated.Namespace)
	stored, err := configMaps.Get(t.Context(), simulated.ConfigMap, metav1.GetOptions{})
	require.NoError(t, err)
	for id, record := range stored.Data {
		stored.Data[id] = regexp.MustCompile(`"doneAt":"[^"]*"`).ReplaceAllString(record, `"doneAt":"2000-01-01T00:00:00Z"`)
	}
	_, err = configMaps.Patch(t.Context(), simulated.ConfigMap, types.MergePatchType, encode(t, map[string]any{"data": stored.Data}), metav1.PatchOptions{})
	require.NoError(t, err)
}
