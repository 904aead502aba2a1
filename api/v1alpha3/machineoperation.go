package v1alpha3

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// OperationKind is the action of a MachineOperation.
//
// +kubebuilder:validation:Enum=NodeReboot;AgentUpgrade;AgentReset;HostReboot;HostHardReboot;HostSoftReboot;HostPowerOff;HostPowerOn;HostReplace;HostAllocate;HostRelease
type OperationKind string

// HostReplace reinstalls a host. It is the only kind that hostformat acts on.
const HostReplace OperationKind = "HostReplace"

// OperationPhase is the progress of an operation or of its target.
type OperationPhase string

// The phases. Complete and Failed are final.
const (
	OperationPending    OperationPhase = "Pending"
	OperationInProgress OperationPhase = "InProgress"
	OperationComplete   OperationPhase = "Complete"
	OperationFailed     OperationPhase = "Failed"
)

// Finished reports whether the phase is final. A final phase never changes.
func (p OperationPhase) Finished() bool { return p == OperationComplete || p == OperationFailed }

// Conditions of an operation.
const (
	// ConditionWaiting is True while something holds the operation up. Its reason and its
	// message say what, and lastTransitionTime since when.
	ConditionWaiting = "Waiting"
	// ConditionStopping of an operation with a machineSelector is True when it replaces no
	// further host, and only finishes those that a provider has accepted.
	ConditionStopping = "Stopping"
	// ConditionComplete is True when the operation is Complete, and False when it has Failed.
	ConditionComplete = "Complete"
)

// ParentLabel holds the UID of the operation with a machineSelector that has created an
// operation for one of its Machines.
const ParentLabel = "unbounded-cloud.io/parent-operation-uid"

// ReleasedAnnotation of an operation says when its parent let it start. The parent never
// touches spec.suspend again, so that people can suspend a single host.
const ReleasedAnnotation = "unbounded-cloud.io/released-at"

// MachineOperation is an action on one Machine, or on all that a selector matches. It runs
// once.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:path=machineoperations,singular=machineoperation,shortName=mop,scope=Cluster
// +kubebuilder:metadata:labels="app.kubernetes.io/part-of=hostformat"
// +kubebuilder:printcolumn:name="Machine",type=string,JSONPath=`.spec.machineRef`
// +kubebuilder:printcolumn:name="Image",type=string,JSONPath=`.status.targets[0].input.hostImage`,description="image that is installed; empty keeps the current one"
// +kubebuilder:printcolumn:name="Format",type=string,JSONPath=`.status.targets[0].input.provisioningFormat`
// +kubebuilder:printcolumn:name="Phase",type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name="Stage",type=string,JSONPath=`.status.targets[0].stage`
// +kubebuilder:printcolumn:name="Done",type=integer,JSONPath=`.status.summary.complete`,description="hosts that were replaced by an operation with a machineSelector"
// +kubebuilder:printcolumn:name="Total",type=integer,JSONPath=`.status.summary.total`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:printcolumn:name="Message",type=string,priority=1,JSONPath=`.status.message`
type MachineOperation struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// +optional
	Spec MachineOperationSpec `json:"spec,omitempty"`
	// +optional
	Status MachineOperationStatus `json:"status,omitempty"`
}

// MachineOperationSpec is the action and its Machines. Exactly one of machineRef
// and machineSelector must be set.
//
// +kubebuilder:validation:XValidation:rule="has(self.machineRef) != has(self.machineSelector)",message="exactly one of machineRef and machineSelector must be set"
// +kubebuilder:validation:XValidation:rule="has(self.machineRef) == has(oldSelf.machineRef)",message="machineRef and machineSelector may not change; create a new MachineOperation instead"
type MachineOperationSpec struct {
	// MachineRef names the Machine to act on.
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="may not change; create a new MachineOperation instead"
	// +optional
	MachineRef string `json:"machineRef,omitempty"`

	// MachineSelector selects the Machines to act on by their labels. For a
	// HostReplace it must not be empty, because an empty selector selects the
	// whole fleet. An operation is created for each Machine that matches.
	// +kubebuilder:validation:XValidation:rule="self.?matchLabels.orValue({}) in [oldSelf.?matchLabels.orValue({})] && (has(self.matchExpressions) ? self.matchExpressions : []).map(e, has(e.values) && e.values.size() > 0 ? dyn([e]) : dyn([e.key, e.operator])) in [(has(oldSelf.matchExpressions) ? oldSelf.matchExpressions : []).map(e, has(e.values) && e.values.size() > 0 ? dyn([e]) : dyn([e.key, e.operator]))]",message="may not change; create a new MachineOperation instead"
	// +optional
	MachineSelector *metav1.LabelSelector `json:"machineSelector,omitempty"`

	// OperationKind is the action. hostformat executes only HostReplace.
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="may not change; create a new MachineOperation instead"
	OperationKind OperationKind `json:"operationKind"`

	// Suspend pauses a HostReplace. It has no effect on a host after the provider has
	// accepted the request. The status of a suspended operation shows what it would
	// install. Set this field to false to approve it.
	// +optional
	Suspend bool `json:"suspend,omitempty"`

	// Rollout says how the hosts of a machineSelector are replaced. It can be changed
	// while the operation runs.
	// +optional
	Rollout *Rollout `json:"rollout,omitempty"`

	// Parameters are arguments of the operation kind. A HostReplace reads startTimeout,
	// nodeTimeout, node, controlPlane and reinstall, and refuses unknown keys.
	// docs/reference.md describes them.
	// +optional
	Parameters map[string]string `json:"parameters,omitempty"`

	// TTLSecondsAfterFinished is the time in seconds after which a HostReplace that is
	// Complete is deleted. Without this field, it is kept. An operation that has Failed is
	// always kept.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=2147483647
	// +optional
	TTLSecondsAfterFinished *int32 `json:"ttlSecondsAfterFinished,omitempty"`
}

// FailurePolicy says what a failed host means for the other hosts of a rollout.
//
// +kubebuilder:validation:Enum=Stop;Continue
type FailurePolicy string

// The failure policies.
const (
	StopOnFailure     FailurePolicy = "Stop"
	ContinueOnFailure FailurePolicy = "Continue"
)

// Rollout is the pace at which the hosts of a machineSelector are replaced.
type Rollout struct {
	// MaxConcurrent is how many hosts may be replaced at the same time, as a number or as a
	// percentage of all hosts (rounded down, but at least one). The default is 1. Until the
	// first host is back, it is always 1.
	// +kubebuilder:validation:XIntOrString
	// +kubebuilder:validation:Pattern="^([1-9][0-9]?|100)%$"
	// +kubebuilder:validation:XValidation:rule="type(self) == string || self >= 1",message="must be at least 1; set spec.suspend to true to pause"
	// +optional
	MaxConcurrent *intstr.IntOrString `json:"maxConcurrent,omitempty"`

	// OnFailure says whether further hosts are replaced after one has failed: Stop, the
	// default, or Continue.
	// +optional
	OnFailure FailurePolicy `json:"onFailure,omitempty"`

	// MaxFailures is the number of failed hosts that stops a rollout with onFailure
	// Continue. If not set, the rollout continues after any number of failures.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=2147483647
	// +optional
	MaxFailures *int32 `json:"maxFailures,omitempty"`
}

// MachineOperationStatus is the progress of the operation.
type MachineOperationStatus struct {
	// Phase is the progress of the operation. Complete and Failed are final.
	// +kubebuilder:validation:Enum=Pending;InProgress;Complete;Failed
	// +optional
	Phase OperationPhase `json:"phase,omitempty"`

	// Message explains the phase in one sentence.
	// +optional
	Message string `json:"message,omitempty"`

	// StartedAt is when the operation started. An operation with a machineRef that was
	// suspended starts again when it is resumed.
	// +optional
	StartedAt *metav1.Time `json:"startedAt,omitempty"`

	// CompletedAt is when the operation reached a final phase.
	// +optional
	CompletedAt *metav1.Time `json:"completedAt,omitempty"`

	// ObservedMachineGeneration is always 0. Without it in the CRD, the controller of the first
	// release, which ignores spec.suspend, starts no operation.
	ObservedMachineGeneration int64 `json:"-"`

	// Summary counts the hosts of an operation with a machineSelector.
	// +optional
	Summary *OperationSummary `json:"summary,omitempty"`

	// Targets holds the record of the Machine that the operation replaces. It is empty in
	// an operation with a machineSelector.
	// +listType=map
	// +listMapKey=machineRef
	// +kubebuilder:validation:MaxItems=6000
	// +optional
	Targets []OperationTarget `json:"targets,omitempty"`

	// Conditions are the latest observations of the operation's state.
	// +listType=map
	// +listMapKey=type
	// +optional
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// OperationSummary counts the hosts of an operation with a machineSelector.
type OperationSummary struct {
	// Total is the number of Machines that matched. It is set when each of them has an
	// operation of its own, and does not change any more.
	// +optional
	Total int32 `json:"total,omitempty"`

	// Held is the number of hosts whose turn has not come.
	// +optional
	Held int32 `json:"held"`

	// Active is the number of hosts that are being replaced.
	// +optional
	Active int32 `json:"active"`

	// Complete is the number of hosts that were replaced.
	// +optional
	Complete int32 `json:"complete"`

	// Failed is the number of hosts that could not be replaced.
	// +optional
	Failed int32 `json:"failed"`

	// Skipped is the number of hosts that did not have to be replaced, or were spared.
	// +optional
	Skipped int32 `json:"skipped"`

	// Unready is the number of complete hosts whose Node is not ready any more. Each takes one
	// place of maxConcurrent.
	// +optional
	Unready int32 `json:"unready,omitempty"`

	// Lost is the number of failed hosts that were replaced, and then not ready for nodeTimeout.
	// +optional
	Lost int32 `json:"lost,omitempty"`

	// Deleted is the number of hosts whose operation does not exist any more.
	// +optional
	Deleted int32 `json:"deleted,omitempty"`

	// ActiveMachines names the Machines whose hosts are being replaced, first those for which
	// the provider was called.
	// +listType=atomic
	// +optional
	ActiveMachines []string `json:"activeMachines,omitempty"`

	// Turn names the Machine whose turn came last. Hosts are replaced in the order of the
	// names of their Machines.
	// +optional
	Turn string `json:"turn,omitempty"`

	// FailedMachines names the Machines whose hosts have failed, at most ten.
	// +listType=atomic
	// +optional
	FailedMachines []string `json:"failedMachines,omitempty"`
}

// OperationTarget is the record of the Machine in an operation. Only the webhook can
// prevent that it is removed.
//
// +kubebuilder:validation:XValidation:rule="!has(oldSelf.input) || has(self.input)",fieldPath=".input",message="input may not be removed; a client that drops it is older than the field: upgrade it"
type OperationTarget struct {
	// MachineRef names the Machine.
	MachineRef string `json:"machineRef"`

	// Phase is the progress of this target, with the same values as status.phase.
	// +optional
	Phase OperationPhase `json:"phase,omitempty"`

	// Stage is the current step (Frozen, Draining, Calling, Installing, Returning or
	// Done), the reason of a failure, or Skipped if the host was left as it is.
	// +kubebuilder:validation:XValidation:rule="self != 'CallingProvider' || oldSelf == 'CallingProvider'",message="the controller of the first release may not begin a host because it ignores spec.suspend; upgrade it"
	// +optional
	Stage string `json:"stage,omitempty"`

	// Message explains the stage in one sentence.
	// +optional
	Message string `json:"message,omitempty"`

	// StartedAt is when work on the host began.
	// +optional
	StartedAt *metav1.Time `json:"startedAt,omitempty"`

	// CompletedAt is when this target reached a final phase.
	// +optional
	CompletedAt *metav1.Time `json:"completedAt,omitempty"`

	// ObservedGeneration is always 0. The first release had it.
	ObservedGeneration int64 `json:"-"`

	// FormatSource says where the frozen format comes from: machine, template, observation or
	// legacy fallback.
	// +optional
	FormatSource string `json:"formatSource,omitempty"`

	// Node is what the operation remembers of the Node, from the drain until it is complete.
	// +optional
	Node *NodeRecord `json:"node,omitempty"`

	// Attempts counts the calls to the provider, including unanswered ones.
	// +optional
	Attempts int32 `json:"attempts,omitempty"`

	// LastAttemptAt is when the last call to the provider started.
	// +optional
	LastAttemptAt *metav1.Time `json:"lastAttemptAt,omitempty"`

	// BootID identifies the last known boot of the old system. The host is back
	// when the Node is ready with another one.
	// +optional
	BootID string `json:"bootID,omitempty"`

	// ProviderOperation is the provider's own record of the call.
	// +optional
	ProviderOperation *ProviderOperation `json:"providerOperation,omitempty"`

	// Input is what the host is replaced with. Its image and format are frozen together
	// before any destructive step.
	// +optional
	Input *OperationInput `json:"input,omitempty"`
}

// Begun reports whether a call for this target was made, or may have been.
func (t OperationTarget) Begun() bool { return t.Attempts > 0 || t.ProviderOperation != nil }

// ProviderOperation is the provider's record of a call.
type ProviderOperation struct {
	// Provider is the provider that was called.
	Provider string `json:"provider"`

	// OperationID identifies the call at its provider.
	OperationID string `json:"operationID"`

	// ResumeToken is kept for other clients. hostformat does not use it.
	// +optional
	ResumeToken string `json:"resumeToken,omitempty"`
}

// OperationInput is the frozen pair of image and format, with the Machine that it was
// frozen for. A format without an image is a complete pair that keeps the current image. An
// input without a format was written before the format field existed, and can gain it once.
//
// +kubebuilder:validation:XValidation:rule="has(self.provisioningFormat) || !has(oldSelf.provisioningFormat)",message="input.provisioningFormat is immutable once set; a client that drops it is older than the field: upgrade it"
// +kubebuilder:validation:XValidation:rule=`self.?hostImage.orValue("") in [oldSelf.?hostImage.orValue("")] || !has(oldSelf.hostImage) && !has(oldSelf.provisioningFormat)`,fieldPath=".hostImage",message="is immutable once set"
type OperationInput struct {
	// HostImage is the image to install. An empty image keeps the current one.
	// +kubebuilder:validation:MaxLength=2048
	// +optional
	HostImage string `json:"hostImage,omitempty"`

	// ProvisioningFormat is the format of the image.
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="is immutable once set"
	// +optional
	ProvisioningFormat ProvisioningFormat `json:"provisioningFormat,omitempty"`

	// ProviderRef is kept for other clients. hostformat does not use it.
	// +optional
	ProviderRef *ProviderReference `json:"providerRef,omitempty"`

	// MachineUID is the UID of the Machine when the pair was frozen.
	// +optional
	MachineUID types.UID `json:"machineUID,omitempty"`

	// Provider is the provider of the host when the pair was frozen.
	// +optional
	Provider string `json:"provider,omitempty"`

	// ProviderID is the identifier of the host at its provider when the pair was
	// frozen.
	// +optional
	ProviderID string `json:"providerID,omitempty"`

	// NodeName is the name of the Node that is drained and has to come back. It is empty
	// if there is none.
	// +optional
	NodeName string `json:"nodeName,omitempty"`
}

// MachineOperationList is a list of MachineOperations.
//
// +kubebuilder:object:root=true
type MachineOperationList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []MachineOperation `json:"items"`
}
