package replace

import (
	"cmp"
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/operation"
	"unbounded-cloud.io/hostformat/internal/resolve"
	"unbounded-cloud.io/hostformat/internal/userdata"
)

// render returns the user data of a host, and remembers what redact has to remove.
func (r *Reconciler) render(ctx context.Context, op *operation.Record) ([]byte, error) {
	machine := &unstructured.Unstructured{} // templates can use fields that our types lack
	machine.SetGroupVersionKind(v1alpha3.GroupVersion.WithKind("Machine"))
	if err := insist(func() error { return r.Live.Get(ctx, client.ObjectKey{Name: op.Spec.MachineRef}, machine) }); err != nil {
		return nil, err
	}
	target := &v1alpha3.OperationTarget{Input: &v1alpha3.OperationInput{}}
	if op.Stage() != resolve.Unplanned {
		target = op.Target()
	}
	redactor, pair := &userdata.Redactor{}, resolve.PlannedPair(target)
	stored, known := r.redactors.Load(op.Name)
	if known {
		redactor = stored.(*userdata.Redactor)
	}
	text, fault, err := r.UserData.Render(
		userdata.Host{Machine: machine.Object, Image: pair.Image, Format: string(pair.Format), Operation: op.Name},
		userdata.Secrets{Namespace: r.UserDataSecrets, Read: func(name string) (*corev1.Secret, error) {
			secret, err := get[corev1.Secret](ctx, r.Live, r.UserDataSecrets, name)
			if secret != nil {
				redactor.AddSecret(secret)
				// Another process has called the provider, with values that nobody knows any more.
				redactor.Incomplete = redactor.Incomplete || !known && changedSince(secret, target.LastAttemptAt)
			}
			return secret, err
		}})
	if err := cmp.Or(err, resolve.Fails.On(fault)); err != nil {
		return nil, err
	}
	redactor.AddUserData(text, op.Name, op.Spec.MachineRef, target.Input.NodeName, target.Input.ProviderID, pair.Image)
	r.redactors.Store(op.Name, redactor)
	return text, nil
}

func changedSince(secret *corev1.Secret, since *metav1.Time) bool {
	return since.Before(&secret.CreationTimestamp) || slices.ContainsFunc(secret.ManagedFields, func(m metav1.ManagedFieldsEntry) bool { return since.Before(m.Time) })
}

// redact removes the values of Secrets and of the user data from a text of a provider: cloud-init
// quotes failing commands, tokens included.
func (r *Reconciler) redact(ctx context.Context, op *operation.Record, text string) string {
	if _, known := r.redactors.Load(op.Name); !known && text != "" {
		_, _ = r.render(ctx, op) // after an error, there is still no redactor
	}
	if stored, known := r.redactors.Load(op.Name); known {
		return stored.(*userdata.Redactor).Redact(text)
	}
	return (&userdata.Redactor{Incomplete: op.Stage() != resolve.Unplanned}).Redact(text)
}
