package admission

import (
	"fmt"

	"gomodules.xyz/jsonpatch/v2"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/resolve"
)

// pair is an image and its format, in spec.host of a Machine and spec.template.host of both
// configuration kinds. Targets of operations have them under other names.
type pair struct {
	Image  string `json:"image"`
	Format string `json:"provisioningFormat"`
}

// trimmed is what rules about pairs compare: an image that differs only in the whitespace
// around it has not changed.
func (p pair) trimmed() pair { return pair{resolve.TrimImage(p.Image), p.Format} }

// validatePair applies the rules about values, as far as the values are new.
func (r Rules) validatePair(was, now pair, path *field.Path) field.ErrorList {
	was, now = was.trimmed(), now.trimmed()
	var errs field.ErrorList
	newImage := now.Image != "" && now.Image != was.Image
	if now.Format != was.Format || newImage { // a stored format applies to a new image, too
		errs = append(errs, formatValue(now.Format, path.Child("provisioningFormat"))...)
	}
	if newImage {
		errs = append(errs, imageValue(now.Image, path.Child("image"))...)
		errs = append(errs, quotedImage(now.Image, path.Child("image"))...)
	}
	if r.RequireFormat {
		errs = append(errs, undeclared(was, now, "requireFormat is on", path).WithOrigin("requireFormat")...)
	}
	return errs
}

// undeclared says that a change leads to an image without a format, and why it must not.
func undeclared(was, now pair, because string, path *field.Path) field.ErrorList {
	if now.Image == "" || now.Format != "" || now == was {
		return nil
	}
	return field.ErrorList{field.Required(path.Child("provisioningFormat"), fmt.Sprintf(
		"must be declared because %s and %s selects %q; set it to %s or %s, whichever that image boots with",
		because, path.Child("image"), resolve.Excerpt(now.Image), v1alpha3.CloudInit, v1alpha3.Ignition))}
}

// formatValue: a format must be CloudInit or Ignition, in exactly this spelling. The
// controller refuses the same formats, so the message is in resolve.FormatFault.
func formatValue(format string, path *field.Path) field.ErrorList {
	fault := resolve.FormatFault(format)
	if format == "" || !fault.Found() {
		return nil
	}
	return field.ErrorList{{
		Type: field.ErrorTypeNotSupported, Field: path.String(), BadValue: resolve.Excerpt(format), Detail: fault.Message, Origin: "formatValue",
	}}
}

// imageValue: an image must not have invisible characters, or more than 2,048 bytes. The
// message is in resolve.ImageFault.
func imageValue(image string, path *field.Path) field.ErrorList {
	fault := resolve.ImageFault(image)
	if !fault.Found() {
		return nil
	}
	err := field.Invalid(path, resolve.Excerpt(image), fault.Message)
	if len(image) > v1alpha3.MaxImageBytes {
		err.Type = field.ErrorTypeTooLong
	}
	return field.ErrorList{err.WithOrigin("imageValue")}
}

// quotedImage warns of the quotes that word processors and chats put in place of plain ones.
// It cannot deny them: an image is opaque.
func quotedImage(image string, path *field.Path) field.ErrorList {
	if !resolve.InTypographicQuotes(image) {
		return nil
	}
	return field.ErrorList{field.Invalid(path, image, fmt.Sprintf(
		"the typographic quotes in %q count as part of the image; remove them unless they belong to its name", resolve.Excerpt(image))).WithOrigin(advice)}
}

// trimImage removes the whitespace around a new image, or the field if there is nothing
// else. A stored image is left alone, so that the edit of a label never changes a spec.
func trimImage(was, now, pointer string) []jsonpatch.Operation {
	switch trimmed := resolve.TrimImage(now); {
	case now == was || now == trimmed:
		return nil
	case trimmed == "":
		return []jsonpatch.Operation{jsonpatch.NewOperation("remove", pointer, nil)}
	default:
		return []jsonpatch.Operation{jsonpatch.NewOperation("replace", pointer, trimmed)}
	}
}
