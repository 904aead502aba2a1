// Package rollout carries out HostReplace operations with a machineSelector: it creates one
// operation for each Machine that matches (children.go), and lets them run one after another.
// plan.go decides, and reconciler.go acts.
package rollout

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/nodes"
	"unbounded-cloud.io/hostformat/internal/operation"
	"unbounded-cloud.io/hostformat/internal/resolve"
)

// Reconciler carries out rollouts. It replaces no host itself.
type Reconciler struct{ operation.Controller }

// SetupWithManager adds the controller to a manager, with a cache that has the fields of
// operation.CacheOptions.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager) error {
	isRollout := predicate.NewPredicateFuncs(func(o client.Object) bool {
		b := operation.BriefOf(o)
		return b.Kind == v1alpha3.HostReplace && b.Machine == ""
	})
	readinessChanged := predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool {
		return nodes.Ready(e.ObjectOld.(*corev1.Node)) != nodes.Ready(e.ObjectNew.(*corev1.Node))
	}}
	return ctrl.NewControllerManagedBy(mgr).
		Named("rollout").
		For(operation.New(), builder.WithPredicates(isRollout, predicate.GenerationChangedPredicate{})).
		Owns(operation.New()).
		Watches(&corev1.Node{}, handler.EnqueueRequestsFromMapFunc(r.unfinished), builder.WithPredicates(readinessChanged)).
		WithOptions(controller.Options{RateLimiter: operation.RateLimiter()}).
		Complete(r)
}

func (r *Reconciler) unfinished(ctx context.Context, _ client.Object) (requests []reconcile.Request) {
	rollouts, _ := operation.UnfinishedRollouts(ctx, r.Cache)
	for _, rollout := range rollouts {
		requests = append(requests, reconcile.Request{NamespacedName: types.NamespacedName{Name: rollout.Name}})
	}
	return requests
}

// Reconcile takes a rollout one step further.
func (r *Reconciler) Reconcile(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
	if err := r.Schema(ctx); err != nil {
		return reconcile.Result{}, err
	}
	op, err := operation.Read(ctx, r.Live, request.Name)
	if err != nil || op.DeletionTimestamp != nil || op.Spec.MachineSelector == nil || op.Spec.OperationKind != v1alpha3.HostReplace {
		return reconcile.Result{}, client.IgnoreNotFound(err)
	}
	now := r.Clock.Now()
	if op.Status.Phase.Finished() {
		return operation.Requeue(op.Expire(ctx, r.Writer, now))
	}
	if err = r.step(ctx, op, now); apierrors.IsConflict(err) {
		return operation.Requeue(0, err)
	}
	o := resolve.ObjectionOf(err)
	if o.Ends() {
		op.SetCondition(v1alpha3.ConditionStopping, true, o.Reason, o.Message, now)
	}
	err = r.Store(ctx, op, o)
	// Events of its operations start the next step. This is for what only time changes.
	after := time.Minute
	if op.Status.Phase.Finished() || o.Found() && o.Reason != resolve.Suspended {
		after = operation.Pause(op.WaitsSince(now), now)
	}
	return operation.Requeue(after, err)
}

// step creates the operations of a rollout, and lets the next ones start.
func (r *Reconciler) step(ctx context.Context, op *operation.Record, now time.Time) error {
	if err := resolve.Fails.On(resolve.RecordFault(op.MachineOperation, now)); err != nil {
		return err
	}
	if op.Status.Summary == nil || op.Status.Summary.Total == 0 {
		if err := r.create(ctx, op); err != nil {
			return err
		}
	}
	children, err := r.children(ctx, op)
	if err != nil {
		return err
	}
	unready, err := operation.UnreadyNodes(ctx, r.Cache)
	if err != nil {
		return err
	}
	p := next(op.MachineOperation, children, unready, now)
	op.Status.Summary, op.Status.Phase = &p.summary, v1alpha3.OperationPending
	if p.summary.Turn != "" {
		op.Start(now)
	}
	if p.stop.Found() { // its operations read this, and end unless a provider has accepted them
		op.SetCondition(v1alpha3.ConditionStopping, true, p.stop.Reason, p.stop.Message, now)
	}
	if err := r.release(ctx, op, p.active); err != nil {
		return err
	}
	progress := fmt.Sprintf("%d of %d hosts replaced, %d failed, %d skipped", p.summary.Complete, p.summary.Total, p.summary.Failed, p.summary.Skipped)
	switch waiting := p.waiting(op.MachineOperation); {
	case p.ended && p.stop.Found():
		return resolve.Fails.Because(p.stop.Reason, "%s; %s", progress, p.stop.Message)
	case p.ended && p.summary.Failed > 0:
		return resolve.Fails.Because(resolve.HostsFailed, "%s", progress)
	case p.ended:
		op.Finish(v1alpha3.OperationComplete, resolve.Done, progress, now)
	case waiting.Found():
		return resolve.Waits.Because(waiting.Reason, "%s; %s", progress, waiting.Message)
	default:
		op.Say(progress)
	}
	return nil
}
