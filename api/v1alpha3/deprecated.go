package v1alpha3

import "k8s.io/apimachinery/pkg/types"

// This file has what only programs and objects of the first release use.

// Conditions that the first release has set. ConditionWaiting and the stage of the target have
// replaced them.
const (
	ConditionFrozen  = "Frozen"
	ConditionStalled = "Stalled"
)

// MaxTargets is the maximum number of targets of a MachineOperation. The controller writes one.
const MaxTargets = 6000

// Accepted reports whether the provider has accepted the call for this target.
func (t OperationTarget) Accepted() bool {
	return t.ProviderOperation != nil && t.ProviderOperation.OperationID != ""
}

// ProviderReference names one generation of an object of a provider.
type ProviderReference struct {
	// APIGroup is the group of the object's kind.
	APIGroup string `json:"apiGroup"`

	// Kind is the kind of the object.
	Kind string `json:"kind"`

	// Name is the name of the object.
	Name string `json:"name"`

	// UID distinguishes the object from others that had its name.
	UID types.UID `json:"uid"`

	// Generation is the generation of the object.
	// +kubebuilder:validation:Minimum=1
	Generation int64 `json:"generation"`
}
