package metal3

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3" // unlike sigs.k8s.io/yaml, it does not take the name 8.10 for the number 8.1
)

// The ConfigMap that lists the images, and its key.
const (
	catalogueName = "hostformat-metal3-images"
	catalogueKey  = "images.yaml"
)

// image is an entry of the list, and the spec.image of a host.
type image struct {
	URL          string `json:"url"`
	Checksum     string `json:"checksum"`
	ChecksumType string `json:"checksumType" yaml:"checksumType"`
	Format       string `json:"format"`
}

// findImage returns the image that a Machine names.
func findImage(list, name string) (*image, error) {
	listed := map[string]*image{}
	decoder := yaml.NewDecoder(strings.NewReader(list))
	decoder.KnownFields(true)
	if err := decoder.Decode(&listed); err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%s is invalid: %w", catalogueKey, err)
	}
	i := listed[name]
	if i == nil {
		return nil, fmt.Errorf("image %q is not listed in %s", name, catalogueKey)
	}
	err := i.complete()
	if err == nil && i.ChecksumType == "" && i.Checksum != "" {
		err = errors.New("checksumType is required, because the checksum is a URL")
	}
	if err != nil {
		return nil, fmt.Errorf("image %q: %w", name, err)
	}
	return i, nil
}

// keepImage returns the image that the host has, without the mark of an installation. It needs no
// checksumType: the operator has installed it without.
func (h *host) keepImage() (*image, error) {
	i := h.Spec.Image
	if i.URL == "" {
		return nil, errors.New("it has no spec.image to keep, and the Machine names no image")
	}
	i.URL, _, _ = strings.Cut(i.URL, fragment)
	return &i, i.complete()
}

var (
	webURL = regexp.MustCompile(`^https?://`)
	ociURL = regexp.MustCompile(`^oci://[^/\s]+/\S+$`)
	digest = regexp.MustCompile(`^[0-9A-Fa-f]+$`)
)

// complete refuses images that Metal3 cannot write to a disk. It adds the type of a checksum:
// operators before January 2025 take a checksum without a type for MD5, and find out when
// the host is wiped.
func (i *image) complete() error {
	lengths := map[int]string{32: "md5", 64: "sha256", 128: "sha512"}
	types := []string{"", "auto", "md5", "sha256", "sha512"}
	oci := ociURL.MatchString(i.URL)
	switch {
	case !webURL.MatchString(i.URL) && !oci:
		return fmt.Errorf("url: %q: must begin with http://, https:// or oci://REGISTRY/", i.URL)
	case !slices.Contains([]string{"", "raw", "qcow2", "vdi", "vmdk"}, i.Format):
		return fmt.Errorf("format: %q: must be raw, qcow2, vdi or vmdk", i.Format)
	case !slices.Contains(types, i.ChecksumType):
		return fmt.Errorf("checksumType: %q: must be auto, md5, sha256 or sha512", i.ChecksumType)
	case oci && i.Checksum != "":
		return errors.New("checksum: may not be set for oci://, because the registry has it; to pin the image, end the url with @sha256:DIGEST")
	case oci, webURL.MatchString(i.Checksum):
		return nil
	}
	found := lengths[len(i.Checksum)]
	switch {
	case found == "" || !digest.MatchString(i.Checksum):
		return fmt.Errorf("checksum: %q: must be a URL, or 32, 64 or 128 hexadecimal digits", i.Checksum)
	case slices.Contains(types[2:], i.ChecksumType) && i.ChecksumType != found:
		return fmt.Errorf("checksumType: %q: must be %s, because the checksum has %d digits", i.ChecksumType, found, len(i.Checksum))
	}
	i.ChecksumType, i.Checksum = found, strings.ToLower(i.Checksum) // it is compared as text
	return nil
}
