package operation

import (
	"context"
	"errors"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/nodes"
	"unbounded-cloud.io/hostformat/internal/resolve"
)

// Each kind has one index in the cache, so that no question costs more with a larger fleet.
const (
	index = "hostformat"

	unfinishedRollout = "unfinished rollout" // other keys of operations are the UIDs of their rollouts
	unreadyNode       = "unready"
)

// AddIndexes makes the other functions of this file work.
func AddIndexes(ctx context.Context, indexer client.FieldIndexer) error {
	return errors.Join(
		indexer.IndexField(ctx, New(), index, func(op client.Object) []string {
			if rollout := op.GetLabels()[v1alpha3.ParentLabel]; rollout != "" {
				return []string{rollout}
			}
			if b := BriefOf(op); b.Kind == v1alpha3.HostReplace && b.Machine == "" && !b.Phase.Finished() {
				return []string{unfinishedRollout}
			}
			return nil
		}),
		indexer.IndexField(ctx, newMachine(), index, func(machine client.Object) []string {
			return keysOf(typedMachine(machine.(*unstructured.Unstructured)))
		}),
		indexer.IndexField(ctx, &corev1.Node{}, index, func(node client.Object) []string {
			if nodes.Ready(node.(*corev1.Node)) {
				return nil
			}
			return []string{unreadyNode}
		}),
	)
}

func keysOf(machine *v1alpha3.Machine) []string {
	return []string{resolve.HostOf(machine).ClaimName(), "node " + resolve.NodeNameOf(machine)}
}

func typedMachine(cached *unstructured.Unstructured) *v1alpha3.Machine {
	machine := &v1alpha3.Machine{}
	_ = runtime.DefaultUnstructuredConverter.FromUnstructured(cached.Object, machine) // the cache keeps only strings
	return machine
}

// ChildrenOf returns the operations in the cache that belong to a rollout.
func ChildrenOf(ctx context.Context, cached client.Reader, rollout types.UID) ([]Brief, error) {
	return Briefs(ctx, cached, client.MatchingFields{index: string(rollout)})
}

// UnfinishedRollouts returns the rollouts in the cache that have not finished.
func UnfinishedRollouts(ctx context.Context, cached client.Reader) ([]Brief, error) {
	return Briefs(ctx, cached, client.MatchingFields{index: unfinishedRollout})
}

// MachinesLike returns the names of the other Machines in the cache that name the same host or Node.
func MachinesLike(ctx context.Context, cached client.Reader, machine *v1alpha3.Machine) (names []string, err error) {
	for _, key := range keysOf(machine) {
		list := &unstructured.UnstructuredList{}
		list.SetGroupVersionKind(newMachine().GroupVersionKind())
		if err := cached.List(ctx, list, client.MatchingFields{index: key}, client.UnsafeDisableDeepCopy); err != nil {
			return nil, err
		}
		for _, other := range list.Items {
			if other.GetName() != machine.Name {
				names = append(names, other.GetName())
			}
		}
	}
	slices.Sort(names) // messages name the first one, and must not change
	return slices.Compact(names), nil
}

// UnreadyNodes returns the Nodes in the cache that are not ready, and since when.
func UnreadyNodes(ctx context.Context, cached client.Reader) (map[string]time.Time, error) {
	list, since := &corev1.NodeList{}, map[string]time.Time{}
	err := cached.List(ctx, list, client.MatchingFields{index: unreadyNode})
	for _, node := range list.Items {
		since[node.Name] = nodes.Readiness(&node).LastTransitionTime.Time
	}
	return since, err
}

// ProviderOf returns the provider that an operation needs: that of its plan or, without one, of its
// Machine in the cache.
func ProviderOf(ctx context.Context, cached client.Reader, op Brief) (string, error) {
	if op.Provider != "" {
		return op.Provider, nil
	}
	machine := newMachine()
	err := cached.Get(ctx, types.NamespacedName{Name: op.Machine}, machine)
	return resolve.HostOf(typedMachine(machine)).Provider, err
}
