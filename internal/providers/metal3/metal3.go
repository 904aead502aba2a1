// Package metal3 is the provider for hosts that Metal3's baremetal-operator manages.
//
// The BareMetalHost is both the request and its record: one write sets the image and says for
// which operation. The operator then installs the host.
package metal3

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/util/retry"

	"unbounded-cloud.io/hostformat/provider"
)

// Name is the name that Machines have in spec.host.external.provider.
const Name = "Metal3"

var (
	hosts      = schema.GroupVersionResource{Group: "metal3.io", Version: "v1alpha1", Resource: "baremetalhosts"}
	secrets    = corev1.SchemeGroupVersion.WithResource("secrets")
	configMaps = corev1.SchemeGroupVersion.WithResource("configmaps")
)

// secretName matches the names of our Secrets, which a policy in manifests/metal3 requires.
var secretName = regexp.MustCompile(`^hostformat-[a-z2-7]{26}$`)

// newSecretName returns a name that nobody can foresee. So nobody can provide other user data for it.
func newSecretName() string { return "hostformat-" + strings.ToLower(rand.Text()) }

// Provider implements provider.Provider.
type Provider struct {
	Client dynamic.Interface
	// Namespace is that of the ConfigMap with the images.
	Namespace string
}

// Check also tries the write of Replace as a dry run: the API server and the operator's webhook
// know more reasons to refuse it.
func (p *Provider) Check(ctx context.Context, r provider.Replacement) error {
	h, image, err := p.plan(ctx, r)
	if err != nil || image == nil {
		return err
	}
	return p.write(ctx, h, r, image, newSecretName(), metav1.DryRunAll)
}

// Replace writes the image to the BareMetalHost, unless it was written for the same key.
func (p *Provider) Replace(ctx context.Context, r provider.Replacement) (operationID string, err error) {
	// After a conflict, everything is read and checked again.
	err = retry.RetryOnConflict(retry.DefaultRetry, func() error {
		h, image, err := p.plan(ctx, r)
		if err != nil {
			return err
		}
		operationID = strings.Join([]string{h.Metadata.Namespace, h.Metadata.Name, string(h.Metadata.UID), installationOf(r.Key)}, "/")
		if image == nil {
			return nil
		}
		return p.install(ctx, h, r, image)
	})
	return operationID, err
}

// Poll reads the progress from the BareMetalHost.
func (p *Provider) Poll(ctx context.Context, operationID string) (provider.Progress, error) {
	parts := strings.Split(operationID, "/")
	if len(parts) != 4 {
		return provider.Progress{}, provider.Permanent(fmt.Errorf("no installation %q is known", operationID))
	}
	h, err := p.read(ctx, parts[0], parts[1])
	switch {
	case provider.IsPermanent(err):
		return provider.Progress{State: provider.Failed, Message: err.Error()}, nil
	case err != nil:
		return provider.Progress{}, err
	case string(h.Metadata.UID) != parts[2]:
		return provider.Progress{State: provider.Failed, Message: h.String() + " was deleted and created again"}, nil
	}
	return h.progress(parts[3]), nil
}

// plan returns the host, and the image that it gets: none if the request was accepted before. The
// error says why the host is refused.
func (p *Provider) plan(ctx context.Context, r provider.Replacement) (*host, *image, error) {
	namespace, name, err := parseProviderID(r.ProviderID)
	if err != nil {
		return nil, nil, err
	}
	h, err := p.read(ctx, namespace, name)
	if err != nil || h.latest() == installationOf(r.Key) {
		return h, nil, err
	}
	refusal := h.refuse(r)
	if provider.IsPermanent(refusal) {
		return nil, nil, refusal
	}
	// An image that is not known is reported at once, and not when the host is available.
	image, err := p.image(ctx, h, r.Image)
	return h, image, cmp.Or(err, refusal)
}

// image returns the image that a Machine names or, without a name, the one that the host has.
func (p *Provider) image(ctx context.Context, h *host, name string) (*image, error) {
	where, choose := h.String(), h.keepImage
	if name != "" {
		u, err := p.Client.Resource(configMaps).Namespace(p.Namespace).Get(ctx, catalogueName, metav1.GetOptions{})
		if err != nil {
			return nil, err
		}
		list, _, _ := unstructured.NestedString(u.Object, "data", catalogueKey)
		where = "ConfigMap " + p.Namespace + "/" + catalogueName
		choose = func() (*image, error) { return findImage(list, name) }
	}
	image, err := choose()
	if err != nil {
		return nil, refusedForGood(fmt.Errorf("%s: %w; correct this, and create a new operation", where, err))
	}
	return image, nil
}

// read reads a BareMetalHost. The error is permanent if it does not exist.
func (p *Provider) read(ctx context.Context, namespace, name string) (*host, error) {
	u, err := p.Client.Resource(hosts).Namespace(namespace).Get(ctx, name, metav1.GetOptions{})
	switch {
	case apierrors.HasStatusCause(err, metav1.CauseTypeUnexpectedServerResponse):
		return nil, fmt.Errorf("the cluster does not serve BareMetalHosts: %w", err)
	case apierrors.IsNotFound(err):
		return nil, provider.Permanent(fmt.Errorf("BareMetalHost %s/%s does not exist", namespace, name))
	case err != nil:
		return nil, err
	}
	h := &host{}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, h); err != nil {
		return nil, fmt.Errorf("BareMetalHost %s/%s cannot be read: %w", namespace, name, err)
	}
	return h, nil
}

// install stores the user data, and changes the host.
func (p *Provider) install(ctx context.Context, h *host, r provider.Replacement, image *image) error {
	name := newSecretName()
	_, err := p.Client.Resource(secrets).Namespace(h.Metadata.Namespace).Create(ctx, &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "v1", "kind": "Secret", "type": string(corev1.SecretTypeOpaque), "immutable": true,
		"metadata": map[string]any{
			"name":   name,
			"labels": map[string]any{"environment.metal3.io": "baremetal"}, // the operator looks for it
			"ownerReferences": []any{map[string]any{
				"apiVersion": hosts.GroupVersion().String(), "kind": "BareMetalHost", "name": h.Metadata.Name, "uid": string(h.Metadata.UID),
			}},
		},
		"data": map[string]any{"userData": base64.StdEncoding.EncodeToString(r.UserData)},
	}}, metav1.CreateOptions{})
	if err != nil {
		return err
	}
	err = p.write(ctx, h, r, image, name)
	// After any other error, the host can still get the new Secret.
	if answer := apierrors.APIStatus(nil); err == nil || errors.As(err, &answer) && answer.Status().Code < http.StatusInternalServerError {
		p.deleteUnused(ctx, h, name, h.Spec.UserData.Name)
	}
	return err
}

// write writes the image and the name of a Secret to the host, unless the host has changed since it
// was read.
func (p *Provider) write(ctx context.Context, h *host, r provider.Replacement, image *image, secret string, dryRun ...string) error {
	change, err := json.Marshal(h.change(r, image, secret))
	if err != nil {
		return err
	}
	// Fields that the CRD lacks are an error.
	_, err = p.Client.Resource(hosts).Namespace(h.Metadata.Namespace).Patch(ctx, h.Metadata.Name, types.MergePatchType, change,
		metav1.PatchOptions{FieldManager: "hostformat", FieldValidation: metav1.FieldValidationStrict, DryRun: dryRun})
	if apierrors.IsInvalid(err) || apierrors.IsBadRequest(err) {
		return refusedForGood(err)
	}
	return err
}

// deleteUnused deletes those of our Secrets that a host does not boot with. If this fails, they
// are deleted with the host, which owns them.
func (p *Provider) deleteUnused(ctx context.Context, h *host, names ...string) {
	now, err := p.read(ctx, h.Metadata.Namespace, h.Metadata.Name)
	for _, name := range names {
		if err == nil && name != now.Spec.UserData.Name && secretName.MatchString(name) {
			_ = p.Client.Resource(secrets).Namespace(h.Metadata.Namespace).Delete(ctx, name, metav1.DeleteOptions{})
		}
	}
}
