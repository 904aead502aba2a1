package rollout

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/util/sets"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/legacy"
	"unbounded-cloud.io/hostformat/internal/operation"
	"unbounded-cloud.io/hostformat/internal/resolve"
)

// plan is what a rollout does next.
type plan struct {
	summary v1alpha3.OperationSummary
	// stop says why no further host is replaced.
	stop resolve.Fault
	// ended reports whether no host is being replaced, and none will be.
	ended bool
	// These operations have their turn, wait for it, have no plan yet, and have replaced a host
	// that is not ready any more.
	active, queued, unplanned, unready []operation.Brief
}

// next decides about a rollout, given those of its operations that exist, and since when Nodes are
// not ready.
func next(rollout *v1alpha3.MachineOperation, children []operation.Brief, unready map[string]time.Time, now time.Time) plan {
	slices.SortFunc(children, func(a, b operation.Brief) int { return cmp.Compare(a.Machine, b.Machine) })
	p := count(*rollout.Status.Summary, children)
	p.watchReplaced(children, unready, now.Add(-resolve.ParametersOf(rollout).NodeTimeout))
	p.stop = p.stopFault(rollout, children, now)

	s := &p.summary
	if !p.stop.Found() && len(p.unplanned) == 0 && !rollout.Spec.Suspend {
		for len(p.queued) > 0 && len(p.active) < resolve.Places(rollout.Spec.Rollout, *s) {
			s.Turn, p.active, p.queued = p.queued[0].Machine, append(p.active, p.queued[0]), p.queued[1:]
		}
	}
	s.Active, s.Held = int32(len(p.active)), int32(len(p.queued))
	s.Skipped = max(0, s.Total-s.Held-s.Active-s.Complete-s.Failed)
	s.FailedMachines = s.FailedMachines[:min(len(s.FailedMachines), 10)]
	// If places become fewer, the last ones wait. A host that may be wiped cannot give up its place.
	var untouched []string
	for _, child := range p.active {
		if child.Stage == resolve.Frozen || child.Stage == resolve.Draining {
			untouched = append(untouched, child.Machine)
		} else {
			s.ActiveMachines = append(s.ActiveMachines, child.Machine)
		}
	}
	s.ActiveMachines = append(s.ActiveMachines, untouched...)
	// An operation that no controller takes is not waited for.
	p.ended = s.Active+s.Held == 0 || p.stop.Reason == resolve.NoController && int(s.Active+s.Held) == len(p.unplanned)
	return p
}

// count adds to a summary what has become of the hosts that were active. So a host stays counted
// when its operation is deleted, and one that is deleted before its turn is no failure.
func count(was v1alpha3.OperationSummary, children []operation.Brief) plan {
	// Another controller may have created one more while the total was stored.
	total := max(was.Total, int32(len(children)))
	p := plan{summary: v1alpha3.OperationSummary{
		Total: total, Turn: was.Turn, Deleted: total - int32(len(children)), Complete: was.Complete + was.Lost, Failed: was.Failed - was.Lost,
	}}
	s, active := &p.summary, sets.New(was.ActiveMachines...)
	recount := active.Len() != int(was.Active) // an earlier release has not named them
	if recount {
		s.Complete, s.Failed, active = 0, s.Deleted, nil
	}
	for _, child := range children {
		failed := child.Phase == v1alpha3.OperationFailed && child.Stage != string(resolve.Skipped)
		if failed {
			s.FailedMachines = append(s.FailedMachines, child.Machine)
		}
		if !child.Frozen && !child.Phase.Finished() {
			p.unplanned = append(p.unplanned, child)
		}
		switch {
		case child.Machine > was.Turn && !child.Phase.Finished():
			p.queued = append(p.queued, child)
		case !recount && !active.Has(child.Machine):
		case failed:
			s.Failed++
		case replaced(child):
			s.Complete++
		case !child.Phase.Finished():
			p.active = append(p.active, child)
		}
		active.Delete(child.Machine)
	}
	// Those that are left were deleted during their turn. Plans fail before any turn.
	s.FailedMachines = append(s.FailedMachines, sets.List(active)...)
	s.Failed = max(s.Failed+int32(active.Len()), int32(len(s.FailedMachines)))
	return p
}

func replaced(child operation.Brief) bool {
	return child.Phase == v1alpha3.OperationComplete && child.Stage != string(resolve.Skipped)
}

// watchReplaced counts the replaced hosts that are not ready: an image can crash an hour after its
// first boot. A host that has not been ready since the deadline has failed.
func (p *plan) watchReplaced(children []operation.Brief, unready map[string]time.Time, deadline time.Time) {
	s := &p.summary
	for _, child := range children {
		switch since, found := unready[child.Node]; {
		case !found || !replaced(child):
		case since.Before(deadline) && child.Completed.Before(deadline):
			s.Complete, s.Failed, s.Lost = s.Complete-1, s.Failed+1, s.Lost+1
			s.FailedMachines = append(s.FailedMachines, child.Machine)
		default:
			s.Unready++
			p.unready = append(p.unready, child)
		}
	}
}

// stopFault says why no further host is replaced. A rollout that has stopped stays stopped.
func (p *plan) stopFault(rollout *v1alpha3.MachineOperation, children []operation.Brief, now time.Time) resolve.Fault {
	for _, child := range p.unplanned {
		if child.Waiting == "" && now.Sub(child.Created) > resolve.MaxAge {
			return resolve.Faultf(resolve.NoController, "no controller has taken operation %s within %s; run one with the provider %q, then create a new rollout", child.Name, resolve.MaxAge, child.Provider)
		}
	}
	for _, child := range children {
		if child.Stage == string(resolve.NameUsed) {
			return resolve.Faultf(resolve.NameUsed, "a rollout of the same name has replaced the host of Machine %q before; create a rollout with another name", child.Machine)
		}
	}
	if stopping := meta.FindStatusCondition(rollout.Status.Conditions, v1alpha3.ConditionStopping); stopping != nil {
		return resolve.Fault{Reason: resolve.Reason(stopping.Reason), Message: stopping.Message}
	}
	s, spec := p.summary, cmp.Or(rollout.Spec.Rollout, &v1alpha3.Rollout{})
	if s.Failed > 0 && (spec.OnFailure != v1alpha3.ContinueOnFailure || spec.MaxFailures != nil && s.Failed >= *spec.MaxFailures) {
		return resolve.Faultf(resolve.HostsFailed, "stopped because hosts have failed (%s)", cmp.Or(resolve.Cut(strings.Join(s.FailedMachines, ", "), 400), "deleted operations"))
	}
	return resolve.Fault{}
}

// waiting says what holds a rollout up, other than a host that is being replaced.
func (p *plan) waiting(rollout *v1alpha3.MachineOperation) resolve.Fault {
	switch {
	case len(p.unplanned) > 0 && p.unplanned[0].Waiting != "":
		return resolve.Faultf(resolve.Planning, "operation %s has no plan yet: %s", p.unplanned[0].Name, p.unplanned[0].Why)
	case len(p.unplanned) > 0:
		return resolve.Faultf(resolve.Planning, "the host of Machine %q has to be planned by a controller with its provider, %q", p.unplanned[0].Machine, p.unplanned[0].Provider)
	case rollout.Spec.Suspend:
		return resolve.Faultf(resolve.Suspended, "set %s to false to continue", legacy.SuspendField(rollout))
	case len(p.unready) > 0:
		return resolve.Faultf(resolve.NodeNotReady, "Node %s is not ready any more after its replacement, and takes the place of the next host; repair it, or delete operation %s to continue without it", p.unready[0].Node, p.unready[0].Name)
	}
	for _, child := range p.active {
		if child.Waiting == resolve.OtherOperation || child.Waiting == resolve.Suspended && child.Released && child.Suspended {
			return resolve.Faultf(child.Waiting, "operation %s has its turn, and waits: %s", child.Name, child.Why)
		}
	}
	return resolve.Fault{}
}
