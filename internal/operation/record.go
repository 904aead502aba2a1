// Package operation is how the controllers of HostReplace operations read and write them.
// record.go writes a status, controller.go stores what came of a step, and cache.go says what the
// cache keeps.
package operation

import (
	"context"
	"reflect"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/legacy"
	"unbounded-cloud.io/hostformat/internal/resolve"
)

// maxMessage bounds every message that is stored, in bytes.
const maxMessage = 1024

// fieldManager owns the fields that the controllers write. The acceptance of a call has a manager of
// its own, since an apply removes the fields that it leaves out.
const fieldManager, acceptanceManager = "hostformat", "hostformat-acceptance"

// Record is an operation with a status that is changed, and then written.
type Record struct {
	*v1alpha3.MachineOperation
	was *v1alpha3.MachineOperationStatus
}

// Read reads an operation from the API server.
func Read(ctx context.Context, live client.Reader, name string) (*Record, error) {
	op := &v1alpha3.MachineOperation{}
	if err := live.Get(ctx, types.NamespacedName{Name: name}, op); err != nil {
		return nil, err
	}
	return newRecord(op), nil
}

func newRecord(op *v1alpha3.MachineOperation) *Record {
	legacy.Upgrade(op)
	return &Record{op, op.Status.DeepCopy()}
}

// Target returns the record of the Machine; nil if there is none yet, and for a rollout.
func (r *Record) Target() *v1alpha3.OperationTarget { return resolve.TargetOf(r.MachineOperation) }

// Stage says which step of an unfinished operation for one host is next.
func (r *Record) Stage() string { return resolve.StageOf(r.Target()) }

// Say sets the message of the operation.
func (r *Record) Say(message string) { r.Status.Message = resolve.Cut(message, maxMessage) }

// Start says that the operation is in progress. If it has started before, the time stays.
func (r *Record) Start(now time.Time) {
	if r.Status.StartedAt == nil {
		r.Status.StartedAt = Timestamp(now)
		r.Proceed()
	}
	r.Status.Phase = v1alpha3.OperationInProgress
}

// Wait says what the operation waits for. Retries do not change since when it does.
func (r *Record) Wait(reason resolve.Reason, message string, now time.Time) {
	r.Say(message)
	if waiting := meta.FindStatusCondition(r.Status.Conditions, v1alpha3.ConditionWaiting); waiting != nil && intended(resolve.Reason(waiting.Reason)) && !intended(reason) {
		r.Proceed() // the time until the approval and the turn is nobody's fault
	}
	r.SetCondition(v1alpha3.ConditionWaiting, true, reason, message, now)
}

func intended(reason resolve.Reason) bool {
	return reason == resolve.Suspended || reason == resolve.NotItsTurn
}

// WaitsSince returns since when the operation waits, or now if it does not.
func (r *Record) WaitsSince(now time.Time) time.Time {
	if waiting := meta.FindStatusCondition(r.Status.Conditions, v1alpha3.ConditionWaiting); waiting != nil {
		return waiting.LastTransitionTime.Time
	}
	return now
}

// Proceed says that the operation does not wait any more.
func (r *Record) Proceed() {
	meta.RemoveStatusCondition(&r.Status.Conditions, v1alpha3.ConditionWaiting)
}

// Finish sets the final phase. The reason becomes the stage of the target.
func (r *Record) Finish(phase v1alpha3.OperationPhase, reason resolve.Reason, message string, now time.Time) {
	r.Proceed()
	r.Say(message)
	r.Status.Phase, r.Status.CompletedAt = phase, Timestamp(now)
	if r.Spec.MachineRef != "" {
		if r.Target() == nil {
			r.Status.Targets = []v1alpha3.OperationTarget{{MachineRef: r.Spec.MachineRef}}
		}
		r.Target().Stage = string(reason)
	}
	r.SetCondition(v1alpha3.ConditionComplete, phase == v1alpha3.OperationComplete, reason, message, now)
}

// SetCondition sets one of our conditions.
func (r *Record) SetCondition(name string, isTrue bool, reason resolve.Reason, message string, now time.Time) {
	condition := metav1.Condition{
		Type: name, Status: metav1.ConditionFalse, Reason: string(reason), Message: resolve.Cut(message, maxMessage),
		LastTransitionTime: metav1.NewTime(now), ObservedGeneration: r.Generation,
	}
	// kubectl wait ignores a condition of an earlier generation, and a final one is never renewed.
	if name == v1alpha3.ConditionComplete {
		condition.ObservedGeneration = 0
	}
	if isTrue {
		condition.Status = metav1.ConditionTrue
	}
	meta.SetStatusCondition(&r.Status.Conditions, condition)
}

// Mark sets the annotation resolve.StartedAnnotation and the finalizers of the operation. It is a
// conflict if the operation has changed since it was read.
func (r *Record) Mark(ctx context.Context, writer client.Client, finalizers []string) error {
	stored := &metav1.PartialObjectMetadata{ObjectMeta: *r.ObjectMeta.DeepCopy()}
	stored.SetGroupVersionKind(GVK)
	err := Patch(ctx, writer, stored, func() {
		stored.Finalizers = finalizers
		metav1.SetMetaDataAnnotation(&stored.ObjectMeta, resolve.StartedAnnotation, string(r.UID))
	})
	if err == nil {
		r.ObjectMeta = stored.ObjectMeta
	}
	return err
}

// Write stores the status if it has changed. It is a conflict if the operation has changed
// since it was read.
func (r *Record) Write(ctx context.Context, writer client.Client) error {
	if target, s := r.Target(), r.Status; target != nil {
		target.Phase, target.Message, target.StartedAt, target.CompletedAt = s.Phase, s.Message, s.StartedAt, s.CompletedAt
	}
	if reflect.DeepEqual(r.was, &r.Status) {
		return nil
	}
	if err := r.removeShared(ctx, writer); err != nil {
		return err
	}
	ours := r.Status
	ours.Conditions = slices.DeleteFunc(slices.Clone(ours.Conditions), func(c metav1.Condition) bool {
		return c.Type != v1alpha3.ConditionWaiting && c.Type != v1alpha3.ConditionStopping && c.Type != v1alpha3.ConditionComplete
	})
	stored, err := r.apply(ctx, writer, r.ResourceVersion, fieldManager, ours)
	if err == nil {
		r.ResourceVersion, r.was = stored.ResourceVersion, r.Status.DeepCopy()
	}
	return err
}

// removeShared removes startedAt and the condition Waiting if another controller or a restore may
// have written them: an apply removes only the fields of its own manager.
func (r *Record) removeShared(ctx context.Context, writer client.Client) error {
	shared := slices.ContainsFunc(r.ManagedFields, func(m metav1.ManagedFieldsEntry) bool {
		return m.Subresource == "status" && (m.Operation != metav1.ManagedFieldsOperationApply || m.Manager != fieldManager && m.Manager != acceptanceManager)
	})
	was := &v1alpha3.MachineOperation{ObjectMeta: r.ObjectMeta, Status: *r.was}
	now := was.DeepCopy()
	if r.Status.StartedAt == nil {
		now.Status.StartedAt = nil
	}
	if meta.FindStatusCondition(r.Status.Conditions, v1alpha3.ConditionWaiting) == nil {
		meta.RemoveStatusCondition(&now.Status.Conditions, v1alpha3.ConditionWaiting)
	}
	if !shared || equality.Semantic.DeepEqual(was, now) {
		return nil
	}
	err := writer.Status().Patch(ctx, now, client.MergeFromWithOptions(was, client.MergeFromWithOptimisticLock{}))
	r.ResourceVersion = now.ResourceVersion
	return err
}

// Accept stores that a provider has accepted the call, even if the operation has changed meanwhile.
// Afterwards, the record is the operation as it is stored.
func (r *Record) Accept(ctx context.Context, writer client.Client, accepted v1alpha3.ProviderOperation) error {
	stored, err := r.apply(ctx, writer, "", acceptanceManager, v1alpha3.MachineOperationStatus{
		Targets: []v1alpha3.OperationTarget{{MachineRef: r.Spec.MachineRef, ProviderOperation: &accepted}},
	})
	if err == nil {
		*r = *newRecord(stored)
	}
	return err
}

// apply applies fields of a status, and returns the stored operation. Fields of others survive, in
// list elements too. A field that the CRD lacks is an error.
func (r *Record) apply(ctx context.Context, writer client.Client, resourceVersion, manager string, status v1alpha3.MachineOperationStatus) (*v1alpha3.MachineOperation, error) {
	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(&status)
	if err != nil {
		return nil, err
	}
	object := &unstructured.Unstructured{Object: map[string]any{"status": fields}}
	object.SetGroupVersionKind(GVK)
	object.SetName(r.Name)
	object.SetUID(r.UID) // not another operation that has the name meanwhile
	object.SetResourceVersion(resourceVersion)
	if err := writer.Status().Apply(ctx, client.ApplyConfigurationFromUnstructured(object), client.FieldOwner(manager), client.ForceOwnership); err != nil {
		return nil, err
	}
	stored := &v1alpha3.MachineOperation{}
	return stored, runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, stored)
}

// Expire deletes an operation that is Complete when its ttlSecondsAfterFinished has passed,
// and returns how long that takes; 0 if it stays.
func (r *Record) Expire(ctx context.Context, writer client.Client, now time.Time) (time.Duration, error) {
	ttl := r.Spec.TTLSecondsAfterFinished
	if ttl == nil || r.Status.Phase != v1alpha3.OperationComplete || r.Status.CompletedAt == nil || r.DeletionTimestamp != nil {
		return 0, nil
	}
	if r.Status.Summary != nil && r.Status.Summary.Complete == 0 {
		return 0, nil // created again by a GitOps tool, the rollout could replace new Machines
	}
	if left := r.Status.CompletedAt.Add(time.Duration(*ttl) * time.Second).Sub(now); left > 0 {
		return left, nil
	}
	return 0, client.IgnoreNotFound(writer.Delete(ctx, r.MachineOperation, client.Preconditions{UID: &r.UID, ResourceVersion: &r.ResourceVersion}))
}

// Timestamp returns a time as a status stores it, in whole seconds.
func Timestamp(t time.Time) *metav1.Time {
	seconds := metav1.NewTime(t).Rfc3339Copy()
	return &seconds
}
