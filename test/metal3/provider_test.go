package metal3

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"unbounded-cloud.io/hostformat/provider"
	"unbounded-cloud.io/hostformat/provider/providertest"
)

const worker = "worker-1"

const paused = `{"metadata":{"annotations":{"baremetalhost.metal3.io/paused":""}}}`

func TestContract(t *testing.T) {
	s := newSite(t)
	s.operate(t, Options{})
	s.installed(t, worker)
	id := s.request(worker, "", 1).ProviderID
	providertest.Run(t, providertest.Config{
		Open:    func() provider.Provider { return s.open(t) },
		Machine: worker, ProviderID: id, Image: "new", UnknownImage: "img-9",
		OtherSpellings: []string{id + "/", id + "/" + string(s.get(t, worker).GetUID()), strings.ToUpper(id), " " + id, strings.Replace(id, "//", "///", 1)},
		Hold:           s.operator.Hold,
		Disable: func() func() {
			s.edit(t, worker, paused)
			return func() { s.edit(t, worker, strings.Replace(paused, `""`, "null", 1)) }
		},
		Timeout: patience,
		Installations: func() (n int) {
			counts, err := s.ledger.Installations(context.Background(), worker)
			assert.NoError(t, err)
			for _, count := range counts {
				n += count
			}
			return n
		},
	})
}

// accept calls Replace until it succeeds, and returns the identifier.
func accept(t *testing.T, p provider.Provider, r provider.Replacement) (id string) {
	t.Helper()
	require.EventuallyWithT(t, func(collect *assert.CollectT) {
		var err error
		id, err = p.Replace(t.Context(), r)
		assert.NoError(collect, err)
	}, patience, interval)
	return id
}

// result polls an installation until it has ended.
func result(t *testing.T, p provider.Provider, id string) (progress provider.Progress) {
	t.Helper()
	require.EventuallyWithT(t, func(collect *assert.CollectT) {
		var err error
		progress, err = p.Poll(t.Context(), id)
		assert.NoError(collect, err)
		assert.NotEqual(collect, provider.Running, progress.State, progress.Message)
	}, patience, interval)
	return progress
}

var succeeded = provider.Progress{State: provider.Succeeded}

// requireOnce requires that the worker was installed once for each of these identifiers.
func (s *site) requireOnce(t *testing.T, ids ...string) {
	t.Helper()
	want := map[string]int{}
	for _, id := range ids {
		want[id[strings.LastIndex(id, "/")+1:]] = 1
	}
	got := map[string]int{}
	for url, n := range s.installations(t) {
		if _, installation, ours := strings.Cut(url, "#hostformat-"); ours {
			got[installation] += n
		}
	}
	require.Equal(t, want, got)
}

// userData returns what the host boots with.
func (s *site) userData(t *testing.T) string {
	t.Helper()
	host := s.get(t, worker)
	require.Equal(t, s.namespace, field(host, "spec", "userData", "namespace"))
	secret, err := s.client.Resource(secrets).Namespace(s.namespace).Get(t.Context(), field(host, "spec", "userData", "name"), metav1.GetOptions{})
	require.NoError(t, err)
	require.Equal(t, "Opaque", secret.Object["type"])
	require.Equal(t, true, secret.Object["immutable"])
	require.Equal(t, map[string]string{"environment.metal3.io": "baremetal"}, secret.GetLabels())
	require.Equal(t, host.GetUID(), secret.GetOwnerReferences()[0].UID)
	text, err := base64.StdEncoding.DecodeString(field(secret, "data", "userData"))
	require.NoError(t, err)
	return string(text)
}

// One write has everything that belongs to an installation, and nothing else changes.
func TestReplace(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.operate(t, Options{})
	s.host(t, worker, `image: {url: "`+oldURL+`", checksum: `+digest+`, format: raw}
  automatedCleaningMode: disabled
  userData: {name: by-hand}`)
	s.await(t, worker, "provisioned", oldURL)
	was, p := s.get(t, worker), s.open(t)
	release := s.operator.Hold()
	r := s.request(worker, "next", 7)
	first := accept(t, p, r)
	now := s.get(t, worker)
	installation := first[strings.LastIndex(first, "/")+1:]
	require.Equal(t, strings.Join([]string{s.namespace, worker, string(was.GetUID()), installation}, "/"), first)
	require.Equal(t, map[string]string{"hostformat.unbounded-cloud.io/operation": installation}, now.GetLabels())
	require.Equal(t, map[string]string{
		"hostformat.unbounded-cloud.io/operation-key": r.Key, "hostformat.unbounded-cloud.io/operation-name": "replace-7", "hostformat.unbounded-cloud.io/operation-fence": "7",
	}, now.GetAnnotations())
	spec := was.Object["spec"].(map[string]any)
	spec["image"] = map[string]any{"url": "http://images.example.com/next.qcow2#hostformat-" + installation, "checksum": digest, "checksumType": "sha256"}
	spec["userData"] = map[string]any{"name": field(now, "spec", "userData", "name"), "namespace": s.namespace}
	spec["consumerRef"] = map[string]any{"apiVersion": "unbounded-cloud.io/v1alpha3", "kind": "Machine", "name": worker}
	require.Equal(t, spec, now.Object["spec"])
	require.Equal(t, string(r.UserData), s.userData(t))

	// The operator still reports the old image.
	progress, err := p.Poll(t.Context(), first)
	require.NoError(t, err)
	require.Equal(t, provider.Running, progress.State)
	release()
	require.Equal(t, succeeded, result(t, p, first))

	// Without an image, the host keeps the one that it has, and is installed all the same.
	second := accept(t, p, s.request(worker, "", 8))
	require.Equal(t, succeeded, result(t, p, second))
	s.requireOnce(t, first, second)
	require.Contains(t, field(s.get(t, worker), "spec", "image", "url"), "http://images.example.com/next.qcow2#hostformat-")
	require.Len(t, s.secrets(t), 1, "the Secret of the first installation is deleted")
}

// An image in a registry has no checksum, not even that of the image before.
func TestOCI(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.operate(t, Options{})
	s.installed(t, worker)
	p := s.open(t)
	for i, image := range []string{"oci", ""} {
		r := s.request(worker, image, int64(i+1))
		require.NoError(t, p.Check(t.Context(), r))
		id := accept(t, p, r)
		require.Equal(t, succeeded, result(t, p, id))
		url := "oci://registry.example.com/os:v3#hostformat-" + id[strings.LastIndex(id, "/")+1:]
		require.Equal(t, map[string]any{"url": url}, s.get(t, worker).Object["spec"].(map[string]any)["image"])
	}
}

// secrets returns the names of the Secrets with user data.
func (s *site) secrets(t *testing.T) (names []string) {
	t.Helper()
	list, err := s.client.Resource(secrets).Namespace(s.namespace).List(context.Background(), metav1.ListOptions{}) // also after a test
	require.NoError(t, err)
	for _, secret := range list.Items {
		if strings.HasPrefix(secret.GetName(), "hostformat-") {
			names = append(names, secret.GetName())
		}
	}
	return names
}

// A host that is refused stays as it is, byte for byte, and no Secret is created.
func TestRefusals(t *testing.T) {
	const ready = `"provisioning":{"ID":"1","state":"provisioned","image":{"url":"` + oldURL + `"}}`
	state := func(state string) string { return `"provisioning":{"ID":"1","state":"` + state + `"}` }
	s := newSite(t)
	number := 0
	for name, test := range map[string]struct {
		change    string // of the host
		status    string
		image     string
		fence     int64
		says      string
		permanent bool
	}{
		"paused":                     {change: paused, says: "is paused; ask who set the annotation baremetalhost.metal3.io/paused", permanent: true},
		"detached":                   {change: `{"metadata":{"annotations":{"baremetalhost.metal3.io/detached":""}}}`, says: "is detached", permanent: true},
		"kept off":                   {change: `{"metadata":{"annotations":{"reboot.metal3.io/fence":""}}}`, says: "is kept switched off; ask who set the annotation reboot.metal3.io/fence", permanent: true},
		"detached by status":         {status: ready + `,"operationalStatus":"detached"`, says: "is detached", permanent: true},
		"switched off":               {change: `{"spec":{"online":false}}`, says: "is switched off; ask who set spec.online", permanent: true},
		"externally provisioned":     {change: `{"spec":{"externallyProvisioned":true}}`, says: "spec.externallyProvisioned", permanent: true},
		"custom deploy":              {change: `{"spec":{"customDeploy":{"method":"install_coreos"}}}`, says: "spec.customDeploy", permanent: true},
		"of Cluster API":             {change: `{"spec":{"consumerRef":{"apiVersion":"infrastructure.cluster.x-k8s.io/v1beta1","kind":"Metal3Machine","name":"a"}}}`, says: "is used by Metal3Machine a (spec.consumerRef)", permanent: true},
		"of another Machine":         {change: `{"spec":{"consumerRef":{"apiVersion":"unbounded-cloud.io/v1alpha3","kind":"Machine","name":"a"}}}`, says: "is used by Machine a", permanent: true},
		"being deleted":              {change: `{"metadata":{"finalizers":["example.com/a"]}}`, says: "is being deleted", permanent: true},
		"provisioning":               {status: state("provisioning"), says: "is provisioning; wait until it is provisioned or available", permanent: true},
		"deprovisioning":             {status: state("deprovisioning"), says: "is deprovisioning", permanent: true},
		"unmanaged":                  {status: state("unmanaged"), says: "is unmanaged", permanent: true},
		"not listed":                 {image: "img-9", says: `hostformat-metal3-images: image "img-9" is not listed in images.yaml`, permanent: true},
		"not listed, and inspecting": {status: state("inspecting"), image: "img-9", says: "is not listed", permanent: true},
		// The annotations of an object have at most 256 KiB, which only the API server checks.
		"no room for annotations": {change: `{"metadata":{"annotations":{"a":"` + strings.Repeat("a", 1<<18-100) + `"}}}`, says: "metadata.annotations: Too long", permanent: true},
		"live ISO":                {image: "live", says: `format: "live-iso": must be raw, qcow2, vdi or vmdk`, permanent: true},
		"no image to keep":        {change: `{"spec":{"image":null}}`, image: "-", says: "no spec.image to keep", permanent: true},
		"registering":             {status: state("registering"), says: `its state is "registering"`},
		"inspecting":              {status: state("inspecting"), says: `its state is "inspecting"`},
		"delayed":                 {status: ready + `,"operationalStatus":"delayed"`, says: "has the operational status delayed"},
		"with an error":           {status: ready + `,"operationalStatus":"error","errorType":"power management error","errorMessage":"no answer"`, says: "has the operational status error: no answer"},
		"a lower fence":           {change: `{"metadata":{"annotations":{"hostformat.unbounded-cloud.io/operation-fence":"9"}}}`, fence: 8, says: "was replaced for the later operation", permanent: true},
		"the same fence":          {change: `{"metadata":{"annotations":{"hostformat.unbounded-cloud.io/operation-fence":"9"}}}`, fence: 9, says: "was replaced for the later operation", permanent: true},
		"an unreadable fence":     {change: `{"metadata":{"annotations":{"hostformat.unbounded-cloud.io/operation-fence":"x"}}}`, says: "has an invalid annotation; correct hostformat.unbounded-cloud.io/operation-fence", permanent: true},
		"for another operation":   {change: `{"metadata":{"labels":{"hostformat.unbounded-cloud.io/operation":"5eed"}},"spec":{"image":{"url":"` + newURL + `#hostformat-5eed"}}}`, says: "is being installed for operation"},
		"the same, without label": {change: `{"spec":{"image":{"url":"` + newURL + `#hostformat-5eed"}}}`, says: "is being installed for operation"},
		"the same, with an error of another type": {
			change: `{"spec":{"image":{"url":"` + newURL + `#hostformat-5eed"}}}`, status: state("provisioning") + `,"errorType":"registration error","operationalStatus":"error"`, says: "is being installed for operation"},
	} {
		number++
		host := fmt.Sprintf("worker-%d", number)
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s.host(t, host, "image: {url: "+oldURL+", checksum: "+digest+"}")
			if test.status == "" {
				test.status = ready + `,"operationalStatus":"OK"`
			}
			s.edit(t, host, `{"status":{`+test.status+`}}`, "status")
			if test.change != "" {
				s.edit(t, host, test.change)
			}
			if name == "being deleted" {
				require.NoError(t, s.hosts().Delete(t.Context(), host, metav1.DeleteOptions{}))
			}
			r := s.request(host, "new", max(test.fence, 1))
			if test.image != "" {
				r.Image = strings.TrimPrefix(test.image, "-")
			}
			before := encode(t, s.get(t, host))
			_, err := s.open(t).Replace(t.Context(), r)
			require.ErrorContains(t, err, test.says)
			require.NotContains(t, err.Error(), "remove", "the operator wipes a host that loses some of its fields")
			require.Equal(t, !strings.Contains(test.change, "operation-fence"), provider.IsRefused(err), "unless the fence allows that it was accepted earlier")
			require.Equal(t, test.permanent, provider.IsPermanent(err), "%v", err)
			require.Equal(t, err, s.open(t).Check(t.Context(), r))
			require.Equal(t, before, encode(t, s.get(t, host)))
		})
	}
	t.Run("missing", func(t *testing.T) {
		t.Parallel()
		r := s.request("nobody", "new", 1)
		_, err := s.open(t).Replace(t.Context(), r)
		require.ErrorContains(t, err, "BareMetalHost "+s.namespace+"/nobody does not exist")
		require.True(t, provider.IsPermanent(err))
	})
	t.Cleanup(func() { require.Empty(t, s.secrets(t)) })
}

func encode(t *testing.T, value any) string {
	t.Helper()
	text, err := json.Marshal(value)
	require.NoError(t, err)
	return string(text)
}

// gate is a connection to the API server that calls before and after each write.
type gate struct {
	http.RoundTripper
	before, after func(*http.Request) error
}

func (g gate) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method == http.MethodGet {
		return g.RoundTripper.RoundTrip(r)
	}
	if g.before != nil {
		if err := g.before(r); err != nil {
			return nil, err
		}
	}
	response, err := g.RoundTripper.RoundTrip(r)
	if err == nil && g.after != nil {
		if err := g.after(r); err != nil {
			response.Body.Close()
			return nil, err
		}
	}
	return response, err
}

// A call ends after it has stored its user data, and is repeated with other user data, for example
// with a new token. The host boots with that of the call that was accepted. The contract test
// interrupts calls at each moment.
func TestUserDataIsThatOfTheAttempt(t *testing.T) {
	lose := func(method string) func(*http.Request) error {
		return func(r *http.Request) error {
			if r.Method == method {
				return errors.New("connection lost")
			}
			return nil
		}
	}
	for moment, test := range map[string]struct {
		gate gate
		want string
	}{
		"before the host is changed": {gate{before: lose(http.MethodPatch)}, "#cloud-config\n{second: 2}\n"},
		"after the host is changed":  {gate{after: lose(http.MethodPatch)}, "#cloud-config\n{first: 1}\n"},
	} {
		t.Run(moment, func(t *testing.T) {
			t.Parallel()
			s := newSite(t)
			s.operate(t, Options{})
			s.installed(t, worker)
			r := s.request(worker, "new", 1)
			r.UserData = []byte("#cloud-config\n{first: 1}\n")
			_, err := s.open(t, func(next http.RoundTripper) http.RoundTripper {
				test.gate.RoundTripper = next
				return test.gate
			}).Replace(t.Context(), r)
			require.ErrorContains(t, err, "connection lost")
			require.False(t, provider.IsRefused(err))
			require.False(t, provider.IsPermanent(err))
			r.UserData = []byte("#cloud-config\n{second: 2}\n")
			id := accept(t, s.open(t), r)
			require.Equal(t, test.want, s.userData(t))
			require.Equal(t, succeeded, result(t, s.open(t), id))
			require.Equal(t, test.want, s.userData(t))
			s.requireOnce(t, id)
		})
	}
}

// The API server answers that the write took too long, and writes all the same.
func TestLateWrite(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.host(t, worker, "image: {url: "+oldURL+", checksum: "+digest+"}")
	s.edit(t, worker, `{"status":{"provisioning":{"ID":"1","state":"available"}}}`, "status")
	var write func() (*http.Response, error)
	p := s.open(t, func(next http.RoundTripper) http.RoundTripper {
		return roundTripper(func(r *http.Request) (*http.Response, error) {
			if r.Method != http.MethodPatch {
				return next.RoundTrip(r)
			}
			write = func() (*http.Response, error) { return next.RoundTrip(r.WithContext(t.Context())) }
			return &http.Response{StatusCode: http.StatusGatewayTimeout, Body: http.NoBody, Request: r}, nil
		})
	})
	r := s.request(worker, "new", 1)
	_, err := p.Replace(t.Context(), r)
	require.Error(t, err)
	require.False(t, provider.IsPermanent(err))
	response, err := write()
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())
	require.Equal(t, http.StatusOK, response.StatusCode)
	require.Equal(t, string(r.UserData), s.userData(t))
}

// The host changes between the read and the write.
func TestConflicts(t *testing.T) {
	for change, test := range map[string]struct{ patch, says string }{
		"a label":       {`{"metadata":{"labels":{"example.com/rack":"7"}}}`, ""},
		"a pause":       {paused, "is paused"},
		"another owner": {`{"spec":{"consumerRef":{"kind":"Metal3Machine","name":"a"}}}`, "is used by Metal3Machine a"},
	} {
		t.Run(change, func(t *testing.T) {
			t.Parallel()
			s := newSite(t)
			s.operate(t, Options{})
			s.installed(t, worker)
			r, patches := s.request(worker, "new", 1), 0
			p := s.open(t, func(next http.RoundTripper) http.RoundTripper {
				return gate{RoundTripper: next, before: func(r *http.Request) error {
					if r.Method == http.MethodPatch {
						if patches++; patches == 1 {
							s.edit(t, worker, test.patch)
						}
					}
					return nil
				}}
			})
			release := s.operator.Hold() // it writes, too
			id, err := p.Replace(t.Context(), r)
			release()
			if test.says != "" {
				require.ErrorContains(t, err, test.says)
				require.Equal(t, 1, patches)
				require.Equal(t, map[string]int{oldURL: 1}, s.installations(t))
				require.Equal(t, oldURL, field(s.get(t, worker), "spec", "image", "url"))
				require.Empty(t, s.secrets(t))
				return
			}
			require.NoError(t, err)
			require.Equal(t, 2, patches)
			require.Equal(t, succeeded, result(t, p, id))
			s.requireOnce(t, id)
			require.Len(t, s.secrets(t), 1)
		})
	}
}

// Another tool removes what we wrote to the metadata.
func TestStrippedMetadata(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.operate(t, Options{})
	s.installed(t, worker)
	r, p := s.request(worker, "new", 1), s.open(t)
	strip := func() {
		u := s.get(t, worker)
		var annotations []string
		for name := range u.GetAnnotations() {
			annotations = append(annotations, `"`+name+`":null`)
		}
		s.edit(t, worker, `{"metadata":{"labels":null,"annotations":{`+strings.Join(annotations, ",")+`}}}`)
	}
	release := s.operator.Hold()
	id := accept(t, p, r)
	strip()
	require.Equal(t, id, accept(t, s.open(t), r))
	_, err := p.Replace(t.Context(), s.request(worker, "next", 2))
	require.ErrorContains(t, err, "is being installed for operation")
	release()
	require.Equal(t, succeeded, result(t, p, id))
	require.Equal(t, id, accept(t, s.open(t), r))
	s.requireOnce(t, id)
}

// Others change the host during the installation.
func TestTakeover(t *testing.T) {
	for name, test := range map[string]struct{ patch, says string }{
		"a GitOps tool restores the image": {`{"spec":{"image":{"url":"` + oldURL + `"}}}`, "gets another image: argocd changed spec.image during the installation"},
		"the image is removed":             {`{"spec":{"image":null}}`, "gets another image: somebody changed spec.image"},
		"another operation":                {`{"metadata":{"labels":{"hostformat.unbounded-cloud.io/operation":"5eed"},"annotations":{"hostformat.unbounded-cloud.io/operation-name":"other"}}}`, `was taken over by operation "other"`},
		"the host is deleted":              {`{"metadata":{"finalizers":["example.com/a"]}}`, "is being deleted"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t)
			s.operate(t, Options{})
			s.installed(t, worker)
			p := s.open(t)
			release := s.operator.Hold()
			id := accept(t, p, s.request(worker, "new", 1))
			s.edit(t, worker, test.patch)
			if strings.Contains(test.says, "deleted") {
				require.NoError(t, s.hosts().Delete(t.Context(), worker, metav1.DeleteOptions{}))
			}
			release()
			progress := result(t, p, id)
			require.Equal(t, provider.Failed, progress.State)
			require.Contains(t, progress.Message, test.says)
		})
	}
}

// A host that is created again is another one.
func TestHostIsCreatedAgain(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.operate(t, Options{})
	s.installed(t, worker)
	p := s.open(t)
	id := accept(t, p, s.request(worker, "new", 1))
	require.Equal(t, succeeded, result(t, p, id))
	require.NoError(t, s.hosts().Delete(t.Context(), worker, metav1.DeleteOptions{}))
	require.Eventually(t, func() bool {
		_, err := s.hosts().Get(t.Context(), worker, metav1.GetOptions{})
		return apierrors.IsNotFound(err)
	}, patience, interval)
	require.Equal(t, provider.Progress{State: provider.Failed, Message: "BareMetalHost " + s.namespace + "/" + worker + " does not exist"}, result(t, p, id))
	s.create(t, Hosts, s.namespace, "{apiVersion: metal3.io/v1alpha1, kind: BareMetalHost, metadata: {name: "+worker+"}, spec: {online: true}}")
	require.Equal(t, provider.Progress{State: provider.Failed, Message: "BareMetalHost " + s.namespace + "/" + worker + " was deleted and created again"}, result(t, p, id))
}

// A later operation replaces an image that cannot be installed, whether or not the
// operator gives up.
func TestBadImage(t *testing.T) {
	for name, forever := range map[string]bool{"the operator gives up": false, "the operator tries again": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t)
			s.operate(t, Options{Forever: forever, Pace: 20 * time.Millisecond})
			s.installed(t, worker)
			p, bad, good := s.open(t), s.request(worker, "bad", 1), s.request(worker, "new", 2)
			id := accept(t, p, bad)
			release := s.reject(t, worker, forever)
			if !forever {
				release()
				progress := result(t, p, id)
				require.Equal(t, provider.Failed, progress.State)
				require.Contains(t, progress.Message, "could not be installed")
			}
			id = accept(t, p, good)
			if forever {
				release()
			}
			require.Equal(t, succeeded, result(t, p, id))
			s.requireOnce(t, id)
			require.Len(t, s.secrets(t), 1)
		})
	}
}

// reject does nothing with the stand-in, which knows bad images. The fixture provisioner of
// the real operator installs everything. Therefore, reject writes the error to the status,
// as that of the first attempt or of the last one, and stops the operator until release is
// called.
func (s *site) reject(t *testing.T, name string, first bool) (release func()) {
	t.Helper()
	if Real == "" {
		return func() {}
	}
	s.await(t, name, "provisioning", "")
	release = s.operator.Hold()
	failures := 10
	if first {
		failures = 1
	}
	s.edit(t, name, encode(t, map[string]any{"status": map[string]any{
		"operationalStatus": "error", "errorType": "provisioning error", "errorMessage": "404", "provisioningFailCount": failures,
		"lastAttemptedImage": s.get(t, name).Object["spec"].(map[string]any)["image"],
	}}), "status")
	return release
}

// A cluster without Metal3 may get it later.
func TestWithoutMetal3(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	p := s.open(t, func(next http.RoundTripper) http.RoundTripper {
		return roundTripper(func(r *http.Request) (*http.Response, error) {
			r = r.Clone(r.Context())
			r.URL.Path = strings.Replace(r.URL.Path, "v1alpha1", "v9", 1)
			return next.RoundTrip(r)
		})
	})
	_, err := p.Replace(t.Context(), s.request(worker, "new", 1))
	require.ErrorContains(t, err, "does not serve BareMetalHosts")
	require.False(t, provider.IsPermanent(err))
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }
