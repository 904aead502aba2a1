package metal3

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/provider"
)

// What a BareMetalHost has for an installation of ours.
const (
	// installationLabel has the installation as its value.
	installationLabel = "hostformat.unbounded-cloud.io/operation"
	// fragment precedes the installation in the URL of the image. The operator compares
	// only URLs, so the fragment makes it install the same image again. What downloads the
	// image ignores it.
	fragment = "#hostformat-"

	keyAnnotation   = "hostformat.unbounded-cloud.io/operation-key"
	nameAnnotation  = "hostformat.unbounded-cloud.io/operation-name"
	fenceAnnotation = "hostformat.unbounded-cloud.io/operation-fence"
)

// The annotations with which users stop the operator from acting on a host.
const (
	pausedAnnotation   = "baremetalhost.metal3.io/paused"
	detachedAnnotation = "baremetalhost.metal3.io/detached"
	// With a key after this prefix, the operator keeps a host off. Without one, it reboots it once.
	rebootPrefix = "reboot.metal3.io/"
)

// provisioningError is the type of error that a host has if its image cannot be installed.
const provisioningError = "provisioning error"

// host is a BareMetalHost, with only the fields that decisions depend on.
type host struct {
	Metadata metav1.ObjectMeta `json:"metadata"`
	Spec     struct {
		Online                bool                   `json:"online"`
		ExternallyProvisioned bool                   `json:"externallyProvisioned"`
		AutomatedCleaningMode string                 `json:"automatedCleaningMode"`
		Image                 image                  `json:"image"`
		UserData              corev1.SecretReference `json:"userData"`
		ConsumerRef           corev1.ObjectReference `json:"consumerRef"`
		CustomDeploy          map[string]any         `json:"customDeploy"`
	} `json:"spec"`
	Status struct {
		OperationalStatus  string `json:"operationalStatus"`
		ErrorType          string `json:"errorType"`
		ErrorMessage       string `json:"errorMessage"`
		LastAttemptedImage image  `json:"lastAttemptedImage"`
		Provisioning       struct {
			State string `json:"state"`
			Image image  `json:"image"`
		} `json:"provisioning"`
	} `json:"status"`
}

func (h *host) String() string {
	return "BareMetalHost " + h.Metadata.Namespace + "/" + h.Metadata.Name
}

// parseProviderID parses metal3://NAMESPACE/NAME. No other spelling is accepted: operations for
// one host recognize each other by this text.
func parseProviderID(id string) (namespace, name string, err error) {
	_, path, _ := strings.Cut(strings.ToLower(strings.TrimSpace(id)), "://")
	parts := strings.FieldsFunc(path, func(r rune) bool { return r == '/' })
	right := "metal3://NAMESPACE/NAME"
	if len(parts) > 1 && len(validation.IsDNS1123Label(parts[0])) == 0 && len(validation.IsDNS1123Subdomain(parts[1])) == 0 {
		right = "metal3://" + parts[0] + "/" + parts[1]
	}
	if id != right {
		return "", "", refusedForGood(fmt.Errorf("spec.host.external.providerID: %q: must be %s; correct the Machine, and create a new operation", id, right))
	}
	return parts[0], parts[1], nil
}

// installationOf returns the name of an installation. Unlike a key, it fits into a label and a
// URL.
func installationOf(key string) string {
	sum := sha256.Sum256([]byte(key))
	return hex.EncodeToString(sum[:16])
}

// latest returns the last installation that was written to the host. Another tool can remove the
// label.
func (h *host) latest() string {
	_, installation, _ := strings.Cut(h.Spec.Image.URL, fragment)
	return cmp.Or(h.Metadata.Labels[installationLabel], installation)
}

// change returns the merge patch that starts an installation. It is one write: the record of the
// installation and the image that starts it cannot come apart.
func (h *host) change(r provider.Replacement, image *image, secret string) map[string]any {
	installation := installationOf(r.Key)
	spec := map[string]any{"url": image.URL + fragment + installation, "checksum": image.Checksum, "checksumType": image.ChecksumType, "format": image.Format}
	for field, value := range spec {
		if value == "" {
			spec[field] = nil // removes that of the image before
		}
	}
	return map[string]any{
		"metadata": map[string]any{
			"resourceVersion": h.Metadata.ResourceVersion,
			"labels":          map[string]any{installationLabel: installation},
			"annotations": map[string]any{
				keyAnnotation: r.Key, nameAnnotation: r.Operation, fenceAnnotation: strconv.FormatInt(r.Fence, 10),
			},
		},
		"spec": map[string]any{
			"image":    spec,
			"userData": map[string]any{"name": secret, "namespace": h.Metadata.Namespace},
			// While it has a consumer, nobody else takes the host when it becomes available.
			"consumerRef": map[string]any{"apiVersion": v1alpha3.GroupVersion.String(), "kind": "Machine", "name": r.Machine},
		},
	}
}

// refuse returns why the host cannot be replaced now. The error is permanent if somebody has to
// change the host first. Otherwise, the cause passes by itself.
func (h *host) refuse(r provider.Replacement) error {
	// Only a lower fence on the host proves that the request has not been accepted earlier.
	fence, err := strconv.ParseInt(cmp.Or(h.Metadata.Annotations[fenceAnnotation], "0"), 10, 64)
	switch {
	case err != nil:
		return provider.Permanent(fmt.Errorf("%s has an invalid annotation; correct %s%s", h, fenceAnnotation, thenAgain))
	case r.Fence <= fence:
		return provider.Permanent(fmt.Errorf("%s was replaced for the later operation %q", h, h.Metadata.Annotations[nameAnnotation]))
	}
	if err := h.notReady(r); err != nil {
		return provider.Refused(err)
	}
	return nil
}

func refusedForGood(err error) error { return provider.Refused(provider.Permanent(err)) }

// notReady returns why the operator would not start an installation now.
func (h *host) notReady(r provider.Replacement) error {
	state, status, operation := h.Status.Provisioning.State, h.Status.OperationalStatus, h.Metadata.Annotations[nameAnnotation]
	switch {
	case h.unsuitable(r.Machine) != "":
		return provider.Permanent(fmt.Errorf("%s %s", h, h.unsuitable(r.Machine)))
	case h.latest() != "" && h.failed():
		return nil // another image is what the host needs
	case h.latest() != "" && h.progress(h.latest()).State == provider.Running:
		return fmt.Errorf("%s is being installed for operation %q: %s", h, operation, h.progress(h.latest()).Message)
	}
	switch state {
	case "provisioned", "available", "ready": // ready is available in old versions of the operator
		if status != "" && status != "OK" {
			return fmt.Errorf("%s has the operational status %s: %s", h, status, h.Status.ErrorMessage)
		}
		return nil
	case "", "registering", "inspecting", "match profile", "preparing": // will be available
		return fmt.Errorf("%s is not available yet; its state is %q", h, state)
	}
	return provider.Permanent(fmt.Errorf("%s is %s; wait until it is provisioned or available%s", h, state, thenAgain))
}

const thenAgain = "; then create a new operation"

// unsuitable returns why the host of a Machine cannot be replaced as it is. People do what a message
// says, so none may suggest a change after which the operator wipes a host that is not drained.
func (h *host) unsuitable(machine string) string {
	const keep = "; keep this field, because the operator can wipe the host at once without it, and replace the host by other means"
	consumer := h.Spec.ConsumerRef
	switch {
	case h.Metadata.DeletionTimestamp != nil:
		return "is being deleted; ask who deleted it"
	case h.Spec.ExternallyProvisioned:
		return "is not provisioned by Metal3 (spec.externallyProvisioned)" + keep
	case len(h.Spec.CustomDeploy) > 0:
		return "is not installed from an image (spec.customDeploy)" + keep
	case consumer != (corev1.ObjectReference{}) && !isMachine(consumer, machine):
		return fmt.Sprintf("is used by %s %s (spec.consumerRef); check the providerID of Machine %s, or replace the host through its owner", consumer.Kind, consumer.Name, machine)
	case h.obstacle() != "":
		return h.obstacle() + thenAgain
	}
	return ""
}

// isMachine reports whether a reference names a Machine, in any version of the API.
func isMachine(ref corev1.ObjectReference, name string) bool {
	return ref.GroupVersionKind().GroupKind() == v1alpha3.GroupVersion.WithKind("Machine").GroupKind() && ref.Name == name
}

// obstacle returns what stops the operator from installing a new image. It would install the
// image when the obstacle is gone, at a time when nobody expects it.
func (h *host) obstacle() string {
	_, paused := h.Metadata.Annotations[pausedAnnotation]
	_, detached := h.Metadata.Annotations[detachedAnnotation]
	switch {
	case paused:
		return "is paused; " + askOwner(pausedAnnotation)
	case detached || h.Status.OperationalStatus == "detached":
		return "is detached; " + askOwner(detachedAnnotation)
	case !h.Spec.Online:
		return "is switched off; ask who set spec.online to false whether the host may run"
	}
	for _, annotation := range slices.Sorted(maps.Keys(h.Metadata.Annotations)) {
		if strings.HasPrefix(annotation, rebootPrefix) {
			return "is kept switched off; " + askOwner(annotation)
		}
	}
	return ""
}

// askOwner does not say to remove the annotation: it may hold back a change that wipes the host.
func askOwner(annotation string) string {
	return "ask who set the annotation " + annotation + " to finish their work"
}

// failed reports whether the last attempt to install the image of the host has failed, and the next
// one has not begun. The operator does not abort an attempt for a new image.
func (h *host) failed() bool {
	switch p := h.Status.Provisioning; p.State {
	case "provisioning":
		return h.Status.ErrorType == provisioningError
	case "deprovisioning": // the error is cleared by now, but there is no installed image to remove
		return p.Image.URL == ""
	}
	return h.gaveUp()
}

// gaveUp reports whether the operator has reached its limit of attempts, which it has since v0.14.
func (h *host) gaveUp() bool {
	// The status of the image before stays until the operator has seen the new one.
	return h.Status.ErrorType == provisioningError && h.Status.Provisioning.State == "available" && h.Status.LastAttemptedImage.URL == h.Spec.Image.URL
}

// wiped reports whether the old system is certain to be gone. It may still run while the host is
// deprovisioning, and can boot again from disks that were not cleaned.
func (h *host) wiped() bool {
	return h.Spec.AutomatedCleaningMode != "disabled" && slices.Contains([]string{"available", "ready", "provisioning"}, h.Status.Provisioning.State)
}

// progress returns the progress of an installation.
func (h *host) progress(installation string) provider.Progress {
	s := h.Status
	_, current, _ := strings.Cut(h.Spec.Image.URL, fragment)
	message := ""
	switch {
	case h.Metadata.DeletionTimestamp != nil:
		message = "is being deleted"
	case h.latest() != "" && h.latest() != installation:
		message = fmt.Sprintf("was taken over by operation %q", h.Metadata.Annotations[nameAnnotation])
	case current != installation:
		message = "gets another image: " + h.imageEditor() + " changed spec.image during the installation"
	// The state alone proves nothing: right after the write, it is that of the installation
	// before. Neither does the generation: the operator also writes to the spec.
	case s.Provisioning.State == "provisioned" && s.Provisioning.Image.URL == h.Spec.Image.URL:
		return provider.Progress{State: provider.Succeeded}
	case h.gaveUp():
		message = "could not be installed: " + s.ErrorMessage
	case h.obstacle() != "":
		return provider.Progress{State: provider.Running, Message: h.String() + " " + h.obstacle()}
	case s.ErrorType != "":
		return provider.Progress{State: provider.Running, Message: s.ErrorType + ": " + s.ErrorMessage, OldHostDown: h.wiped()} // the operator tries again
	default:
		return provider.Progress{State: provider.Running, Message: "the host is " + s.Provisioning.State, OldHostDown: h.wiped()}
	}
	return provider.Progress{State: provider.Failed, Message: h.String() + " " + message}
}

// imageEditor returns who wrote the URL of the image.
func (h *host) imageEditor() string {
	for _, entry := range h.Metadata.ManagedFields {
		var owned struct {
			Spec struct {
				Image struct {
					URL *struct{} `json:"f:url"`
				} `json:"f:image"`
			} `json:"f:spec"`
		}
		if entry.FieldsV1 != nil && json.Unmarshal(entry.FieldsV1.GetRawBytes(), &owned) == nil && owned.Spec.Image.URL != nil {
			return entry.Manager
		}
	}
	return "somebody"
}
