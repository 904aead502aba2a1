package replace

import (
	"context"

	"k8s.io/apimachinery/pkg/types"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/metrics"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/operation"
)

// ControllerName is what --controllers calls this controller.
const ControllerName = "hostreplace"

// otherWorkers is how many operations are processed beside those that call a provider.
const otherWorkers = 8

// SetupWithManager adds the controller to a manager, with a cache that has the fields of
// operation.CacheOptions.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager) error {
	r.slots = map[string]chan struct{}{}
	for name := range r.Providers {
		r.slots[name] = make(chan struct{}, r.CallsPerProvider)
	}
	core, err := corev1client.NewForConfigAndClient(mgr.GetConfig(), mgr.GetHTTPClient())
	if err != nil {
		return err
	}
	r.pods = core.RESTClient()
	stored := &inventory{r}
	metrics.Registry.Unregister(stored) // of an earlier manager, in tests
	if err := metrics.Registry.Register(stored); err != nil {
		return err
	}
	return ctrl.NewControllerManagedBy(mgr).
		Named(ControllerName).
		For(operation.New(), builder.WithPredicates(
			predicate.NewPredicateFuncs(concerns),
			// Our own writes to the status do not start the next step. The only annotation in
			// the cache is the one by which a rollout releases an operation.
			predicate.Or[client.Object](predicate.GenerationChangedPredicate{}, predicate.AnnotationChangedPredicate{}),
		)).
		Watches(operation.New(), handler.EnqueueRequestsFromMapFunc(r.children), builder.WithPredicates(predicate.Funcs{
			CreateFunc: func(event.CreateEvent) bool { return false },
			UpdateFunc: func(e event.UpdateEvent) bool {
				return isRollout(e.ObjectNew) && rolloutChanged(e.ObjectOld, e.ObjectNew)
			},
			DeleteFunc: func(e event.DeleteEvent) bool { return isRollout(e.Object) },
		})).
		WithOptions(controller.Options{
			MaxConcurrentReconciles: len(r.Providers)*r.CallsPerProvider + otherWorkers, RateLimiter: operation.RateLimiter(),
		}).
		Complete(r)
}

// concerns reports whether an operation in the cache may need a step.
func concerns(op client.Object) bool {
	b := operation.BriefOf(op)
	return b.Kind == v1alpha3.HostReplace && b.Machine != "" && (!b.Phase.Finished() || b.Expires || len(op.GetFinalizers()) > 0)
}

func isRollout(op client.Object) bool { return operation.BriefOf(op).Machine == "" }

// rolloutChanged reports whether a rollout has changed in a way that its operations follow.
func rolloutChanged(was, now client.Object) bool {
	before, after := operation.BriefOf(was), operation.BriefOf(now)
	return was.GetGeneration() != now.GetGeneration() || before.Stopping != after.Stopping || before.Phase.Finished() != after.Phase.Finished()
}

// children returns the unfinished operations of a rollout that has changed: they follow it
// until a provider has accepted them.
func (r *Reconciler) children(ctx context.Context, rollout client.Object) (requests []reconcile.Request) {
	children, _ := operation.ChildrenOf(ctx, r.Cache, rollout.GetUID())
	for _, child := range children {
		if !child.Phase.Finished() {
			requests = append(requests, reconcile.Request{NamespacedName: types.NamespacedName{Name: child.Name}})
		}
	}
	return requests
}
