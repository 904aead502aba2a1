package replace

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/log"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/operation"
	"unbounded-cloud.io/hostformat/internal/resolve"
	"unbounded-cloud.io/hostformat/provider"
)

// request returns what the provider is called with.
func request(op *operation.Record, target *v1alpha3.OperationTarget, claim resolve.Claim, userData []byte) provider.Replacement {
	pair := resolve.PlannedPair(target)
	r := provider.Replacement{
		Key: string(op.UID) + "/" + target.MachineRef, Machine: target.MachineRef, ProviderID: target.Input.ProviderID,
		Image: pair.Image, Format: string(pair.Format), Operation: op.Name, Fence: int64(claim.Fence), UserData: userData,
	}
	r.Target = provider.Target{Key: r.Key, Machine: r.Machine, ProviderID: r.ProviderID}
	return r
}

// takeSlot returns how to give the slot back. Without a free one, it waits for none: a provider
// that hangs must not hold up the operations of others.
func (r *Reconciler) takeSlot(target *v1alpha3.OperationTarget) (free func(), err error) {
	slot := r.slots[target.Input.Provider]
	select {
	case slot <- struct{}{}:
		return func() { <-slot }, nil
	default:
		return nil, resolve.Waits.Because(resolve.ProviderBusy, "provider %s has %d other calls to answer", target.Input.Provider, cap(slot))
	}
}

func (r *Reconciler) askCheck(ctx context.Context, op *operation.Record, target *v1alpha3.OperationTarget, request provider.Replacement) error {
	checker, can := provider.AsChecker(r.Providers[target.Input.Provider])
	if !can {
		return nil
	}
	free, err := r.takeSlot(target)
	if err != nil {
		return err
	}
	defer free()
	return r.ask(ctx, op, target, "check", func(ctx context.Context, _ provider.Provider) error { return checker.Check(ctx, request) })
}

func (r *Reconciler) askPoll(ctx context.Context, op *operation.Record) (progress provider.Progress, err error) {
	free, err := r.takeSlot(op.Target())
	if err != nil {
		return progress, err
	}
	defer free()
	err = r.ask(ctx, op, op.Target(), "poll", func(ctx context.Context, p provider.Provider) (err error) {
		progress, err = p.Poll(ctx, op.Target().ProviderOperation.OperationID)
		return err
	})
	progress.Message = r.redact(ctx, op, progress.Message)
	return progress, err
}

// ask calls a provider, and says what its error means.
func (r *Reconciler) ask(ctx context.Context, op *operation.Record, target *v1alpha3.OperationTarget, method string, call func(context.Context, provider.Provider) error) (err error) {
	limited, cancel := context.WithTimeout(ctx, r.CallTimeout)
	defer cancel()
	name, began := target.Input.Provider, time.Now()
	defer func() {
		providerCalls.WithLabelValues(name, method).Observe(time.Since(began).Seconds())
		if value := recover(); value != nil {
			err = resolve.Waits.Because(resolve.ProviderFailing, "provider %s: panic in %s: %s", name, method, r.redact(ctx, op, fmt.Sprint(value)))
			log.FromContext(ctx).Error(err, "a provider has panicked", "stack", string(debug.Stack()))
		}
	}()
	switch err := call(limited, r.Providers[name]); {
	case err == nil:
		return nil
	case provider.IsPermanent(err):
		return resolve.Fails.Because(resolve.ProviderRefused, "%s", r.redact(ctx, op, err.Error()))
	case errors.Is(limited.Err(), context.DeadlineExceeded):
		return resolve.Waits.Because(resolve.ProviderFailing, "provider %s has not answered within %s", name, r.CallTimeout)
	default:
		return resolve.Waits.Because(resolve.ProviderFailing, "provider %s: %s", name, r.redact(ctx, op, err.Error()))
	}
}
