package simulated

import (
	"cmp"
	"context"
	"encoding/json"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/resolve"
)

// The ConfigMap with the records.
const (
	Namespace = "hostformat-system"
	ConfigMap = "simulated-provider"
)

var scheme = runtime.NewScheme()

func init() {
	utilruntime.Must(corev1.AddToScheme(scheme))
	utilruntime.Must(v1alpha3.AddToScheme(scheme))
}

// Record is what the ConfigMap contains for one key of a call.
type Record struct {
	Machine string `json:"machine"`
	// Host identifies the host, and Fence its installation.
	Host   string `json:"host"`
	Image  string `json:"image,omitempty"`
	Format string `json:"format,omitempty"`
	Fence  int64  `json:"fence,omitempty"`
	// ReplaceCalls counts all calls, and DestructiveCalls those that installed the host.
	ReplaceCalls     int `json:"replaceCalls"`
	DestructiveCalls int `json:"destructiveCalls"`
	// DoneAt is when the installation is finished.
	DoneAt time.Time `json:"doneAt,omitzero"`
}

// records has all records by their IDs, as the ConfigMap contains them.
type records map[string]string

// get returns a record, which is empty if there is none.
func (all records) get(id string) (r Record) {
	_ = json.Unmarshal([]byte(all[id]), &r) // only update writes them
	return r
}

// latest returns the record of the last installation of a host, or an empty one.
func (all records) latest(host string) (latest Record) {
	name, _ := json.Marshal(host) // which saves reading thousands of other records
	for id, text := range all {
		if strings.Contains(text, string(name)) {
			if record := all.get(id); record.Host == host && record.Fence > latest.Fence {
				latest = record
			}
		}
	}
	return latest
}

// read returns the ConfigMap, or an empty one without a name.
func (p *Provider) read(ctx context.Context) (*corev1.ConfigMap, error) {
	stored := &corev1.ConfigMap{}
	err := p.client.Get(ctx, client.ObjectKey{Namespace: Namespace, Name: ConfigMap}, stored)
	return stored, client.IgnoreNotFound(err)
}

// patience is for the writes of several processes. It ends with the context of the call.
var patience = wait.Backoff{Duration: 5 * time.Millisecond, Factor: 1, Jitter: 3, Steps: 10_000}

// update stores the record that change returns, unless it returns an error. After a conflict, it
// calls change again. The writes of one process wait for each other: hundreds of them would
// cause too many conflicts.
func (p *Provider) update(ctx context.Context, id string, change func(records) (Record, error)) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case p.writing <- struct{}{}:
		defer func() { <-p.writing }()
	}
	return retry.RetryOnConflict(patience, func() error {
		stored, err := p.read(ctx)
		if err != nil {
			return err
		}
		record, err := change(stored.Data)
		if err != nil {
			return err
		}
		text, err := json.Marshal(record)
		if err != nil {
			return err
		}
		data := map[string]string{id: string(text)}
		if stored.Name == "" {
			err := p.client.Create(ctx, &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: Namespace, Name: ConfigMap}, Data: data})
			if apierrors.IsAlreadyExists(err) {
				return apierrors.NewConflict(corev1.Resource("configmaps"), ConfigMap, err)
			}
			return err
		}
		patch, err := json.Marshal(map[string]any{"metadata": map[string]any{"resourceVersion": stored.ResourceVersion}, "data": data})
		if err != nil {
			return err
		}
		return p.client.Patch(ctx, stored, client.RawPatch(types.MergePatchType, patch))
	})
}

// boot makes the Node of a host ready, with another bootID, or not ready if its image is the one
// that never comes back. If it has done so before, it changes nothing.
func (p *Provider) boot(ctx context.Context, id string, r Record) error {
	machine, node := &v1alpha3.Machine{}, &corev1.Node{}
	if err := p.client.Get(ctx, client.ObjectKey{Name: r.Machine}, machine); client.IgnoreNotFound(err) != nil {
		return err
	}
	if err := p.client.Get(ctx, client.ObjectKey{Name: cmp.Or(resolve.NodeNameOf(machine), r.Machine)}, node); err != nil {
		return client.IgnoreNotFound(err)
	}
	bootID, ready := id, corev1.ConditionTrue
	if r.Image != "" && r.Image == p.options.LostImage {
		bootID, ready = node.Status.NodeInfo.BootID, corev1.ConditionFalse
	} else if node.Status.NodeInfo.BootID == bootID {
		return nil
	}
	now := time.Now().UTC().Format(time.RFC3339)
	patch, err := json.Marshal(map[string]any{"status": map[string]any{
		"nodeInfo": map[string]any{"bootID": bootID},
		"conditions": []any{map[string]any{
			"type": corev1.NodeReady, "status": ready, "reason": Name, "message": "set by the provider " + Name, "lastHeartbeatTime": now, "lastTransitionTime": now,
		}},
	}})
	if err != nil {
		return err
	}
	return p.client.Status().Patch(ctx, node, client.RawPatch(types.StrategicMergePatchType, patch))
}
