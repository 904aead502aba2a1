package resolve

import "fmt"

// Reason classifies a decision or an event in one word. Conditions, Events, the
// stage of a target that failed, and the plugin show it. docs/runbook.md and
// docs/reference.md say what to do about those that people see.
type Reason string

// The reasons, each with what it means.
const (
	// Of an operation that may not start.
	TooOld                 Reason = "TooOld"                 // not started within an hour
	InvalidSelection       Reason = "InvalidSelection"       // machineSelector is not a selector, or is empty
	NothingSelected        Reason = "NothingSelected"        // no Machine matches
	InvalidParameters      Reason = "InvalidParameters"      // spec.parameters has a wrong value or an unknown key
	NoProvider             Reason = "NoProvider"             // a Machine of a rollout names no provider
	RestoredCopy           Reason = "RestoredCopy"           // a copy of an operation that started before
	LegacySnapshot         Reason = "LegacySnapshot"         // another controller has begun the operation
	IgnitionNotDeliverable Reason = "IgnitionNotDeliverable" // the controller generates cloud-init only

	// Of a Machine: nothing can be resolved until somebody edits an object.
	FormatNotDeclared Reason = "FormatNotDeclared" // an image without a format on a host that runs Ignition
	InvalidFormat     Reason = "InvalidFormat"     // a format that is neither CloudInit nor Ignition
	InvalidImage      Reason = "InvalidImage"      // an image that is too long or has an invisible character
	VersionNotFound   Reason = "VersionNotFound"   // spec.configurationRef leads to no version
	VersionMismatch   Reason = "VersionMismatch"   // the version contradicts its name or its label
	VersionDeleting   Reason = "VersionDeleting"   // the pinned version is being deleted

	// Of the claim on a host.
	HostShared     Reason = "HostShared"     // two Machines name one host
	NodeShared     Reason = "NodeShared"     // two Machines name one Node
	OtherOperation Reason = "OtherOperation" // an unfinished operation holds the claim
	NameUsed       Reason = "NameUsed"       // an operation of this name has replaced the host before
	OlderOperation Reason = "OlderOperation" // a later operation has replaced the host before
	ClaimLost      Reason = "ClaimLost"      // the operation no longer holds the claim

	// Of an operation that has failed later.
	MachineNotFound   Reason = "MachineNotFound"   // the Machine does not exist, or is being deleted
	MachineChanged    Reason = "MachineChanged"    // the Machine names another host or Node than in the plan
	Aborted           Reason = "Aborted"           // somebody has deleted the operation
	InvalidUserData   Reason = "InvalidUserData"   // the template of the user data lacks something for the Machine
	UserDataTooLarge  Reason = "UserDataTooLarge"  // the user data exceeds what a host accepts
	NodeNotFound      Reason = "NodeNotFound"      // the Machine has no Node
	ControlPlaneNode  Reason = "ControlPlaneNode"  // the Node belongs to the control plane
	ProviderRefused   Reason = "ProviderRefused"   // the provider refuses the replacement for good
	ProviderFailed    Reason = "ProviderFailed"    // the installation has failed
	StartTimeout      Reason = "StartTimeout"      // the provider has not accepted the operation in time
	NodeTimeout       Reason = "NodeTimeout"       // the host has not come back in time
	HostsFailed       Reason = "HostsFailed"       // hosts of a rollout have failed
	NoController      Reason = "NoController"      // no controller has taken an operation of a rollout
	Skipped           Reason = "Skipped"           // the host did not have to be replaced, or was spared
	RolloutStopped    Reason = "RolloutStopped"    // the rollout replaces no further host
	ChildNameConflict Reason = "ChildNameConflict" // another operation has the name of one of a rollout

	// Of an operation that waits (condition Waiting).
	Suspended            Reason = "Suspended"            // spec.suspend is true, here or in the rollout
	NotItsTurn           Reason = "NotItsTurn"           // the rollout has not come to this host
	VersionPending       Reason = "VersionPending"       // the newest version lacks the current template
	Changed              Reason = "Changed"              // the operation or its Node has changed right before the call
	Planning             Reason = "Planning"             // an operation of the rollout has no plan yet
	ProviderBusy         Reason = "ProviderBusy"         // all calls that the provider may have at once are outstanding
	ProviderFailing      Reason = "ProviderFailing"      // the calls of the provider fail, and are repeated
	DisruptionBudget     Reason = "DisruptionBudget"     // a budget denies an eviction
	EvictionRefused      Reason = "EvictionRefused"      // something else refuses an eviction
	VolumesAttached      Reason = "VolumesAttached"      // volumes of evicted pods are not detached yet
	PodsTerminating      Reason = "PodsTerminating"      // evicted pods have not ended yet
	NodeNotReady         Reason = "NodeNotReady"         // the host was installed, and is not back yet
	NodeStarting         Reason = "NodeStarting"         // the Node is back, and cannot take pods yet
	KubernetesAPIFailing Reason = "KubernetesAPIFailing" // an object cannot be read or written

	// Of an Event.
	HostReplaceStarted  Reason = "HostReplaceStarted"  // the provider has accepted the replacement
	HostReplaceComplete Reason = "HostReplaceComplete" // the operation is complete
	HostReplaceFailed   Reason = "HostReplaceFailed"   // the operation has failed
	NodeRestored        Reason = "NodeRestored"        // a Node that was deleted has got its labels and taints back
	PairFrozen          Reason = "PairFrozen"          // the pair of image and format is recorded

	// Of a MachineConfiguration.
	VersionCurrent Reason = "VersionCurrent" // the newest version has the template of the configuration
	NameTaken      Reason = "NameTaken"      // another object has the name of the next version
	VersionRefused Reason = "VersionRefused" // the API server does not accept the next version
	StatusLost     Reason = "StatusLost"     // the configuration was restored without its status
)

// Fault says why something may not be done. The zero value is no fault.
type Fault struct {
	Reason Reason
	// Message is a sentence for people: where, what, and what to do next.
	Message string
}

// Found reports whether there is a fault.
func (f Fault) Found() bool { return f.Reason != "" }

// Faultf returns a fault with a formatted message.
func Faultf(reason Reason, format string, args ...any) Fault {
	return Fault{reason, fmt.Sprintf(format, args...)}
}
