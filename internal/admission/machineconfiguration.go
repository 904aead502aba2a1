package admission

import (
	"gomodules.xyz/jsonpatch/v2"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

// configuration has the fields of a MachineConfiguration that rules read.
type configuration struct {
	Spec struct {
		Template struct {
			Host pair `json:"host"`
		} `json:"template"`
	} `json:"spec"`
}

func trimConfiguration(was, now *configuration) []jsonpatch.Operation {
	return trimImage(was.Spec.Template.Host.Image, now.Spec.Template.Host.Image, "/spec/template/host/image")
}

func (r Rules) validateConfiguration(was, now *configuration) field.ErrorList {
	return r.validatePair(was.Spec.Template.Host, now.Spec.Template.Host, field.NewPath("spec", "template", "host"))
}
