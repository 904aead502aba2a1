package replace

import (
	"cmp"
	"context"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/operation"
	"unbounded-cloud.io/hostformat/internal/resolve"
	"unbounded-cloud.io/hostformat/provider"
)

// check asks the provider whether it would accept the host now, before any pod is evicted.
func (r *Reconciler) check(ctx context.Context, op *operation.Record, seen *sight) error {
	userData, err := r.render(ctx, op)
	if err != nil {
		return err
	}
	if err := r.askCheck(ctx, op, seen.Target, request(op, seen.Target, seen.Claim, userData)); err != nil {
		return err
	}
	op.Target().Stage = resolve.Draining
	op.Say("the provider would accept the host")
	return nil
}

// call records an attempt, looks once more, and makes the provider install the host.
func (r *Reconciler) call(ctx context.Context, op *operation.Record, seen *sight) error {
	target := op.Target()
	userData, err := r.render(ctx, op)
	if err != nil {
		return err
	}
	free, err := r.takeSlot(target)
	if err != nil {
		return err
	}
	defer free()

	before := *target
	if err := r.recordAttempt(ctx, op); err != nil {
		*target = before
		return err
	}
	if err := r.lastLook(ctx, op, seen); err != nil {
		return cmp.Or(r.undoAttempt(context.WithoutCancel(ctx), op, before), err)
	}
	accepted := v1alpha3.ProviderOperation{Provider: target.Input.Provider}
	err = r.ask(ctx, op, target, "replace", func(ctx context.Context, p provider.Provider) (err error) {
		accepted.OperationID, err = p.Replace(ctx, request(op, target, seen.Claim, userData))
		if provider.IsRefused(err) {
			target.Stage = resolve.Draining // the old system runs, even if it has rebooted
		}
		return err
	})
	if err != nil {
		return err
	}
	// The host is being wiped now, whatever happens to the operation. If the answer cannot be
	// stored, the next call with this key returns the same one.
	r.Event(op, corev1.EventTypeNormal, resolve.HostReplaceStarted, "the provider has accepted the replacement")
	err = insist(func() error { return op.Accept(context.WithoutCancel(ctx), r.Writer, accepted) })
	if op.Stage() == resolve.Installing {
		op.Target().Stage = resolve.Installing
		op.Say(installing)
	}
	r.publish(ctx, seen.Machine, target, seen.Claim)
	return err
}

// recordAttempt comes before the call: after a crash, the host may be wiped.
func (r *Reconciler) recordAttempt(ctx context.Context, op *operation.Record) error {
	target := op.Target()
	if target.Attempts == 0 { // later, the status keeps the error of the last attempt
		op.Say("the provider is being called")
	}
	target.Stage, target.Attempts, target.LastAttemptAt = resolve.Calling, target.Attempts+1, operation.Timestamp(r.Clock.Now())
	return op.Write(ctx, r.Writer)
}

// lastLook enters the call in the claim, which uses up the name of the operation, and then looks
// again, so that no write stands between the look and the call. An objection removes the entry.
func (r *Reconciler) lastLook(ctx context.Context, op *operation.Record, seen *sight) error {
	was := seen.Claim
	seen.Claim = was.CalledBy(op.MachineOperation, resolve.PlannedPair(seen.Target), r.Clock.Now(), false)
	if err := r.writeClaim(ctx, seen.lease, seen.Claim); err != nil {
		return err
	}
	last := &sight{Facts: resolve.Facts{Target: seen.Target, Stage: seen.Stage, Last: true}}
	err := r.gather(ctx, op, last)
	if err == nil {
		err = resolve.Look(last.Facts)
	}
	if err != nil {
		// After a conflict, the entry is that of another process. An entry too many is the safe side.
		_ = r.writeClaim(context.WithoutCancel(ctx), seen.lease, was)
	}
	return err
}

// undoAttempt removes the record of an attempt that was not made, unless another process has made one
// since. It reads the operation again: an edit of it may be what has prevented the call.
func (r *Reconciler) undoAttempt(ctx context.Context, op *operation.Record, before v1alpha3.OperationTarget) error {
	return insist(func() error {
		current, err := operation.Read(ctx, r.Live, op.Name)
		switch {
		case apierrors.IsNotFound(err), err == nil && (current.UID != op.UID || current.Status.Phase.Finished()):
			return r.giveBack(ctx, op) // the process that has ended it saw the attempt
		case err != nil:
			return err
		case current.Stage() != resolve.Calling || current.Target().Attempts != before.Attempts+1:
			return nil
		}
		*current.Target() = before
		if err = current.Write(ctx, r.Writer); err == nil {
			*op = *current
		}
		return err
	})
}
