package replace

// These tests need no API server. Those of whole steps are in test/e2e.

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	clocktesting "k8s.io/utils/clock/testing"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/operation"
	"unbounded-cloud.io/hostformat/internal/resolve"
	"unbounded-cloud.io/hostformat/internal/userdata"
	"unbounded-cloud.io/hostformat/provider"
)

var noon = time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)

// accepted returns an operation that the provider has accepted at noon.
func accepted(stage string) *operation.Record {
	op := &v1alpha3.MachineOperation{Spec: v1alpha3.MachineOperationSpec{MachineRef: "m"}}
	op.Status.Targets = []v1alpha3.OperationTarget{{
		Stage: stage, BootID: "old", LastAttemptAt: operation.Timestamp(noon), ProviderOperation: &v1alpha3.ProviderOperation{},
		Input: &v1alpha3.OperationInput{MachineUID: "1", Provider: "Rack", NodeName: "n"},
	}}
	return &operation.Record{MachineOperation: op}
}

func TestAnswersOfProviders(t *testing.T) {
	r, op, redactor := &Reconciler{}, accepted(resolve.Installing), &userdata.Redactor{}
	redactor.AddSecret(&corev1.Secret{Data: map[string][]byte{"token": []byte("hunter2")}})
	r.redactors.Store(op.Name, redactor)
	leak := errors.New("bad hunter2")
	for name, test := range map[string]struct {
		timeout time.Duration
		answer  func() error
		want    error
	}{
		"success":   {time.Hour, func() error { return nil }, nil},
		"error":     {time.Hour, func() error { return leak }, resolve.Waits.Because(resolve.ProviderFailing, "provider Rack: bad [redacted]")},
		"permanent": {time.Hour, func() error { return provider.Permanent(leak) }, resolve.Fails.Because(resolve.ProviderRefused, "bad [redacted]")},
		"panic":     {time.Hour, func() error { panic(leak) }, resolve.Waits.Because(resolve.ProviderFailing, "provider Rack: panic in poll: bad [redacted]")},
		"silence":   {0, func() error { return context.DeadlineExceeded }, resolve.Waits.Because(resolve.ProviderFailing, "provider Rack has not answered within 0s")},
	} {
		r.CallTimeout = test.timeout
		require.Equal(t, test.want, r.ask(t.Context(), op, op.Target(), "poll", func(context.Context, provider.Provider) error { return test.answer() }), name)
	}
}

func TestAnswersToEvictions(t *testing.T) {
	budget := apierrors.NewTooManyRequests("no", 0)
	budget.ErrStatus.Details.Causes = []metav1.StatusCause{{Type: policyv1.DisruptionBudgetCause, Message: "budget db"}}
	for err, want := range map[error]resolve.Reason{
		nil: "",
		apierrors.NewNotFound(corev1.Resource("pods"), "a"): "",
		budget: resolve.DisruptionBudget,
		apierrors.NewTooManyRequests("priority and fairness", 1): resolve.EvictionRefused,
		apierrors.NewInternalError(errors.New("two budgets")):    resolve.EvictionRefused,
	} {
		require.Equal(t, want, resolve.ObjectionOf(evictionObjection(&corev1.Pod{}, err)).Reason, "%v", err)
	}
}

func TestAfterNodeTimeout(t *testing.T) {
	r := &Reconciler{Controller: operation.Controller{Clock: clocktesting.NewFakePassiveClock(noon.Add(3 * time.Hour))}}
	back := accepted(resolve.Returning)
	back.Target().Node = &v1alpha3.NodeRecord{BackAt: operation.Timestamp(noon)}
	for name, test := range map[string]struct {
		op      *operation.Record
		outcome error
		want    resolve.Reason
	}{
		"still installing":                  {accepted(resolve.Installing), nil, resolve.NodeTimeout},
		"requests fail":                     {accepted(resolve.Returning), errors.New("forbidden"), resolve.NodeTimeout},
		"failed by itself":                  {accepted(resolve.Installing), resolve.Fails.Because(resolve.ProviderFailed, ""), resolve.ProviderFailed},
		"installed while no controller ran": {accepted(resolve.Returning), nil, ""},
		"back, and starting":                {back, resolve.Waits.Because(resolve.NodeStarting, ""), resolve.NodeStarting},
	} {
		require.Equal(t, test.want, resolve.ObjectionOf(r.withinNodeTimeout(test.op, test.outcome)).Reason, name)
	}
}

func TestAbsence(t *testing.T) {
	node := func(boot string, ready corev1.ConditionStatus) *corev1.Node {
		return &corev1.Node{Status: corev1.NodeStatus{NodeInfo: corev1.NodeSystemInfo{BootID: boot}, Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: ready}}}}
	}
	op := accepted(resolve.Returning)
	require.ErrorContains(t, absence(op, nil), "has not booted")
	require.ErrorContains(t, absence(op, node("old", "True")), "has not booted")
	require.ErrorContains(t, absence(op, node("new", "False")), "is not ready")
	op.DeletionTimestamp = operation.Timestamp(noon)
	require.Equal(t, resolve.Aborted, resolve.ObjectionOf(absence(op, nil)).Reason)
	require.NoError(t, absence(op, node("new", "True")))
}
