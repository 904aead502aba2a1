package plugin

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
)

// In a log, each step of a host has one line, however often it is looked at.
func TestProgressInALog(t *testing.T) {
	began := metav1.NewTime(time.Now().Add(-time.Hour))
	host := func(machine string, phase v1alpha3.OperationPhase, stage, message string, waits ...string) v1alpha3.MachineOperation {
		op := v1alpha3.MachineOperation{}
		op.Name, op.Spec.MachineRef, op.Labels = "r-"+machine, machine, map[string]string{v1alpha3.ParentLabel: "r"}
		op.Status = v1alpha3.MachineOperationStatus{Phase: phase, Message: message, Targets: []v1alpha3.OperationTarget{{MachineRef: machine, Stage: stage}}}
		if phase != v1alpha3.OperationPending {
			op.Annotations = map[string]string{v1alpha3.ReleasedAnnotation: "now"}
			op.Status.StartedAt, op.Status.CompletedAt = &began, &metav1.Time{Time: began.Add(250 * time.Second)}
		}
		for _, reason := range waits {
			op.Status.Conditions = []metav1.Condition{{Type: v1alpha3.ConditionWaiting, Reason: reason, Message: message}}
		}
		return op
	}
	rollout := &v1alpha3.MachineOperation{}
	rollout.Name, rollout.Spec.MachineSelector = "r", &metav1.LabelSelector{}
	rollout.Status.Phase = v1alpha3.OperationInProgress
	var out bytes.Buffer
	s := newScreen(&out)
	const pending, running, complete, failed = v1alpha3.OperationPending, v1alpha3.OperationInProgress, v1alpha3.OperationComplete, v1alpha3.OperationFailed
	for _, hosts := range [][]v1alpha3.MachineOperation{
		{host("a", running, "Installing", "10%"), host("b", pending, "Frozen", "would install")},
		{host("a", running, "Installing", "90%"), host("b", pending, "Frozen", "would install")},
		{host("a", complete, "Done", "the host was replaced"), host("b", running, "Draining", "3 pods have to end", "PodsTerminating")},
		{host("a", complete, "Done", "the host was replaced"), host("b", running, "Draining", "2 pods have to end", "PodsTerminating")},
		{host("a", complete, "Done", "the host was replaced"), host("b", running, "Draining", "pod x cannot be evicted\x1b[2J\r\n", "DisruptionBudget")},
		{host("a", complete, "Done", "the host was replaced"), host("b", failed, "StartTimeout", "not in time")},
	} {
		s.show(view{op: rollout, hosts: hosts})
	}
	rollout.Status.Phase, rollout.Status.Message = failed, "1 of 2 hosts replaced"
	s.show(view{op: rollout})
	require.Equal(t, `a: 10%
a: replaced in 4m10s
b: 3 pods have to end
b: pod x cannot be evicted^[[2J
b: failed: not in time
1 of 2 hosts replaced
`, out.String())
}
