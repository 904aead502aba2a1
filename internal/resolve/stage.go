package resolve

import (
	"time"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/legacy"
)

// The stages of an operation for one host. Each says which step is next.
const (
	Unplanned  = ""
	Frozen     = "Frozen"     // the plan is recorded
	Draining   = "Draining"   // the operation has the claim, and the old system runs
	Calling    = "Calling"    // a call has no answer: the host may be wiped
	Installing = "Installing" // the provider has accepted the call
	Returning  = "Returning"  // the provider is done
	Done       = "Done"
)

// StartedAnnotation holds the UID of an operation that has started. Backups and manifests that are
// applied again keep annotations and lose the status. The annotation identifies such a copy.
const StartedAnnotation = "hostformat.unbounded-cloud.io/started"

// MaxAge is how old an operation may be when it is planned: old enough to survive a controller that
// is restarted or away for a while. An older order may no longer be wanted.
const MaxAge = time.Hour

// TargetOf returns the record of the Machine of an operation; nil if there is none yet.
func TargetOf(op *v1alpha3.MachineOperation) *v1alpha3.OperationTarget {
	if op.Spec.MachineRef == "" || len(op.Status.Targets) == 0 {
		return nil
	}
	return &op.Status.Targets[0]
}

// StageOf returns the stage of an unfinished target. What the target has recorded counts more than
// the name that it has stored, which other controllers and earlier releases choose differently.
func StageOf(target *v1alpha3.OperationTarget) string {
	switch {
	case target == nil || target.Input == nil || target.Input.MachineUID == "": // others record no UID
		return Unplanned
	case target.ProviderOperation != nil && target.Stage == Returning:
		return Returning
	case target.ProviderOperation != nil:
		return Installing
	case target.Stage == Draining:
		return Draining
	case target.Attempts > 0:
		return Calling
	}
	return Frozen
}

// RecordFault reports why the record of an unfinished operation or rollout is not continued: it is
// a copy, another controller has begun it, or it is too old to be planned. What remains is our own
// record, none, or a legacy snapshot: an input without a format for which no provider was called.
func RecordFault(op *v1alpha3.MachineOperation, now time.Time) Fault {
	target, summary, started := TargetOf(op), op.Status.Summary, op.Annotations[StartedAnnotation]
	switch {
	case target == nil && len(op.Status.Targets) > 0:
		return Faultf(LegacySnapshot, "another controller or an earlier release has begun this operation, and it is not continued; inspect the hosts that are left, then create a new operation for them (%s)", legacy.HostsLeft(op.Status.Targets))
	case started != "" && (started != string(op.UID) || summary == nil && StageOf(target) == Unplanned):
		return Faultf(RestoredCopy, "the annotation %s says that this operation has started before: it is a copy, or was restored; whether hosts were replaced is not known: inspect them, then create a new operation", StartedAnnotation)
	case StageOf(target) != Unplanned, summary != nil && summary.Total > 0:
		return Fault{}
	case target != nil && (len(op.Status.Targets) > 1 || target.MachineRef != op.Spec.MachineRef || target.Begun() || target.Input != nil && target.Input.ProvisioningFormat != ""):
		return Faultf(LegacySnapshot, "another controller has begun this operation, and whether the host was replaced is not known; inspect it, then create a new operation")
	case !HasSnapshot(op) && now.Sub(op.CreationTimestamp.Time) > MaxAge:
		fault := Faultf(TooOld, "the operation was not planned within %s of its creation, and may no longer be wanted; create a new one", MaxAge)
		if op.Status.Message != "" {
			fault.Message += "; at the end: " + op.Status.Message
		}
		return fault
	}
	return Fault{}
}

// HasSnapshot reports whether an operation has an input from before the format field.
func HasSnapshot(op *v1alpha3.MachineOperation) bool {
	target := TargetOf(op)
	return target != nil && target.Input != nil && target.Input.ProvisioningFormat == ""
}

// IsChild reports whether a rollout has created an operation.
func IsChild(op *v1alpha3.MachineOperation) bool { return op.Labels[v1alpha3.ParentLabel] != "" }

// PlannedPair returns the pair that a target has frozen.
func PlannedPair(target *v1alpha3.OperationTarget) Pair {
	return Pair{TrimImage(target.Input.HostImage), target.Input.ProvisioningFormat}
}

// PlannedHost returns the host that a target has frozen its pair for.
func PlannedHost(target *v1alpha3.OperationTarget) Host {
	return Host{target.Input.Provider, target.Input.ProviderID, target.Input.MachineUID}
}
