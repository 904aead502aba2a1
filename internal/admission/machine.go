package admission

import (
	"gomodules.xyz/jsonpatch/v2"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
)

// machine has the fields of a Machine that rules read.
type machine struct {
	Spec struct {
		Host pair `json:"host"`
	} `json:"spec"`
	Status struct {
		Observed string `json:"observedProvisioningFormat"`
	} `json:"status"`
}

func trimMachine(was, now *machine) []jsonpatch.Operation {
	return trimImage(was.Spec.Host.Image, now.Spec.Host.Image, "/spec/host/image")
}

func (r Rules) validateMachine(was, now *machine) field.ErrorList {
	path := field.NewPath("spec", "host")
	errs := r.validatePair(was.Spec.Host, now.Spec.Host, path)
	if !r.RequireFormat { // which asks the same of every host
		errs = append(errs, declareFormat(was, now, path)...)
	}
	return errs
}

// declareFormat: on a host that runs Ignition, no change may lead to an image without a format.
// The image would be booted with cloud-init, and the host might never come back.
func declareFormat(was, now *machine, path *field.Path) field.ErrorList {
	if now.Status.Observed != string(v1alpha3.Ignition) {
		return nil
	}
	const because = "this host is known to run Ignition (status.observedProvisioningFormat)"
	return undeclared(was.Spec.Host.trimmed(), now.Spec.Host.trimmed(), because, path).WithOrigin("declareFormat")
}
