package resolve

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/util/intstr"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/legacy"
)

// Facts are what the API server says about the replacement of one host. An object that does not
// exist is nil.
type Facts struct {
	Now                         time.Time
	RequireNodes, RequireFormat bool

	Operation *v1alpha3.MachineOperation
	// Target is the plan: the recorded one, or the one that is about to be recorded.
	Target *v1alpha3.OperationTarget
	// Stage is where the operation was when its step began.
	Stage string
	// Rollout has created the operation.
	Rollout *v1alpha3.MachineOperation

	Machine *v1alpha3.Machine
	// Others are the Machines that may name the same host or the same Node.
	Others []*v1alpha3.Machine
	// Node is the one that the Machine names now.
	Node  *corev1.Node
	Claim Claim
	// Holder has the name of the holder of the claim.
	Holder *v1alpha3.MachineOperation

	// Last reports that the provider is called next. Only then, Current is the operation as it is
	// stored now.
	Last    bool
	Current *v1alpha3.MachineOperation
}

// Look returns the first Objection to wiping a host, or nil. It is asked for the plan, at the
// start, before each drain, and right before each call of the provider.
//
// It never compares the frozen pair with the Machine: that the pair stays is its purpose.
func Look(f Facts) error {
	for _, rule := range []func() error{f.wanted, f.approved, f.inTime, f.machine, f.order, f.node, f.claim, f.alone, f.unchanged} {
		if err := rule(); err != nil {
			return err
		}
	}
	return nil
}

// wanted: nobody has deleted the operation or stopped its rollout. A plan is made in any case, so
// that people see all hosts that are refused, and not only the first.
func (f Facts) wanted() error {
	inRollout := IsChild(f.Operation) && f.Stage != Unplanned
	switch r := f.Rollout; {
	case inRollout && (r == nil || r.DeletionTimestamp != nil):
		return f.spare().Because(RolloutStopped, "the rollout was deleted")
	case inRollout && (r.Status.Phase.Finished() || meta.IsStatusConditionTrue(r.Status.Conditions, v1alpha3.ConditionStopping)):
		return f.spare().Because(RolloutStopped, "the rollout %s has stopped", r.Name)
	case f.Operation.DeletionTimestamp != nil:
		return Fails.Because(Aborted, "the operation was deleted")
	}
	return nil
}

// approved: nothing is suspended, and the turn of the host has come. Until then, no later rule is
// asked: an approval is judged by what is true when it is given.
func (f Facts) approved() error {
	if f.Stage == Unplanned {
		return nil
	}
	op, pair := f.Operation, PlannedPair(f.Target)
	would := fmt.Sprintf("would install image %q with format %s", Excerpt(pair.Image), pair.Format)
	if r := f.Rollout; r != nil {
		switch s := r.Status.Summary; {
		case r.Spec.Suspend:
			return Defers.Because(Suspended, "%s; set %s of the rollout %s to false to start", would, legacy.SuspendField(r), r.Name)
		case s == nil || op.Spec.MachineRef > s.Turn || op.Annotations[v1alpha3.ReleasedAnnotation] == "":
			return Defers.Because(NotItsTurn, "%s when its turn comes in the rollout %s; delete this operation to leave the host out", would, r.Name)
		case s.Unready > 0 && slices.Index(s.ActiveMachines, op.Spec.MachineRef) >= Places(r.Spec.Rollout, *s):
			return Defers.Because(NotItsTurn, "%s when the hosts that the rollout %s has replaced are ready again", would, r.Name)
		}
	}
	if op.Spec.Suspend {
		return Defers.Because(Suspended, "%s; set %s of this operation to false to start", would, legacy.SuspendField(op))
	}
	return nil
}

// inTime: an operation that was blocked for long does not run at an unexpected time.
func (f Facts) inTime() error {
	status, limit := f.Operation.Status, ParametersOf(f.Operation).StartTimeout
	if f.Stage != Unplanned && status.StartedAt != nil && f.Now.Sub(status.StartedAt.Time) > limit {
		return Fails.Because(StartTimeout, "the provider has not accepted the operation within %s; at the end: %s", limit, status.Message)
	}
	return nil
}

// machine: the Machine is the one of the plan, and names the same host and Node.
func (f Facts) machine() error {
	switch m := f.Machine; {
	case m == nil:
		return f.spare().Because(MachineNotFound, "Machine %q does not exist", Excerpt(f.Operation.Spec.MachineRef))
	case m.DeletionTimestamp != nil:
		return f.spare().Because(MachineNotFound, "Machine %q is being deleted", m.Name)
	case m.UID != f.Target.Input.MachineUID:
		return Fails.Because(MachineNotFound, "Machine %q was deleted and created again since the plan; create a new operation", m.Name)
	case HostOf(m) != PlannedHost(f.Target):
		return Fails.Because(MachineChanged, "the Machine names another host than in the plan; create a new operation")
	case HostOf(m).Provider == "":
		return Fails.Because(NoProvider, "Machine %q names no provider; set spec.host.external.provider, or exclude it with the selector", m.Name)
	case f.Target.Input.NodeName != NodeNameOf(m) && (f.Target.Input.NodeName != "" || f.NodeToPlan() != ""):
		return Fails.Because(MachineChanged, "the Machine names Node %q, and the plan was made for %s; create a new operation", NodeNameOf(m), cmp.Or(f.Target.Input.NodeName, "no Node"))
	}
	return nil
}

// order: the controller can carry out what the operation asks for.
func (f Facts) order() error {
	raw, pair := f.Operation.Spec.Parameters, PlannedPair(f.Target)
	_, wrong := ReadParameters(raw)
	unknown, guess := UnknownParameterFault(raw), GuessFault(Result{Pair: pair, FormatSource: Source(f.Target.FormatSource)})
	switch {
	case wrong.Found():
		return f.correctable(wrong)
	case unknown.Found() && f.Stage == Unplanned && !HasSnapshot(f.Operation): // earlier releases ignored them
		return f.correctable(unknown)
	case f.RequireFormat && f.Target.FormatSource == "":
		return Fails.Because(FormatNotDeclared, "requireFormat is on, and an earlier release has made this plan without recording whether its format was declared; create a new operation")
	case f.RequireFormat && guess.Found():
		return Fails.On(guess)
	}
	return Fails.On(DeliveryFault(pair))
}

// node: the Node can be drained, and is no part of the control plane. A host that may be wiped may
// have lost its Node.
func (f Facts) node() error {
	parameters := ParametersOf(f.Operation)
	switch role := controlPlaneRole(f.Node); {
	case f.Node == nil && f.Target.Input.NodeName != "" && parameters.Node == DrainNode && f.Stage != Calling:
		return Fails.Because(NodeNotFound, "Machine %q has no Node %q, so its pods cannot be evicted; correct spec.kubernetes.nodeRef, or create an operation with the parameter node: wait if the Node was deleted, or node: ignore if the host has none", f.Machine.Name, Excerpt(f.Target.Input.NodeName))
	case role != "" && (IsChild(f.Operation) || !parameters.ControlPlane):
		return Fails.Because(ControlPlaneNode, `Node %q belongs to the control plane (role %s), and its etcd member may take longer to return than the Node; create an operation for this Machine alone, with the parameter controlPlane: "true"`, f.Node.Name, role)
	}
	return nil
}

// claim: the operation has the claim on the host or may take it, and is still needed.
func (f Facts) claim() error {
	op := f.Operation
	switch fault := f.Claim.Fault(op, f.Holder); {
	case (f.Stage == Draining || f.Stage == Calling) && !f.Claim.HeldBy(op):
		return Fails.Because(ClaimLost, "the operation does not hold the claim on the host any more (Lease %s, holder %q); create a new operation", PlannedHost(f.Target).ClaimName(), f.Claim.Holder)
	case !IsChild(op) || fault.Reason == NameUsed:
		return Fails.On(fault)
	case fault.Reason == OtherOperation && f.Stage == Unplanned:
		return nil
	case fault.Reason == OtherOperation:
		return Defers.Because(OtherOperation, "MachineOperation %q is replacing this host, and has to finish first", f.Holder.Name)
	case f.Claim.Installed(PlannedPair(f.Target)) && !ParametersOf(op).Reinstall:
		return UpToDate.Because(Skipped, "the host is up to date: it came back with this image and format from its newest replacement")
	default:
		return Skips.On(fault)
	}
}

// alone: no other Machine names the host, or the Node that is drained.
func (f Facts) alone() error {
	for _, other := range f.Others {
		if fault := SharedFault(f.Machine, other); fault.Reason == HostShared || fault.Found() && f.Target.Input.NodeName != "" {
			return f.correctable(fault)
		}
	}
	return nil
}

// unchanged: the operation and its Node are as they were at the end of the drain.
func (f Facts) unchanged() error {
	op, drained := f.Operation, f.Node != nil && f.Target.Input.NodeName != ""
	switch now := f.Current; {
	case !f.Last:
		return nil
	case now == nil || now.UID != op.UID || now.Generation != op.Generation || now.Status.Phase.Finished():
		return Waits.Because(Changed, "the operation was changed right before the call")
	case drained && !f.Node.Spec.Unschedulable:
		return Waits.Because(Changed, "Node %s was uncordoned right before the call, and is drained again", f.Node.Name)
	case drained && f.Stage != Calling && f.Node.Status.NodeInfo.BootID != f.Target.BootID:
		return Waits.Because(Changed, "Node %s has rebooted right before the call, and is drained again", f.Node.Name)
	}
	return nil
}

// spare is the effect on an operation that is not needed any more. In a rollout, this is no
// failure unless the provider was called.
func (f Facts) spare() Effect {
	attempts := f.Target.Attempts
	if f.Last {
		attempts-- // it is recorded, and will not be made
	}
	if IsChild(f.Operation) && attempts <= 0 {
		return Skips
	}
	return Fails
}

// correctable refuses a new plan. One that exists waits until somebody has corrected the fault.
func (f Facts) correctable(fault Fault) error {
	if f.Stage == Unplanned {
		return Fails.Because(fault.Reason, "%s; then create a new operation", fault.Message)
	}
	return Waits.On(fault)
}

// NodeToPlan returns the name of the Node that a plan made now would drain and wait for; nothing if
// there is none to care about.
func (f Facts) NodeToPlan() string {
	if ParametersOf(f.Operation).Node == IgnoreNode || f.Node == nil && !f.RequireNodes {
		return ""
	}
	return NodeNameOf(f.Machine)
}

// controlPlaneRole returns the role by which a Node belongs to the control plane, or nothing. K3s,
// RKE2 and Rancher have members of etcd without the role control-plane.
func controlPlaneRole(node *corev1.Node) string {
	if node != nil {
		for _, role := range []string{"control-plane", "master", "controlplane", "etcd"} {
			if _, found := node.Labels["node-role.kubernetes.io/"+role]; found {
				return role
			}
		}
	}
	return ""
}

// Places returns how many hosts a rollout may replace at the same time: one until the first is back,
// and one less for each replaced host that is not ready any more.
func Places(spec *v1alpha3.Rollout, s v1alpha3.OperationSummary) int {
	limit := 1
	if s.Complete > 0 && spec != nil && spec.MaxConcurrent != nil {
		// The schema allows nothing that cannot be read.
		limit, _ = intstr.GetScaledValueFromIntOrPercent(spec.MaxConcurrent, int(s.Total), false)
	}
	return max(1, limit) - int(s.Unready)
}
