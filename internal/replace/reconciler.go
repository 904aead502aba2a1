// Package replace carries out HostReplace operations with a machineRef: one operation replaces one
// host. Reconciler.step is the table of its steps.
//
// A step can be repeated after a crash, and by another process at the same time: it reads from the
// API server what it depends on, and writes with the resourceVersion that it read. It changes the
// status in memory, and returns a resolve.Objection or a failed request if it is not done.
//
// Three things can keep an operation from starting. People suspend it, a rollout gives it its turn,
// and it needs the claim on its host.
package replace

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/operation"
	"unbounded-cloud.io/hostformat/internal/resolve"
	"unbounded-cloud.io/hostformat/internal/userdata"
	"unbounded-cloud.io/hostformat/provider"
)

// Reconciler replaces the hosts of Machines whose provider it has. It leaves every other
// operation untouched.
type Reconciler struct {
	operation.Controller
	// Providers are those that this process can call, by name. Each gets at most
	// CallsPerProvider calls at the same time, and each call at most CallTimeout.
	Providers        map[string]provider.Provider
	CallsPerProvider int
	CallTimeout      time.Duration
	// UserData is what replaced hosts boot with, and UserDataSecrets the namespace of
	// the Secrets that it may use; empty allows none.
	UserData        *userdata.Template
	UserDataSecrets string
	// ClaimNamespace is where the claims on hosts are kept. All processes that
	// replace the same hosts must have the same one.
	ClaimNamespace string
	// RequireNodes refuses Machines without a Node, and RequireFormat formats that are guesses.
	RequireNodes, RequireFormat bool

	slots     map[string]chan struct{} // limit the calls of each provider
	pods      rest.Interface           // evicts pods
	redactors sync.Map                 // of the unfinished operations, by name
}

// Reconcile takes an operation one step further.
func (r *Reconciler) Reconcile(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
	if err := r.Schema(ctx); err != nil {
		return reconcile.Result{}, err
	}
	op, err := operation.Read(ctx, r.Live, request.Name)
	if apierrors.IsNotFound(err) || err == nil && op.Status.Phase.Finished() {
		r.redactors.Delete(request.Name)
	}
	if err != nil || op.Spec.OperationKind != v1alpha3.HostReplace || op.Spec.MachineRef == "" {
		return reconcile.Result{}, client.IgnoreNotFound(err)
	}
	if op.Status.Phase.Finished() {
		if err := r.release(ctx, op); err != nil {
			return operation.Requeue(0, err)
		}
		return operation.Requeue(op.Expire(ctx, r.Writer, r.Clock.Now()))
	}
	stage := op.Stage()
	return operation.Requeue(r.settle(ctx, op, stage, r.step(ctx, op)))
}

// step takes the step that is due.
func (r *Reconciler) step(ctx context.Context, op *operation.Record) error {
	machine, err := r.accept(ctx, op)
	if err != nil {
		return err
	}
	switch op.Stage() {
	case resolve.Unplanned:
		return r.freeze(ctx, op, machine)
	case resolve.Frozen:
		return r.afterLook(ctx, op, r.claim, r.check)
	case resolve.Draining, resolve.Calling:
		return r.afterLook(ctx, op, r.drain, r.call)
	case resolve.Installing:
		return r.withinNodeTimeout(op, r.install(ctx, op))
	default:
		return r.withinNodeTimeout(op, r.awaitReturn(ctx, op))
	}
}

// accept returns why this process does not work on an operation. For one without a plan, it returns
// the Machine, if that exists.
func (r *Reconciler) accept(ctx context.Context, op *operation.Record) (machine *v1alpha3.Machine, err error) {
	name, needed := "", true
	if op.Stage() != resolve.Unplanned {
		name = op.Target().Input.Provider
	} else if machine, err = get[v1alpha3.Machine](ctx, r.Live, "", op.Spec.MachineRef); err != nil {
		return nil, err
	} else if needed = machine != nil; needed {
		name = resolve.HostOf(machine).Provider
		needed = name != "" || !resolve.IsChild(op.MachineOperation) // the look refuses what would block a rollout
	}
	if needed && r.Providers[name] == nil {
		return nil, resolve.Waits.Because(resolve.NoController, "the operation needs the provider %q, and this controller has: %s", name, cmp.Or(strings.Join(slices.Sorted(maps.Keys(r.Providers)), ", "), "none"))
	}
	return machine, resolve.Fails.On(resolve.RecordFault(op.MachineOperation, r.Clock.Now()))
}

// afterLook takes steps on the way to the call, unless the look objects.
func (r *Reconciler) afterLook(ctx context.Context, op *operation.Record, steps ...func(context.Context, *operation.Record, *sight) error) error {
	seen := &sight{Facts: resolve.Facts{Target: op.Target(), Stage: op.Stage()}}
	if err := r.gather(ctx, op, seen); err != nil {
		return err
	}
	err := resolve.Look(seen.Facts)
	if err == nil || resolve.ObjectionOf(err).Effect == resolve.Waits {
		op.Start(seen.Now)
	}
	for _, step := range steps {
		if err == nil {
			err = step(ctx, op, seen)
		}
	}
	return err
}

// mayBeWiped ends each message after a call without an answer.
const mayBeWiped = "; the host may be wiped, since the provider has not said whether it has accepted the call"

// settle stores what came of the step at a stage, and returns when the next one is due.
func (r *Reconciler) settle(ctx context.Context, op *operation.Record, stage string, outcome error) (time.Duration, error) {
	o, now := resolve.ObjectionOf(outcome), r.Clock.Now()
	untouched := o.Effect == resolve.Defers && !op.Target().Begun()
	switch {
	case apierrors.IsConflict(outcome):
		return 0, outcome
	case o.Reason == resolve.NoController:
		return r.leave(op, o), nil
	case untouched:
		op.Target().Stage, op.Target().Node = resolve.Frozen, nil
	case o.Found() && op.Stage() == resolve.Calling:
		o.Message = resolve.Cut(strings.TrimSuffix(o.Message, mayBeWiped), 900) + mayBeWiped
	}
	err := r.Store(ctx, op, o)
	if err == nil && untouched {
		err = r.release(ctx, op)
	}
	if err == nil && stage == resolve.Unplanned && !o.Found() {
		r.Event(op, corev1.EventTypeNormal, resolve.PairFrozen, op.Status.Message)
	}
	switch {
	case o.Reason == resolve.Suspended, o.Reason == resolve.NotItsTurn && op.Annotations[v1alpha3.ReleasedAnnotation] == "":
		return 0, err // an edit ends these waits
	case o.Found() && !o.Ends():
		return operation.Pause(op.WaitsSince(now), now), err
	case op.Stage() == stage && !op.Status.Phase.Finished(): // the installation goes on
		return operation.Pause(calledAt(op), now), err
	}
	return time.Millisecond, err
}

// leave does not touch an operation for another provider, which another process may have. It looks
// again until the operation is too old: its Machine may have named a wrong provider.
func (r *Reconciler) leave(op *operation.Record, o resolve.Objection) time.Duration {
	if op.Stage() != resolve.Unplanned || r.Clock.Since(op.CreationTimestamp.Time) > resolve.MaxAge {
		return 0
	}
	r.Event(op, corev1.EventTypeNormal, o.Reason, o.Message)
	return time.Minute
}
