package rollout

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/operation"
	"unbounded-cloud.io/hostformat/internal/resolve"
)

// create creates an operation for each Machine that matches. The total is stored when all of
// them exist: from then on, the set is fixed.
func (r *Reconciler) create(ctx context.Context, op *operation.Record) error {
	selector, err := metav1.LabelSelectorAsSelector(op.Spec.MachineSelector)
	if err != nil || selector.Empty() {
		return resolve.Fails.Because(resolve.InvalidSelection, "spec.machineSelector must be a label selector that does not match every Machine; create a new operation")
	}
	// The record comes first: an operation with the annotation and without a record is a copy.
	if op.Status.Summary == nil {
		op.Status.Summary = &v1alpha3.OperationSummary{}
		if err := op.Write(ctx, r.Writer); err != nil {
			return err
		}
	}
	if op.Annotations[resolve.StartedAnnotation] == "" {
		if err := op.Mark(ctx, r.Writer, op.Finalizers); err != nil {
			return err
		}
	}
	machines := &metav1.PartialObjectMetadataList{}
	machines.SetGroupVersionKind(v1alpha3.GroupVersion.WithKind("MachineList"))
	if err := r.Live.List(ctx, machines, client.MatchingLabelsSelector{Selector: selector}); err != nil {
		return err
	}
	if len(machines.Items) == 0 {
		return resolve.Fails.Because(resolve.NothingSelected, "no Machine matches spec.machineSelector; create a new operation when one does")
	}
	matching := map[string]bool{}
	for i := range machines.Items {
		matching[machines.Items[i].Name] = true
		if err := r.createChild(ctx, op, machines.Items[i].Name); err != nil {
			return err
		}
	}
	// An earlier try may have created an operation for a Machine that does not match any more.
	children, err := operation.Briefs(ctx, r.Live, client.MatchingLabels{v1alpha3.ParentLabel: string(op.UID)})
	if err != nil {
		return err
	}
	for _, child := range children {
		if !matching[child.Machine] {
			if err := r.Writer.Delete(ctx, &v1alpha3.MachineOperation{ObjectMeta: metav1.ObjectMeta{Name: child.Name}}, client.Preconditions{UID: &child.UID}); client.IgnoreNotFound(err) != nil {
				return err
			}
		}
	}
	total := int32(len(machines.Items))
	op.Status.Summary = &v1alpha3.OperationSummary{Total: total, Held: total}
	return op.Write(ctx, r.Writer)
}

// createChild creates the operation for one Machine, suspended. Earlier releases know nothing
// else that keeps it from starting.
func (r *Reconciler) createChild(ctx context.Context, op *operation.Record, machine string) error {
	child := &v1alpha3.MachineOperation{
		ObjectMeta: metav1.ObjectMeta{
			Name:   childName(op.Name, machine),
			Labels: map[string]string{v1alpha3.ParentLabel: string(op.UID)},
			OwnerReferences: []metav1.OwnerReference{{
				APIVersion: v1alpha3.GroupVersion.String(), Kind: "MachineOperation", Name: op.Name, UID: op.UID, Controller: new(true),
			}},
		},
		Spec: v1alpha3.MachineOperationSpec{
			OperationKind: op.Spec.OperationKind, MachineRef: machine, Suspend: true, Parameters: maps.Clone(op.Spec.Parameters),
		},
	}
	err := r.Writer.Create(ctx, child)
	if !apierrors.IsAlreadyExists(err) {
		return err
	}
	stored, err := operation.Read(ctx, r.Live, child.Name)
	if err != nil || stored.Labels[v1alpha3.ParentLabel] == string(op.UID) {
		return err
	}
	if owner := metav1.GetControllerOf(stored); owner != nil && stored.Labels[v1alpha3.ParentLabel] == string(owner.UID) {
		parent, err := operation.Read(ctx, r.Live, owner.Name)
		if apierrors.IsNotFound(err) || err == nil && parent.UID != owner.UID {
			err = r.Writer.Delete(ctx, stored.MachineOperation, client.Preconditions{UID: &stored.UID})
			return cmp.Or(client.IgnoreNotFound(err), resolve.Waits.Because(resolve.Planning, "operation %s of an earlier rollout with this name has to end first", child.Name))
		}
		if err != nil {
			return err
		}
	}
	return resolve.Fails.Because(resolve.ChildNameConflict, "a MachineOperation %q exists already and does not belong to this rollout; create a rollout with another name", child.Name)
}

// maxName is the maximum length of the name of an object.
const maxName = 253

// childName returns the name of the operation for one Machine. It depends on names alone: when
// a GitOps tool creates a rollout again, its operations have the names that were used before.
func childName(rollout, machine string) string {
	name := rollout + "-" + machine
	if len(name) <= maxName {
		return name
	}
	sum := sha256.Sum256([]byte(rollout + "/" + machine))
	hash := hex.EncodeToString(sum[:8])
	return strings.TrimRight(name[:maxName-len(hash)-1], ".-") + "-" + hash
}

// children returns the operations of a rollout. The cache may lack new ones, and have deleted
// ones: if their number is not the known one, the API server decides.
func (r *Reconciler) children(ctx context.Context, op *operation.Record) ([]operation.Brief, error) {
	children, err := operation.ChildrenOf(ctx, r.Cache, op.UID)
	if err == nil && len(children) != int(op.Status.Summary.Total-op.Status.Summary.Deleted) {
		children, err = operation.Briefs(ctx, r.Live, client.MatchingLabels{v1alpha3.ParentLabel: string(op.UID)})
	}
	for i := range children {
		children[i].Provider, _ = operation.ProviderOf(ctx, r.Cache, children[i]) // only for messages
	}
	return children, err
}

// release clears suspend, once, for each operation whose turn has come. People can suspend it
// again, and it keeps its place.
func (r *Reconciler) release(ctx context.Context, op *operation.Record, active []operation.Brief) error {
	for _, child := range active {
		if child.Released {
			continue
		}
		// The turn is stored first: a process with an old cache still knows who may run.
		if err := op.Write(ctx, r.Writer); err != nil {
			return err
		}
		patch := fmt.Appendf(nil, `{"metadata":{"resourceVersion":%q,"annotations":{%q:%q}},"spec":{"suspend":false}}`,
			child.ResourceVersion, v1alpha3.ReleasedAnnotation, r.Clock.Now().UTC().Format(time.RFC3339))
		stored := &v1alpha3.MachineOperation{ObjectMeta: metav1.ObjectMeta{Name: child.Name}}
		if err := r.Writer.Patch(ctx, stored, client.RawPatch(types.MergePatchType, patch)); client.IgnoreNotFound(err) != nil {
			return err
		}
	}
	return nil
}
