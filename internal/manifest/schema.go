package manifest

import (
	"context"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/kube-openapi/pkg/validation/spec"
	"k8s.io/kube-openapi/pkg/validation/strfmt"
	"k8s.io/kube-openapi/pkg/validation/validate"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/manifests/crds"
)

// Schema is what a CRD says of the fields of its kind.
type Schema struct{ root *spec.Schema }

// ReadSchemas returns the schemas of our API version by kind: those of the CRDs in a folder or,
// without one, those of this project.
func ReadSchemas(ctx context.Context, folder string) (map[string]Schema, error) {
	objects, err := readCRDs(ctx, folder)
	if err != nil {
		return nil, err
	}
	schemas := map[string]Schema{}
	for _, o := range objects {
		var crd struct {
			Spec struct {
				Group    string          `json:"group"`
				Names    metav1.TypeMeta `json:"names"`
				Versions []struct {
					Name   string                  `json:"name"`
					Schema map[string]*spec.Schema `json:"schema"`
				} `json:"versions"`
			} `json:"spec"`
		}
		if o.GetKind() != "CustomResourceDefinition" {
			continue
		}
		if err := o.Into(&crd); err != nil {
			return nil, fmt.Errorf("%s: %w", o.Source, err)
		}
		for _, version := range crd.Spec.Versions {
			if root := version.Schema["openAPIV3Schema"]; root != nil && crd.Spec.Group+"/"+version.Name == v1alpha3.GroupVersion.String() {
				schemas[crd.Spec.Names.Kind] = Schema{withMetadata(root)}
			}
		}
	}
	return schemas, nil
}

func readCRDs(ctx context.Context, folder string) ([]Object, error) {
	if folder != "" {
		return Files{Names: []string{folder}}.Read(ctx)
	}
	var all []byte
	names, _ := fs.Glob(crds.Files, "*")
	for _, name := range names {
		text, _ := crds.Files.ReadFile(name) // it is embedded
		all = append(append(all, "\n---\n"...), text...)
	}
	return parse("", all)
}

// withMetadata adds the fields that every object has. A CRD does not have to list them.
func withMetadata(root *spec.Schema) *spec.Schema {
	metadata := &spec.Schema{}
	for name := range (metav1.ObjectMeta{}).SwaggerDoc() {
		metadata.SetProperty(name, spec.Schema{})
	}
	delete(metadata.Properties, "") // the description of the type
	return root.SetProperty("apiVersion", spec.Schema{}).SetProperty("kind", spec.Schema{}).SetProperty("metadata", *metadata)
}

// UnknownField is a field that a schema does not have.
type UnknownField struct {
	Path string
	// Meant is the path of a known field with a similar name, or with the same name one level
	// higher or lower; empty if there is none.
	Meant string
}

// Check returns the fields that the API server would drop when the object is created, and the
// values that it would refuse. It does not apply CEL rules.
func (s Schema) Check(o Object) (unknown []UnknownField, invalid []error) {
	content := o.DeepCopy().Object
	delete(content, "status")
	unknown = walk(content, place{schema: s.root})
	return unknown, validate.NewSchemaValidator(s.root, nil, "", strfmt.Default).Validate(content).Errors
}

// place is a position in a schema.
type place struct {
	schema *spec.Schema
	path   string
	parent *place
}

func (p place) child(name string) string { return strings.TrimPrefix(p.path+"."+name, ".") }

// walk returns the unknown fields of a value. As the API server does, it removes those that are null.
func walk(value any, at place) (unknown []UnknownField) {
	if list, ok := value.([]any); ok && at.schema.Items != nil && at.schema.Items.Schema != nil {
		for i, item := range list {
			unknown = append(unknown, walk(item, place{at.schema.Items.Schema, fmt.Sprintf("%s[%d]", at.path, i), at.parent})...)
		}
	}
	object, _ := value.(map[string]any)
	open, _ := at.schema.Extensions.GetBool("x-kubernetes-preserve-unknown-fields")
	for _, name := range slices.Sorted(maps.Keys(object)) {
		if known, ok := at.schema.Properties[name]; ok {
			unknown = append(unknown, walk(object[name], place{&known, at.child(name), &at})...)
		} else if !open && len(at.schema.Properties) > 0 {
			unknown = append(unknown, UnknownField{at.child(name), at.meant(name)})
		}
		if object[name] == nil {
			delete(object, name)
		}
	}
	return unknown
}

func (p place) meant(name string) string {
	fields := slices.Sorted(maps.Keys(p.schema.Properties))
	for _, known := range fields {
		if strings.EqualFold(name, known) {
			return p.child(known)
		}
	}
	for _, known := range fields {
		if similar(name, known) || len(name) > 4 && strings.Contains(strings.ToLower(known), strings.ToLower(name)) {
			return p.child(known)
		}
		if _, below := p.schema.Properties[known].Properties[name]; below {
			return p.child(known + "." + name)
		}
	}
	if p.parent != nil {
		if _, above := p.parent.schema.Properties[name]; above {
			return p.parent.child(name)
		}
	}
	return ""
}

// similar reports whether two names differ only in their case and by a typo.
func similar(a, b string) bool { return within(2, strings.ToLower(a), strings.ToLower(b)) }

// within reports whether the edit distance of two texts is at most a small number.
func within(edits int, a, b string) bool {
	switch {
	case edits < 0 || a == "" || b == "":
		return len(a)+len(b) <= edits
	case a[0] == b[0]:
		return within(edits, a[1:], b[1:])
	}
	return within(edits-1, a[1:], b) || within(edits-1, a, b[1:]) || within(edits-1, a[1:], b[1:])
}
