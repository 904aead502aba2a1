package operation

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/tools/events"
	"k8s.io/client-go/util/workqueue"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/metrics"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/resolve"
)

// Controller is what the controllers of single hosts and of rollouts have in common.
type Controller struct {
	// Live reads from the API server, Cache from a cache that may lag.
	Live, Cache client.Reader
	Writer      client.Client
	Recorder    events.EventRecorder
	Clock       clock.PassiveClock
	// Schema reports whether the CRDs lack a field that the controller relies on.
	Schema func(context.Context) error
}

var finished = prometheus.NewCounterVec(prometheus.CounterOpts{
	Name: "hostformat_operations_finished_total",
	Help: "Hosts that this process has replaced (Complete), and operations and rollouts that have failed (Failed). Those that were skipped or deleted do not count.",
}, []string{"phase"})

func init() {
	metrics.Registry.MustRegister(finished)
	// Prometheus sees no increase in a series that begins with 1.
	finished.WithLabelValues(string(v1alpha3.OperationComplete))
	finished.WithLabelValues(string(v1alpha3.OperationFailed))
}

// Store writes the status after a step, with the objection that the step has met, if any.
func (c *Controller) Store(ctx context.Context, op *Record, o resolve.Objection) error {
	if op.was.Phase.Finished() { // by another process, during the step
		return nil
	}
	now := c.Clock.Now()
	switch o.Effect {
	case resolve.Waits:
		op.Wait(o.Reason, o.Message, now)
	case resolve.Defers:
		op.Status.Phase, op.Status.StartedAt = v1alpha3.OperationPending, nil
		op.Wait(o.Reason, o.Message, now)
	case resolve.Fails:
		op.Finish(v1alpha3.OperationFailed, o.Reason, o.Message, now)
	case resolve.Skips:
		op.Finish(v1alpha3.OperationFailed, resolve.Skipped, "not replaced: "+o.Message, now)
	case resolve.UpToDate:
		op.Finish(v1alpha3.OperationComplete, resolve.Skipped, o.Message, now)
	default:
		op.Proceed()
	}
	err := op.Write(ctx, c.Writer)
	switch {
	case apierrors.IsConflict(err), apierrors.IsNotFound(err):
	case err != nil:
		// The webhook judges a plan, and may be what has failed. The condition alone passes it.
		op.Status = *op.was.DeepCopy()
		op.Wait(resolve.KubernetesAPIFailing, err.Error(), now)
		_ = op.Write(ctx, c.Writer) // the first error is returned
	case op.Status.Phase == v1alpha3.OperationFailed:
		c.Event(op, corev1.EventTypeWarning, resolve.HostReplaceFailed, op.Status.Message)
		if o.Effect == resolve.Fails && o.Reason != resolve.Aborted {
			finished.WithLabelValues(string(op.Status.Phase)).Inc()
		}
	case op.Status.Phase == v1alpha3.OperationComplete:
		c.Event(op, corev1.EventTypeNormal, resolve.HostReplaceComplete, op.Status.Message)
		if o.Effect != resolve.UpToDate && op.Target() != nil {
			finished.WithLabelValues(string(op.Status.Phase)).Inc()
		}
	}
	return err
}

// Event records an event of an operation.
func (c *Controller) Event(op *Record, kind string, reason resolve.Reason, message string) {
	c.Recorder.Eventf(op.MachineOperation, nil, kind, string(reason), "Replace", "%s", resolve.Cut(message, 1000))
}

// Patch stores what change does to an object, if anything. It is a conflict if the object has
// changed since it was read.
func Patch(ctx context.Context, writer client.Writer, object client.Object, change func()) error {
	was := object.DeepCopyObject().(client.Object)
	if change(); equality.Semantic.DeepEqual(was, object) {
		return nil
	}
	return writer.Patch(ctx, object, client.MergeFromWithOptions(was, client.MergeFromWithOptimisticLock{}))
}

// The least and the most time until the next look at an operation that waits.
const minPause, maxPause = 200 * time.Millisecond, 15 * time.Second

// Requeue returns the result of a reconcile whose next step is due after some time; 0 means after
// an event. A conflict is no error: the next try reads the newer object.
func Requeue(after time.Duration, err error) (reconcile.Result, error) {
	switch {
	case apierrors.IsConflict(err), apierrors.IsNotFound(err):
		return reconcile.Result{RequeueAfter: minPause}, nil
	case err != nil:
		return reconcile.Result{}, err
	}
	return reconcile.Result{RequeueAfter: after}, nil
}

// RateLimiter delays a reconcile that has failed. That of controller-runtime would leave an
// operation alone for a quarter of an hour after an outage.
func RateLimiter() workqueue.TypedRateLimiter[reconcile.Request] {
	return workqueue.NewTypedItemExponentialFailureRateLimiter[reconcile.Request](50*time.Millisecond, maxPause)
}

// Pause returns the time until the next look at something that has lasted since then.
func Pause(since, now time.Time) time.Duration {
	return min(max(now.Sub(since)/5, minPause), maxPause)
}
