package metal3

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
	"sigs.k8s.io/yaml"

	"unbounded-cloud.io/hostformat/internal/providers/metal3"
	"unbounded-cloud.io/hostformat/provider"
	"unbounded-cloud.io/hostformat/test/local"
)

// config connects to an API server without any controller, and controller does so with the
// identity and the permissions of hostformat's controller.
var config, controller *rest.Config

const identity = "system:serviceaccount:hostformat-system:hostformat-controller"

func TestMain(m *testing.M) { os.Exit(runTests(m)) }

func runTests(m *testing.M) int {
	fail := func(err error) int {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	if Real != "" {
		patience = 10 * time.Minute
	}
	klog.SetLogger(logr.Discard()) // client-go complains about watches that end with a test
	if _, err := local.Assets(context.Background()); err != nil {
		return fail(err)
	}
	env := &envtest.Environment{ControlPlaneStartTimeout: 3 * time.Minute, ControlPlaneStopTimeout: 3 * time.Minute}
	var err error
	if config, err = env.Start(); err != nil {
		return fail(errors.Join(err, env.Stop()))
	}
	config.QPS = -1
	defer func() {
		if err := env.Stop(); err != nil {
			fmt.Fprintln(os.Stderr, err)
		}
	}()
	if err := errors.Join(InstallCRDs(config), install()); err != nil {
		return fail(err)
	}
	return m.Run()
}

// install applies manifests/metal3, with the images of the tests.
func install() error {
	controller = rest.CopyConfig(config)
	controller.Impersonate.UserName = identity
	admin, err := client.New(config, client.Options{})
	if err != nil {
		return err
	}
	manifests := "{apiVersion: v1, kind: Namespace, metadata: {name: hostformat-system}}"
	for _, name := range []string{"rbac.yaml", "policy.yaml"} {
		text, err := os.ReadFile("../../manifests/metal3/" + name)
		if err != nil {
			return err
		}
		manifests += "\n---\n" + string(text)
	}
	images, err := yaml.Marshal(map[string]any{"apiVersion": "v1", "kind": "ConfigMap", "metadata": map[string]any{"name": "hostformat-metal3-images", "namespace": "hostformat-system"}, "data": map[string]any{"images.yaml": catalogue}})
	if err != nil {
		return err
	}
	for text := range strings.SplitSeq(manifests+"\n---\n"+string(images), "\n---\n") {
		u := &unstructured.Unstructured{}
		if err := yaml.Unmarshal([]byte(text), &u.Object); err != nil {
			return err
		}
		if err := admin.Create(context.Background(), u); err != nil {
			return err
		}
	}
	return nil
}

var (
	namespaces   = schema.GroupVersionResource{Version: "v1", Resource: "namespaces"}
	secrets      = schema.GroupVersionResource{Version: "v1", Resource: "secrets"}
	roleBindings = schema.GroupVersionResource{Group: "rbac.authorization.k8s.io", Version: "v1", Resource: "rolebindings"}
)

// The images that the tests install.
const (
	oldURL = "http://images.example.com/old.qcow2" // not in the catalogue
	newURL = "http://images.example.com/new.qcow2"
	badURL = "http://images.example.com/" + BadImage

	catalogue = `
new: {url: "` + newURL + `", checksum: ` + digest + `, checksumType: sha256, format: qcow2}
next: {url: "http://images.example.com/next.qcow2", checksum: ` + digest + `}
bad: {url: "` + badURL + `", checksum: ` + digest + `}
oci: {url: "oci://registry.example.com/os:v3"}
live: {url: "http://images.example.com/live.iso", checksum: ` + digest + `, format: live-iso}
`
	interval = 5 * time.Millisecond
)

// patience is how long the tests wait for one change.
var patience = time.Minute

// site is a namespace with hosts, which the controller may replace.
type site struct {
	client    dynamic.Interface
	namespace string
	ledger    *Ledger
	operator  *Operator
}

var sites atomic.Int64

func newSite(t *testing.T) *site {
	t.Helper()
	client, err := dynamic.NewForConfig(config)
	require.NoError(t, err)
	s := &site{client: client, namespace: fmt.Sprintf("rack-%d", sites.Add(1))}
	s.create(t, namespaces, "", "{apiVersion: v1, kind: Namespace, metadata: {name: "+s.namespace+"}}")
	s.create(t, roleBindings, s.namespace, `
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: hostformat-metal3}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: hostformat-metal3}
subjects: [{kind: ServiceAccount, name: hostformat-controller, namespace: hostformat-system}]`)
	s.ledger, err = NewLedger(t.Context(), client, s.namespace)
	require.NoError(t, err)
	return s
}

// operate starts an operator.
func (s *site) operate(t *testing.T, o Options) {
	t.Helper()
	var err error
	s.operator, err = Start(t.Context(), config, s.namespace, o)
	require.NoError(t, err)
}

func (s *site) create(t *testing.T, resource schema.GroupVersionResource, namespace, text string) *unstructured.Unstructured {
	t.Helper()
	u := &unstructured.Unstructured{}
	require.NoError(t, yaml.Unmarshal([]byte(text), &u.Object))
	var client dynamic.ResourceInterface = s.client.Resource(resource)
	if namespace != "" {
		client = s.client.Resource(resource).Namespace(namespace)
	}
	u, err := client.Create(t.Context(), u, metav1.CreateOptions{})
	require.NoError(t, err)
	return u
}

func (s *site) hosts() dynamic.ResourceInterface {
	return s.client.Resource(Hosts).Namespace(s.namespace)
}

// host creates a host whose spec has these fields, too.
func (s *site) host(t *testing.T, name, spec string) {
	t.Helper()
	s.create(t, secrets, s.namespace, "{apiVersion: v1, kind: Secret, metadata: {name: "+name+"-bmc}, stringData: {username: admin, password: secret}}")
	s.create(t, Hosts, s.namespace, `
apiVersion: metal3.io/v1alpha1
kind: BareMetalHost
metadata: {name: `+name+`}
spec:
  online: true
  bmc: {address: "redfish://192.0.2.1/redfish/v1/Systems/1", credentialsName: `+name+`-bmc}
  `+spec)
}

// installed creates a host and waits until it has its first image.
func (s *site) installed(t *testing.T, name string) {
	t.Helper()
	s.host(t, name, "image: {url: "+oldURL+", checksum: "+digest+"}")
	s.await(t, name, "provisioned", oldURL)
}

func (s *site) get(t require.TestingT, name string) *unstructured.Unstructured {
	u, err := s.hosts().Get(context.Background(), name, metav1.GetOptions{})
	require.NoError(t, err)
	return u
}

// await waits until a host is in a state, with an image.
func (s *site) await(t *testing.T, name, state, url string) {
	t.Helper()
	require.EventuallyWithT(t, func(collect *assert.CollectT) {
		u := s.get(collect, name)
		assert.Equal(collect, [2]string{state, url}, [2]string{field(u, "status", "provisioning", "state"), field(u, "status", "provisioning", "image", "url")})
	}, patience, interval)
}

// edit changes a host as another tool does.
func (s *site) edit(t require.TestingT, name, patch string, subresources ...string) {
	_, err := s.hosts().Patch(context.Background(), name, types.MergePatchType, []byte(patch), metav1.PatchOptions{FieldManager: "argocd"}, subresources...)
	require.NoError(t, err)
}

// installations returns how often the host was installed, by the URL of the image.
func (s *site) installations(t *testing.T) map[string]int {
	t.Helper()
	counts, err := s.ledger.Installations(t.Context(), worker)
	require.NoError(t, err)
	return counts
}

// open returns a provider as a new process has it. Its requests pass the given functions.
func (s *site) open(t *testing.T, through ...func(http.RoundTripper) http.RoundTripper) *metal3.Provider {
	t.Helper()
	own := rest.CopyConfig(controller)
	for _, wrap := range through {
		own.Wrap(wrap)
	}
	client, err := dynamic.NewForConfig(own)
	require.NoError(t, err)
	return &metal3.Provider{Client: client, Namespace: "hostformat-system"}
}

// request returns a request for a host. Each fence stands for another operation.
func (s *site) request(name, image string, fence int64) provider.Replacement {
	operation := fmt.Sprintf("replace-%d", fence)
	return provider.Replacement{
		Key: operation + "/" + name, Machine: name, ProviderID: "metal3://" + s.namespace + "/" + name,
		Image: image, Format: "CloudInit", Operation: operation, Fence: fence, UserData: []byte("#cloud-config\n{}\n"),
	}
}
