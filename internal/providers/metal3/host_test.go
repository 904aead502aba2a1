package metal3

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"

	"unbounded-cloud.io/hostformat/provider"
)

const (
	ours   = "http://images.example.com/a#hostformat-5eed"
	before = "http://images.example.com/a"
)

func TestProgress(t *testing.T) {
	const installed = "status: {provisioning: {state: provisioned, image: {url: '" + ours + "'}}}"
	const gaveUp = "status: {provisioning: {state: available}, errorType: provisioning error, errorMessage: 'provisioning failed 5 times', lastAttemptedImage: {url: '"
	status := func(text string) string { return "spec: {online: true, image: {url: '" + ours + "'}}\n" + text }
	for name, test := range map[string]struct {
		host  string
		state provider.State
		says  string
	}{
		"installed":                          {status(installed), provider.Succeeded, ""},
		"installed, and paused":              {"metadata: {annotations: {baremetalhost.metal3.io/paused: ''}}\n" + status(installed), provider.Succeeded, ""},
		"the image before":                   {status("status: {provisioning: {state: provisioned, image: {url: '" + before + "'}}}"), provider.Running, "provisioned"},
		"the image, in another state":        {status("status: {provisioning: {state: deprovisioning, image: {url: '" + ours + "'}}}"), provider.Running, "the host is deprovisioning"},
		"the operator gave up":               {status(gaveUp + ours + "'}}"), provider.Failed, "could not be installed: provisioning failed"},
		"the operator gave up another image": {status(gaveUp + before + "'}}"), provider.Running, "provisioning failed"},
		"an error": {status("status: {provisioning: {state: provisioning}, errorType: provisioning error, errorMessage: no space}"),
			provider.Running, "provisioning error: no space"},
		"another type of error":     {status("status: {provisioning: {state: available}, errorType: power management error, errorMessage: no answer}"), provider.Running, "no answer"},
		"paused":                    {"metadata: {annotations: {baremetalhost.metal3.io/paused: ''}}\n" + status("status: {provisioning: {state: available}}"), provider.Running, "is paused"},
		"detached":                  {status("status: {operationalStatus: detached}"), provider.Running, "is detached"},
		"switched off":              {"spec: {online: false, image: {url: '" + ours + "'}}", provider.Running, "is switched off"},
		"kept off":                  {"metadata: {annotations: {reboot.metal3.io/fence: ''}}\n" + status(""), provider.Running, "is kept switched off"},
		"rebooted once":             {"metadata: {annotations: {reboot.metal3.io: ''}}\n" + status(""), provider.Running, "the host is"},
		"without a label":           {status(""), provider.Running, ""},
		"with the label of another": {"metadata: {labels: {hostformat.unbounded-cloud.io/operation: other}}\n" + status(installed), provider.Failed, "was taken over"},
		"another image":             {"spec: {image: {url: '" + before + "'}}\n" + installed, provider.Failed, "somebody changed spec.image"},
		"being deleted":             {"metadata: {deletionTimestamp: '2026-01-01T00:00:00Z'}\n" + status(installed), provider.Failed, "is being deleted"},
	} {
		t.Run(name, func(t *testing.T) {
			h := &host{}
			require.NoError(t, yaml.Unmarshal([]byte(test.host), h))
			progress := h.progress("5eed")
			require.Equal(t, test.state, progress.State, progress.Message)
			require.Contains(t, progress.Message, test.says)
		})
	}
}

// installing returns a host that has got our image.
func installing(state string) *host {
	h := &host{}
	h.Metadata.Annotations = map[string]string{fenceAnnotation: "1"}
	h.Spec.Online, h.Spec.Image.URL, h.Status.Provisioning.State = true, ours, state
	return h
}

func TestOldHostDown(t *testing.T) {
	for state, down := range map[string]bool{"provisioned": false, "registering": false, "deprovisioning": false, "available": true, "provisioning": true} {
		h := installing(state)
		require.Equal(t, down, h.progress("5eed").OldHostDown, state)
		h.Spec.AutomatedCleaningMode = "disabled"
		require.False(t, h.progress("5eed").OldHostDown, "%s, with the old system on the disk", state)
	}
}

// A higher fence takes over between two attempts of the operator, and never during one.
func TestHigherFence(t *testing.T) {
	for name, test := range map[string]struct {
		state, installed, errorType string
		takesOver                   bool
	}{
		"the old image is removed": {state: "deprovisioning", installed: before},
		"an attempt runs":          {state: "provisioning"},
		"it has failed":            {state: "provisioning", errorType: provisioningError, takesOver: true},
		"the operator cleans up":   {state: "deprovisioning", takesOver: true},
	} {
		h := installing(test.state)
		h.Status.Provisioning.Image.URL, h.Status.ErrorType = test.installed, test.errorType
		if err := h.refuse(provider.Replacement{Fence: 2}); test.takesOver {
			require.NoError(t, err, name)
		} else {
			require.ErrorContains(t, err, "is being installed", name)
		}
		require.ErrorContains(t, h.refuse(provider.Replacement{Fence: 1}), "the later operation", name)
	}
}

// One host has one spelling. Every other one is refused, with the right one if there is one.
func TestProviderID(t *testing.T) {
	for _, name := range []string{"worker-1", "worker.1"} {
		namespace, got, err := parseProviderID("metal3://rack-7/" + name)
		require.NoError(t, err)
		require.Equal(t, [2]string{"rack-7", name}, [2]string{namespace, got})
	}
	const right = "must be metal3://rack-7/worker-1;"
	for id, says := range map[string]string{
		"metal3://rack-7/worker-1/": right, "metal3://rack-7/worker-1/5eed": right, "metal3://rack-7/worker-1/5eed/a": right, "metal3://rack-7//worker-1": right,
		"metal3:///rack-7/worker-1": right, "METAL3://rack-7/worker-1": right, "metal3://rack-7/Worker-1": right, " metal3://rack-7/worker-1": right, "metal3://rack-7/worker-1\n": right,
		"baremetalhost://rack-7/worker-1": right,
		"":                                "must be metal3://NAMESPACE/NAME;", "rack-7/worker-1": "must be metal3://NAMESPACE/NAME;", "metal3://worker-1": "must be metal3://NAMESPACE/NAME;", "metal3://rack-7/": "must be metal3://NAMESPACE/NAME;",
		"metal3://../worker-1": "must be metal3://NAMESPACE/NAME;", "metal3://rack-7/worker%2d1": "must be metal3://NAMESPACE/NAME;", "metal3://rack-7/worker-1?a": "must be metal3://NAMESPACE/NAME;",
		"metal3://NAMESPACE/NAME": "must be metal3://namespace/name;",
	} {
		_, _, err := parseProviderID(id)
		require.ErrorContains(t, err, says, id)
		require.True(t, provider.IsPermanent(err))
	}
}

// The type of a checksum follows from its length: without a type, the operator can take it for
// MD5, and fails when the host is wiped.
func TestImages(t *testing.T) {
	const url = "url: http://images.example.com/a, "
	md5, sha256, sha512 := strings.Repeat("0a", 16), strings.Repeat("0a", 32), strings.Repeat("0a", 64)
	for entry, want := range map[string]image{
		"checksum: " + md5:                                            {Checksum: md5, ChecksumType: "md5"},
		"checksum: " + sha256:                                         {Checksum: sha256, ChecksumType: "sha256"},
		"checksum: " + strings.ToUpper(sha256):                        {Checksum: sha256, ChecksumType: "sha256"},
		"checksum: " + sha512 + ", checksumType: auto":                {Checksum: sha512, ChecksumType: "sha512"},
		"checksum: " + sha512 + ", checksumType: sha512, format: raw": {Checksum: sha512, ChecksumType: "sha512", Format: "raw"},
		"checksum: https://a/SHA256, checksumType: sha256":            {Checksum: "https://a/SHA256", ChecksumType: "sha256"},
		"checksum: https://a/SHA256, checksumType: auto":              {Checksum: "https://a/SHA256", ChecksumType: "auto"},
	} {
		want.URL = "http://images.example.com/a"
		got, err := findImage("a: {"+url+entry+"}", "a")
		require.NoError(t, err, entry)
		require.Equal(t, want, *got)
	}
	for entry, says := range map[string]string{
		url + "checksum: https://a/SHA256":                  `image "a": checksumType is required, because the checksum is a URL`,
		url + "checksum: " + sha256 + ", checksumType: md5": `image "a": checksumType: "md5": must be sha256, because the checksum has 64 digits`,
		url + "checksum: " + sha256 + ", checksumType: crc": `image "a": checksumType: "crc": must be auto, md5, sha256 or sha512`,
		url + "checksum: " + sha256[1:]:                     "must be a URL, or 32, 64 or 128 hexadecimal digits",
		url + "checksum: " + sha256[1:] + "g":               "must be a URL, or 32, 64 or 128 hexadecimal digits",
		url + "checksum: '" + sha256 + "  a'":               "must be a URL, or 32, 64 or 128 hexadecimal digits",
		url + "format: raw":                                 `checksum: "": must be a URL`,
		url + "format: live-iso, checksum: " + sha256:       `format: "live-iso": must be raw, qcow2, vdi or vmdk`,
		"url: 'ftp://example.com/os'":                       `url: "ftp://example.com/os": must begin with http://, https:// or oci://REGISTRY/`,
		"url: 'oci://os:v3'":                                "or oci://REGISTRY/",
		"url: 'oci://example.com/os', checksum: " + sha256:  "checksum: may not be set for oci://",
		url + "size: 5":                                     "line 1: field size not found",
	} {
		_, err := findImage("a: {"+entry+"}", "a")
		require.ErrorContains(t, err, says, entry)
	}
	// Names and checksums are texts, also those that look like numbers.
	digits := strings.Repeat("1", 32)
	got, err := findImage("8.1: {url: 'http://a'}\n8.10: {url: 'http://b', checksum: "+digits+"}\n", "8.10")
	require.NoError(t, err)
	require.Equal(t, image{"http://b", digits, "md5", ""}, *got)
	_, err = findImage("a: {}\nb: {}\na: {}", "b")
	require.ErrorContains(t, err, `line 3: mapping key "a" already defined at line 1`)
	for _, list := range []string{"", "{}", "a:", "b: {}"} {
		_, err := findImage(list, "a")
		require.ErrorContains(t, err, `image "a" is not listed in images.yaml`)
	}
}
