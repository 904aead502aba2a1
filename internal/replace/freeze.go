package replace

import (
	"cmp"
	"context"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/operation"
	"unbounded-cloud.io/hostformat/internal/resolve"
	"unbounded-cloud.io/hostformat/internal/versions"
)

// freeze records the plan: what the operation installs, and on which host. A recorded plan counts as
// checked, so it is recorded only when it has passed, or when the operation ends.
func (r *Reconciler) freeze(ctx context.Context, op *operation.Record, machine *v1alpha3.Machine) error {
	plan := &v1alpha3.OperationTarget{MachineRef: op.Spec.MachineRef, Stage: resolve.Frozen, Input: &v1alpha3.OperationInput{}}
	if machine == nil {
		return resolve.Look(resolve.Facts{Operation: op.MachineOperation, Target: plan})
	}
	result, version, err := r.resolve(ctx, op, machine)
	if err != nil {
		return err
	}
	plan.Input.HostImage = result.Image
	if resolve.HasSnapshot(op.MachineOperation) {
		plan.Input = op.Target().Input.DeepCopy()
	}
	host := resolve.HostOf(machine)
	plan.Input.ProvisioningFormat, plan.FormatSource = result.Format, string(result.FormatSource)
	plan.Input.MachineUID, plan.Input.Provider, plan.Input.ProviderID = host.MachineUID, host.Provider, host.ProviderID

	err = r.checkPlan(ctx, op, plan)
	if err == nil && result.Version != "" {
		err = r.markDeployed(ctx, version)
	}
	if err == nil || resolve.ObjectionOf(err).Ends() {
		op.Status.Targets, op.Status.Phase, op.Status.StartedAt = []v1alpha3.OperationTarget{*plan}, v1alpha3.OperationPending, nil
		op.Say("will install: " + result.String())
	}
	return err
}

// resolve returns the pair, and the version that was read for it.
func (r *Reconciler) resolve(ctx context.Context, op *operation.Record, machine *v1alpha3.Machine) (resolve.Result, *v1alpha3.MachineConfigurationVersion, error) {
	if resolve.HasSnapshot(op.MachineOperation) {
		result, fault := resolve.Snapshot(op.Target().Input.HostImage, machine)
		return result, nil, resolve.Fails.On(fault)
	}
	if pending, err := versions.Pending(ctx, r.Live, machine); err != nil || pending.Found() {
		return resolve.Result{}, nil, cmp.Or(err, resolve.Waits.On(pending))
	}
	result, version, fault, err := versions.NewResolver(r.Live).Resolve(ctx, machine)
	return result, version, cmp.Or(err, resolve.Fails.On(fault))
}

// checkPlan refuses what could only fail later.
func (r *Reconciler) checkPlan(ctx context.Context, op *operation.Record, plan *v1alpha3.OperationTarget) error {
	seen := &sight{Facts: resolve.Facts{Target: plan, Stage: resolve.Unplanned}}
	if err := r.gather(ctx, op, seen); err != nil {
		return err
	}
	r.publish(ctx, seen.Machine, plan, seen.Claim) // people compare the plan with it
	if err := resolve.Look(seen.Facts); err != nil {
		return err
	}
	claim := seen.Claim.TakenBy(op.MachineOperation, seen.Now)
	claim.Fence++ // another rollout may take the next one at this moment
	err := r.askCheck(ctx, op, plan, request(op, plan, claim, nil))
	if resolve.ObjectionOf(err).Reason == resolve.ProviderFailing {
		return nil // this can pass before the approval
	}
	return err
}

// markDeployed makes a version immutable before its pair is frozen. It is a conflict if the
// version has changed since it was read.
func (r *Reconciler) markDeployed(ctx context.Context, version *v1alpha3.MachineConfigurationVersion) error {
	if version.Status.Deployed {
		return nil
	}
	patch := client.MergeFromWithOptions(version.DeepCopy(), client.MergeFromWithOptimisticLock{})
	version.Status.Deployed = true
	return r.Writer.Status().Patch(ctx, version, patch)
}
