package admission

import (
	"reflect"

	"gomodules.xyz/jsonpatch/v2"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
)

// version has the fields of a MachineConfigurationVersion that rules read: the whole spec,
// because a deployed version keeps the fields that we do not know, too.
type version struct {
	Metadata struct {
		Labels map[string]string `json:"labels"`
	} `json:"metadata"`
	Spec   map[string]any `json:"spec"`
	Status struct {
		Deployed bool `json:"deployed"`
	} `json:"status"`
}

func (v *version) pair() pair {
	image, _, _ := unstructured.NestedString(v.Spec, "template", "host", "image")
	format, _, _ := unstructured.NestedString(v.Spec, "template", "host", "provisioningFormat")
	return pair{image, format}
}

func trimVersion(was, now *version) []jsonpatch.Operation {
	return trimImage(was.pair().Image, now.pair().Image, "/spec/template/host/image")
}

func (r Rules) validateVersion(was, now *version) field.ErrorList {
	return append(r.validatePair(was.pair(), now.pair(), field.NewPath("spec", "template", "host")), deployedVersion(was, now)...)
}

// deployedVersion: the spec of a deployed version must not change. Neither may the labels by which
// Machines find it, nor the fact that it is deployed.
func deployedVersion(was, now *version) field.ErrorList {
	const detail = "may not change because this version is deployed (status.deployed); create the next version of its configuration instead"
	if !was.Status.Deployed {
		return nil
	}
	var errs field.ErrorList
	if !reflect.DeepEqual(withoutZero(was.Spec), withoutZero(now.Spec)) {
		errs = append(errs, field.Forbidden(field.NewPath("spec"), detail))
	}
	for _, label := range []string{v1alpha3.ConfigurationLabel, v1alpha3.ConfigurationVersionLabel} {
		if now.Metadata.Labels[label] != was.Metadata.Labels[label] {
			errs = append(errs, field.Forbidden(field.NewPath("metadata", "labels").Key(label), detail))
		}
	}
	if !now.Status.Deployed {
		errs = append(errs, field.Forbidden(field.NewPath("status", "deployed"), detail))
	}
	return errs.WithOrigin("deployedVersion")
}

// withoutZero removes what typed clients drop or add when they write an object back: fields
// that are null, false, zero or empty.
func withoutZero(value any) any {
	switch v := value.(type) {
	case map[string]any:
		fields := map[string]any{}
		for name, content := range v {
			if content := withoutZero(content); content != nil {
				fields[name] = content
			}
		}
		if len(fields) > 0 {
			return fields
		}
	case []any:
		items := make([]any, len(v))
		for i := range v {
			items[i] = withoutZero(v[i])
		}
		if len(items) > 0 {
			return items
		}
	default:
		if value != nil && !reflect.ValueOf(value).IsZero() {
			return value
		}
	}
	return nil
}
