package plugin

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
)

// answers is an API server that answers one question after another, and repeats the last answer.
type answers struct {
	client.WithWatch
	phases []any // of an operation, or errors
}

func (a *answers) List(_ context.Context, into client.ObjectList, _ ...client.ListOption) error {
	answer := a.phases[0]
	a.phases = a.phases[min(1, len(a.phases)-1):]
	if err, ok := answer.(error); ok {
		return err
	}
	op := v1alpha3.MachineOperation{}
	op.Name, op.Spec.MachineRef, op.Status.Phase = "a", "worker-1", answer.(v1alpha3.OperationPhase)
	op.Status.StartedAt = &metav1.Time{Time: time.Now()}
	into.(*v1alpha3.MachineOperationList).Items = []v1alpha3.MachineOperation{op}
	return nil
}

func (*answers) Watch(context.Context, client.ObjectList, ...client.ListOption) (watch.Interface, error) {
	return watch.NewEmptyWatch(), nil
}

func (a *answers) follow(t *testing.T, timeout time.Duration) (string, error) {
	t.Helper()
	ctx, cancel := withTimeout(t.Context(), timeout)
	defer cancel()
	var out bytes.Buffer
	v, err := look(ctx, a, "a")
	if err == nil {
		_, err = follow(ctx, a, v, &out, true)
	}
	return out.String(), err
}

func TestFollow(t *testing.T) {
	const running = v1alpha3.OperationInProgress
	lost := errors.New("connection refused")
	gone := apierrors.NewNotFound(v1alpha3.GroupVersion.WithResource("machineoperations").GroupResource(), "a")
	for name, test := range map[string]struct {
		phases []any
		err    error
		says   string
	}{
		"complete":              {[]any{running, v1alpha3.OperationComplete}, nil, "worker-1: replaced in "},
		"failed":                {[]any{running, v1alpha3.OperationFailed}, no, "worker-1: failed"},
		"a lost connection":     {[]any{running, lost, lost, v1alpha3.OperationComplete}, nil, "trying again: connection refused"},
		"no connection":         {[]any{lost}, lost, ""},
		"no such operation":     {[]any{gone}, gone, ""},
		"deleted":               {[]any{running, gone}, unknown, "a was deleted"},
		"longer than --timeout": {[]any{running}, unknown, "a goes on"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				out, err := (&answers{phases: test.phases}).follow(t, time.Hour)
				require.Equal(t, test.err, err)
				require.Contains(t, out, test.says)
			})
		})
	}
}

func TestALogGetsALineEachMinute(t *testing.T) {
	for _, then := range []any{v1alpha3.OperationInProgress, errors.New("connection refused")} {
		synctest.Test(t, func(t *testing.T) {
			out, _ := (&answers{phases: []any{v1alpha3.OperationInProgress, then}}).follow(t, time.Hour)
			require.GreaterOrEqual(t, strings.Count(out, "\n"), 60)
			require.Less(t, strings.Count(out, "\n"), 200)
		})
	}
}
