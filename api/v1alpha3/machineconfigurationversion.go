package v1alpha3

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// The rules below say "x in [y]" instead of "x == y": the API server refuses a CRD if it cannot
// estimate the cost of a rule, and it cannot for two optional values.

// MachineConfigurationVersion is one numbered version of a
// MachineConfiguration. It may be edited until it is deployed. Its name is
// "<configuration>-v<version>".
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:path=machineconfigurationversions,singular=machineconfigurationversion,shortName=mcv,scope=Cluster
// +kubebuilder:metadata:labels="app.kubernetes.io/part-of=hostformat"
// +kubebuilder:printcolumn:name="Version",type=integer,JSONPath=`.spec.version`
// +kubebuilder:printcolumn:name="Image",type=string,JSONPath=`.spec.template.host.image`
// +kubebuilder:printcolumn:name="Format",type=string,JSONPath=`.spec.template.host.provisioningFormat`
// +kubebuilder:printcolumn:name="Deployed",type=boolean,JSONPath=`.status.deployed`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:validation:XValidation:rule=`!oldSelf.?status.?deployed.orValue(false) || self.?spec.?version.orValue(0) in [oldSelf.?spec.?version.orValue(0)]`,fieldPath=".spec.version",reason=FieldValueForbidden,message="may not change because this version is deployed; create the next version instead"
// +kubebuilder:validation:XValidation:rule=`!oldSelf.?status.?deployed.orValue(false) || self.?spec.?template.?host.?image.orValue("") in [oldSelf.?spec.?template.?host.?image.orValue("")]`,fieldPath=".spec.template.host.image",reason=FieldValueForbidden,message="may not change because this version is deployed; create the next version instead"
// +kubebuilder:validation:XValidation:rule=`!oldSelf.?status.?deployed.orValue(false) || self.?spec.?template.?host.?provisioningFormat.orValue("") in [oldSelf.?spec.?template.?host.?provisioningFormat.orValue("")]`,fieldPath=".spec.template.host.provisioningFormat",reason=FieldValueForbidden,message="may not change because this version is deployed; create the next version instead"
// +kubebuilder:validation:XValidation:rule=`!oldSelf.?status.?deployed.orValue(false) || self.?status.?deployed.orValue(false)`,fieldPath=".status.deployed",reason=FieldValueForbidden,message="may not change because this version is deployed; create the next version instead"
type MachineConfigurationVersion struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// +optional
	Spec MachineConfigurationVersionSpec `json:"spec,omitempty"`
	// +optional
	Status MachineConfigurationVersionStatus `json:"status,omitempty"`
}

// MachineConfigurationVersionSpec is the content of one version.
type MachineConfigurationVersionSpec struct {
	// Version is the number of this version.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=2147483647
	Version int32 `json:"version"`

	// Template is the common part of all Machines of this version.
	// +optional
	Template MachineTemplate `json:"template,omitempty"`
}

// MachineConfigurationVersionStatus is the observed state of a version.
type MachineConfigurationVersionStatus struct {
	// Deployed is set before a host is replaced with this version. From then on,
	// the spec is immutable, and this field stays true.
	// +optional
	Deployed bool `json:"deployed,omitempty"`
}

// MachineConfigurationVersionList is a list of MachineConfigurationVersions.
//
// +kubebuilder:object:root=true
type MachineConfigurationVersionList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []MachineConfigurationVersion `json:"items"`
}
