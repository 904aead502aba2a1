// Package legacy reads what earlier releases have stored, so that the controllers know only
// today's form of it. It is pure.
package legacy

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/util/intstr"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
)

// The parameters that spec.suspend and spec.rollout have replaced.
const (
	Pause       = "pause"
	MaxInFlight = "maxInFlight"
	MaxFailures = "maxFailures"
)

// Upgrade sets spec.suspend and spec.rollout of an operation from the earlier parameters, in
// memory only. A field that is set wins.
func Upgrade(op *v1alpha3.MachineOperation) {
	spec := &op.Spec
	spec.Suspend = spec.Suspend || paused(op)
	if n := Count(spec.Parameters[MaxInFlight]); n > 0 {
		spec.Rollout = cmp.Or(spec.Rollout, &v1alpha3.Rollout{})
		spec.Rollout.MaxConcurrent = cmp.Or(spec.Rollout.MaxConcurrent, new(intstr.FromInt32(n)))
	}
	if n := Count(spec.Parameters[MaxFailures]); n > 0 {
		spec.Rollout = cmp.Or(spec.Rollout, &v1alpha3.Rollout{})
		spec.Rollout.OnFailure = cmp.Or(spec.Rollout.OnFailure, v1alpha3.ContinueOnFailure)
		spec.Rollout.MaxFailures = cmp.Or(spec.Rollout.MaxFailures, &n)
	}
}

// paused is also true for a misspelt value, which must not start anything. The operations of a
// rollout have a copy of its parameters, and follow the rollout instead.
func paused(op *v1alpha3.MachineOperation) bool {
	pause, set := op.Spec.Parameters[Pause]
	return set && pause != "false" && op.Labels[v1alpha3.ParentLabel] == ""
}

// Count returns the value of MaxInFlight or MaxFailures; 0 if it is not valid.
func Count(text string) int32 {
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil || n < 0 {
		return 0
	}
	return int32(n)
}

// SuspendField names the field that suspends an operation.
func SuspendField(op *v1alpha3.MachineOperation) string {
	if paused(op) {
		return "spec.suspend and spec.parameters.pause"
	}
	return "spec.suspend"
}

// PlannedWithoutNode reports whether the first release has planned an operation. It knew nothing
// of Nodes.
func PlannedWithoutNode(op *v1alpha3.MachineOperation) bool {
	return meta.IsStatusConditionTrue(op.Status.Conditions, v1alpha3.ConditionFrozen)
}

// UsedNames returns the names of the operations that have held a claim of the first release, newest
// first, and whether the claim is such a one. Its history has the former holders as NAME/UID.
func UsedNames(annotations map[string]string, holder, history string) (names []string, found bool) {
	if annotations["hostformat.unbounded-cloud.io/machine"] == "" || strings.HasPrefix(history, "[") || json.Valid([]byte(history)) {
		return nil, false
	}
	for holder := range strings.FieldsSeq(holder + " " + history) {
		name, _, _ := strings.Cut(holder, "/")
		names = append(names, name)
	}
	return names, true
}

// HostsLeft describes the unfinished targets of an operation that has one for each Machine.
func HostsLeft(targets []v1alpha3.OperationTarget) string {
	var begun, untouched []string
	for _, target := range targets {
		switch {
		case target.Phase == v1alpha3.OperationComplete:
		case target.Begun():
			begun = append(begun, target.MachineRef)
		default:
			untouched = append(untouched, target.MachineRef)
		}
	}
	return fmt.Sprintf("may be wiped: %s; not replaced: %s", cmp.Or(strings.Join(begun, ", "), "none"), cmp.Or(strings.Join(untouched, ", "), "none"))
}
