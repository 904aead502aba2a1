// Package resolve decides which image and format a host gets (resolve.go), and whether it may be
// wiped now (look.go). The controller acts on these decisions, and the plugin explains them.
//
// All of it is pure: a decision depends on its arguments alone. A decision that
// forbids something is a Fault (reasons.go). With its effect on an operation, it is an Objection.
package resolve

import (
	"fmt"

	"k8s.io/apimachinery/pkg/util/validation"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
)

// Source says where one half of a pair comes from.
type Source string

// The sources, as messages name them.
const (
	FromMachine     Source = "machine"         // spec.host of the Machine
	FromTemplate    Source = "template"        // spec.template.host of a version
	FromObservation Source = "observation"     // status.observedProvisioningFormat
	FromFallback    Source = "legacy fallback" // nothing declared, nothing observed
	FromSnapshot    Source = "snapshot"        // the input of an operation's target
	Kept            Source = "kept"            // the image that the host has
)

// Pair is an image with its format. An empty Image keeps the image that the
// host has; the Format is never empty.
type Pair struct {
	Image  string
	Format v1alpha3.ProvisioningFormat
}

// Result is a pair, and where each half comes from.
type Result struct {
	Pair
	ImageSource, FormatSource Source
	// Version names the MachineConfigurationVersion that the image or the format comes
	// from. It is empty for any other source.
	Version string
}

// VersionName returns the name of a version of a configuration. A version with another
// name is never resolved: its label alone could make it one of any configuration.
func VersionName(configuration string, number int64) string {
	return fmt.Sprintf("%s-v%d", configuration, number)
}

// NeedsVersion reports whether resolving the Machine depends on a version of its
// configuration: it refers to one and has no image of its own.
func NeedsVersion(machine *v1alpha3.Machine) bool {
	return machine.Spec.ConfigurationRef != nil && TrimImage(declaredBy(machine).Image) == ""
}

// selectImage returns the image that a Machine selects, without a format.
func selectImage(machine *v1alpha3.Machine, version *v1alpha3.MachineConfigurationVersion) Result {
	if image := TrimImage(declaredBy(machine).Image); image != "" {
		return Result{Pair: Pair{Image: image}, ImageSource: FromMachine}
	}
	if image := TrimImage(templateOf(version).Image); image != "" {
		return Result{Pair: Pair{Image: image}, ImageSource: FromTemplate, Version: version.Name}
	}
	return Result{ImageSource: Kept}
}

// Machine resolves a Machine. The version supplies the template. It is read
// only if the Machine has no image, and may be nil, which is the same as a
// template without an image. A fault is terminal: only an edit can help.
func Machine(machine *v1alpha3.Machine, version *v1alpha3.MachineConfigurationVersion) (Result, Fault) {
	selected, path := selectImage(machine, version), "Machine spec.host.image"
	declared := declaration{declaredBy(machine).ProvisioningFormat, FromMachine, "Machine spec.host.provisioningFormat"}
	template := templateOf(version)
	if selected.ImageSource == FromTemplate {
		path = "MachineConfigurationVersion " + version.Name + " spec.template.host.image"
	}
	// The format of a template belongs to its image. Without any image, it counts only if
	// nothing else says what the host boots with.
	inherits := selected.ImageSource == FromTemplate || selected.ImageSource == Kept && machine.Status.ObservedProvisioningFormat == ""
	if declared.format == "" && template.ProvisioningFormat != "" && inherits {
		declared = declaration{template.ProvisioningFormat, FromTemplate, "MachineConfigurationVersion " + version.Name + " spec.template.host.provisioningFormat"}
		selected.Version = version.Name
	}
	return resolve(selected, path, machine, declared)
}

// Snapshot resolves a target whose input was written before the format field
// existed: the image is the one in the snapshot (none keeps the current one),
// the format is what the Machine says now. Templates have no say.
func Snapshot(hostImage string, machine *v1alpha3.Machine) (Result, Fault) {
	selected := Result{Pair: Pair{Image: TrimImage(hostImage)}, ImageSource: FromSnapshot}
	if selected.Image == "" {
		selected.ImageSource = Kept
	}
	return resolve(selected, "input.hostImage", machine, declaration{declaredBy(machine).ProvisioningFormat, FromMachine, "Machine spec.host.provisioningFormat"})
}

// declaration is the declared format that belongs to the selected image, if any.
type declaration struct {
	format v1alpha3.ProvisioningFormat
	source Source
	path   string
}

// resolve adds the format to an image that has been selected. Messages name the path
// of the image. With a fault, there is no result that could be acted on.
func resolve(result Result, path string, machine *v1alpha3.Machine, declared declaration) (Result, Fault) {
	if fault := ImageFault(result.Image); fault.Found() {
		return Result{}, Faultf(fault.Reason, "%s: %q %s", path, Excerpt(result.Image), fault.Message)
	}
	if declared.format != "" {
		if fault := FormatFault(string(declared.format)); fault.Found() {
			return Result{}, Faultf(fault.Reason, "%s: unsupported value %q: %s", declared.path, Excerpt(string(declared.format)), fault.Message)
		}
		result.Format, result.FormatSource = declared.format, declared.source
		return result, Fault{}
	}

	observed := machine.Status.ObservedProvisioningFormat
	switch fault := FormatFault(string(observed)); {
	case observed == "":
		result.Format, result.FormatSource = v1alpha3.CloudInit, FromFallback
	case fault.Found():
		return Result{}, Faultf(fault.Reason, "Machine status.observedProvisioningFormat: unsupported value %q: %s", Excerpt(string(observed)), fault.Message)
	case observed == v1alpha3.Ignition && result.Image != "":
		return Result{}, Faultf(FormatNotDeclared,
			"Machine spec.host.provisioningFormat: must be declared because the host is known to run Ignition and %s selects %q; set it to %s or %s, whichever the image boots with",
			path, Excerpt(result.Image), v1alpha3.CloudInit, v1alpha3.Ignition)
	default:
		result.Format, result.FormatSource = observed, FromObservation
	}
	return result, Fault{}
}

// String says where both halves of the pair come from, for a message.
func (r Result) String() string {
	image := "current image kept"
	if r.ImageSource != Kept {
		image = "image " + Excerpt(r.Image) + r.from(r.ImageSource)
	}
	return image + ", format " + string(r.Format) + r.from(r.FormatSource)
}

func (r Result) from(source Source) string {
	switch source {
	case FromTemplate:
		return " from MachineConfigurationVersion " + r.Version
	case FromObservation:
		return " observed"
	default:
		return " from " + string(source)
	}
}

func declaredBy(machine *v1alpha3.Machine) v1alpha3.HostTemplate {
	if machine.Spec.Host == nil {
		return v1alpha3.HostTemplate{}
	}
	return machine.Spec.Host.HostTemplate
}

func templateOf(version *v1alpha3.MachineConfigurationVersion) v1alpha3.HostTemplate {
	if version == nil || version.Spec.Template.Host == nil {
		return v1alpha3.HostTemplate{}
	}
	return *version.Spec.Template.Host
}

// GuessFault reports that the format of a pair is a guess, which requireFormat forbids. An
// observation says nothing about another image.
func GuessFault(r Result) Fault {
	switch {
	case r.FormatSource == FromMachine, r.FormatSource == FromTemplate, r.FormatSource == FromObservation && r.Image == "":
		return Fault{}
	case r.Image == "":
		return Faultf(FormatNotDeclared, "Machine spec.host.provisioningFormat: must be declared because requireFormat is on and no agent has reported a format; set it to %s or %s, whichever the host boots with", v1alpha3.CloudInit, v1alpha3.Ignition)
	}
	return Faultf(FormatNotDeclared, "provisioningFormat: must be declared next to image %q because requireFormat is on; set it to %s or %s, whichever the image boots with", Excerpt(r.Image), v1alpha3.CloudInit, v1alpha3.Ignition)
}

// DeliveryFault reports that the controller cannot install a pair that was resolved.
func DeliveryFault(pair Pair) Fault {
	if pair.Format == v1alpha3.Ignition {
		return Fault{IgnitionNotDeliverable, "the image boots with Ignition, and this controller generates cloud-init only"}
	}
	return Fault{}
}

// Provider returns the provider that replaces the host of a Machine, and the
// identifier of the host there. The legacy fields count if spec.host.external
// names no provider.
func Provider(machine *v1alpha3.Machine) (provider, id string) {
	if host := machine.Spec.Host; host != nil && host.External != nil && host.External.Provider != "" {
		return host.External.Provider, host.External.ProviderID
	}
	return machine.Spec.Provider, machine.Spec.ProviderID
}

// NodeNameOf returns the name of the Node of a Machine.
func NodeNameOf(machine *v1alpha3.Machine) string {
	if k := machine.Spec.Kubernetes; k != nil && k.NodeRef != nil {
		return k.NodeRef.Name
	}
	return machine.Name
}

// NamesObject reports whether a reference can be the name of an object at all. The API server
// rejects any other name in a path, which would look like a failed read.
func NamesObject(ref string) bool { return len(validation.IsDNS1123Subdomain(ref)) == 0 }
