package manifest

import (
	"bytes"
	"cmp"
	stdjson "encoding/json"
	"errors"
	"io"
	"regexp"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/json"
	"sigs.k8s.io/yaml"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/textfile"
)

// Object is a Kubernetes object with all its fields.
type Object struct {
	unstructured.Unstructured
	// Source is its file; empty if it comes from a cluster.
	Source string
}

// Ours reports whether the object is meant to be of our API group.
func (o *Object) Ours() bool {
	group, _, _ := strings.Cut(o.GetAPIVersion(), "/")
	return similar(group, v1alpha3.GroupVersion.Group)
}

// Name returns the name of the object, or the prefix of the name that it will get.
func (o *Object) Name() string { return cmp.Or(o.GetName(), o.GetGenerateName()) }

// Into decodes the object. The error names the field that does not fit.
func (o *Object) Into(typed any) error {
	raw, err := json.Marshal(o.Object)
	return cmp.Or(err, json.Unmarshal(raw, typed))
}

var (
	separator  = regexp.MustCompile(`(?m)^---(\s|$)`)
	apiVersion = regexp.MustCompile(`(?i)\bapiVersion\W*:`)
	kind       = regexp.MustCompile(`(?i)\bkind\W*:`)
	ourType    = regexp.MustCompile(`(?i)\bapiVersion\W*unbounded-cloud\.io|\bkind\W*Machine`)
)

// looksLikeManifest reports whether a text that cannot be parsed is meant to hold objects.
func looksLikeManifest(text []byte) bool {
	text = bytes.ReplaceAll(text, []byte{0}, nil) // UTF-16 without a byte order mark
	return apiVersion.Match(text) && kind.Match(text) || ourType.Match(text)
}

// parse returns the objects of all documents that can be read, and the error of the first that cannot.
func parse(source string, text []byte) (objects []Object, first error) {
	start := 0
	for _, next := range append(separator.FindAllIndex(text, -1), []int{len(text)}) {
		values, err := valuesOf(text[start:next[0]])
		if err != nil && first == nil { // again, with the line numbers of the file
			padding := bytes.Repeat([]byte("\n"), bytes.Count(text[:start], []byte("\n")))
			_, first = valuesOf(append(padding, text[start:next[0]]...))
		}
		found, err := objectsIn(source, values)
		objects, first, start = append(objects, found...), cmp.Or(first, err), next[0]+len("---")
	}
	return objects, first
}

// valuesOf parses a series of JSON values, or one YAML document.
func valuesOf(document []byte) (values []any, _ error) {
	for decoder := stdjson.NewDecoder(bytes.NewReader(document)); ; {
		var value any
		if err := decoder.Decode(&value); errors.Is(err, io.EOF) {
			return values, nil
		} else if err != nil {
			value, err = textfile.Parse(document, yaml.YAMLToJSON)
			if err == nil && len(values) > 0 && bytes.Contains(document[decoder.InputOffset():], []byte("{")) && bytes.HasPrefix(bytes.TrimSpace(document), []byte("{")) {
				return values, errors.New("what follows a JSON object is not JSON") // YAML reads only the first one
			}
			return []any{value}, err
		}
		values = append(values, value)
	}
}

// objectsIn returns the values that are objects, and the items of those that are lists.
func objectsIn(source string, values []any) (objects []Object, first error) {
	for _, value := range values {
		content, _ := value.(map[string]any)
		o := Object{unstructured.Unstructured{Object: content}, source}
		items, isList := value.([]any)
		if o.IsList() && strings.HasSuffix(o.GetKind(), "List") {
			items, isList = content["items"].([]any)
			for _, item := range items { // those of a MachineList need no type of their own
				if fields, ok := item.(map[string]any); ok && fields["kind"] == nil && fields["apiVersion"] == nil {
					fields["apiVersion"], fields["kind"] = o.GetAPIVersion(), strings.TrimSuffix(o.GetKind(), "List")
				}
			}
		}
		switch {
		case isList:
			found, err := objectsIn(source, items)
			objects, first = append(objects, found...), cmp.Or(first, err)
		case strings.HasPrefix(o.GetAPIVersion(), "kustomize.config.k8s.io/"):
		case o.GetAPIVersion() != "" && o.GetKind() != "":
			objects = append(objects, o)
		case namesOurType(content):
			first = cmp.Or(first, errors.New("an object must have the fields apiVersion and kind, in this spelling"))
		}
	}
	return objects, first
}

func namesOurType(content map[string]any) bool {
	for key, value := range content {
		if word, ok := value.(string); ok && !strings.Contains(word, "\n") && ourType.MatchString(key+":"+word) {
			return true
		}
	}
	return false
}
