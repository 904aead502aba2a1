package rollout

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/validation"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/operation"
	"unbounded-cloud.io/hostformat/internal/resolve"
)

var now = time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)

// children returns operations for the Machines 0, 1, ...: one for each letter.
func children(states string) (all []operation.Brief) {
	for i, state := range states {
		child := operation.Brief{Name: fmt.Sprintf("r-%d", i), Machine: fmt.Sprint(i), Node: fmt.Sprint(i), Created: now, Completed: now, Frozen: true, Stage: "Frozen"}
		switch state {
		case 'u': // not planned yet
			child.Frozen, child.Stage = false, ""
		case 'o': // not planned, and too old
			child.Frozen, child.Stage, child.Created = false, "", now.Add(-resolve.MaxAge-time.Second)
		case 'p': // planned, held or active
		case 'c':
			child.Phase, child.Stage = v1alpha3.OperationComplete, "Done"
		case 'f':
			child.Phase, child.Stage = v1alpha3.OperationFailed, "ProviderFailed"
		case 'n':
			child.Phase, child.Stage = v1alpha3.OperationFailed, "NameUsed"
		case 's':
			child.Phase, child.Stage = v1alpha3.OperationComplete, "Skipped"
		case '-': // deleted
			continue
		}
		all = append(all, child)
	}
	return all
}

func rollout(states, turn string, spec *v1alpha3.Rollout) *v1alpha3.MachineOperation {
	op := &v1alpha3.MachineOperation{Spec: v1alpha3.MachineOperationSpec{Rollout: spec}}
	op.Status.Summary = &v1alpha3.OperationSummary{Total: int32(len(states)), Turn: turn}
	for i, s := 0, op.Status.Summary; i < len(states) && fmt.Sprint(i) <= turn; i++ {
		s.Active, s.ActiveMachines = s.Active+1, append(s.ActiveMachines, fmt.Sprint(i))
	}
	return op
}

func TestNext(t *testing.T) {
	two, half := intstr.FromInt32(2), intstr.FromString("50%")
	goOn := func(most *int32) *v1alpha3.Rollout {
		return &v1alpha3.Rollout{OnFailure: v1alpha3.ContinueOnFailure, MaxFailures: most}
	}
	for name, test := range map[string]struct {
		states, turn string // of the operations, and the Machine whose turn came last
		spec         *v1alpha3.Rollout
		suspend      bool
		wantTurn     string
		stop         resolve.Reason
		ended        bool
	}{
		"nothing before all are planned":          {states: "ppu", wantTurn: ""},
		"the first alone":                         {states: "pppp", spec: &v1alpha3.Rollout{MaxConcurrent: &two}, wantTurn: "0"},
		"the first is being replaced":             {states: "pppp", turn: "0", spec: &v1alpha3.Rollout{MaxConcurrent: &two}, wantTurn: "0"},
		"two, after one is back":                  {states: "cppp", turn: "0", spec: &v1alpha3.Rollout{MaxConcurrent: &two}, wantTurn: "2"},
		"half of them":                            {states: "cppppp", turn: "0", spec: &v1alpha3.Rollout{MaxConcurrent: &half}, wantTurn: "3"},
		"one after another by default":            {states: "cpp", turn: "0", wantTurn: "1"},
		"one that is up to date proves nothing":   {states: "sppp", spec: &v1alpha3.Rollout{MaxConcurrent: &two}, wantTurn: "1"},
		"suspended":                               {states: "cpp", turn: "0", suspend: true, wantTurn: "0"},
		"the first failure stops":                 {states: "fpp", turn: "0", wantTurn: "0", stop: resolve.HostsFailed},
		"a failed plan spares all":                {states: "ppf", wantTurn: "", stop: resolve.HostsFailed},
		"stopped, and one is being replaced":      {states: "cfpss", turn: "2", wantTurn: "2", stop: resolve.HostsFailed},
		"stopped, and nothing is left":            {states: "cfsss", turn: "1", wantTurn: "1", stop: resolve.HostsFailed, ended: true},
		"a deleted operation is a failure":        {states: "-pp", turn: "0", wantTurn: "0", stop: resolve.HostsFailed},
		"one deleted before its turn is not":      {states: "c-p", turn: "0", wantTurn: "2"},
		"a failure does not stop with Continue":   {states: "fpp", turn: "0", spec: goOn(nil), wantTurn: "1"},
		"one failure of two with Continue":        {states: "fpp", turn: "0", spec: goOn(new(int32(2))), wantTurn: "1"},
		"two failures of two with Continue":       {states: "ffp", turn: "1", spec: goOn(new(int32(2))), wantTurn: "1", stop: resolve.HostsFailed},
		"a used name stops with Continue":         {states: "npp", spec: goOn(nil), stop: resolve.NameUsed},
		"no controller stops with Continue":       {states: "opp", spec: goOn(nil), stop: resolve.NoController},
		"no controller, and a used name":          {states: "on", spec: goOn(nil), stop: resolve.NoController, ended: true},
		"all replaced":                            {states: "csc", turn: "2", wantTurn: "2", ended: true},
		"all finished, one failed, with Continue": {states: "cfc", turn: "2", spec: goOn(nil), wantTurn: "2", ended: true},
	} {
		t.Run(name, func(t *testing.T) {
			op := rollout(test.states, test.turn, test.spec)
			op.Spec.Suspend = test.suspend
			p := next(op, children(test.states), nil, now)
			require.Equal(t, test.wantTurn, p.summary.Turn)
			require.Equal(t, test.stop, p.stop.Reason, p.stop.Message)
			require.Equal(t, test.ended, p.ended)
			s := p.summary
			require.Equal(t, s.Total, s.Held+s.Active+s.Complete+s.Failed+s.Skipped, "%+v", s)
		})
	}
}

// Two controllers can create operations for one rollout. One that is created after the total was
// stored must not hide a failure.
func TestNextWithOneMore(t *testing.T) {
	op := rollout("fp", "0", nil)
	p := next(op, children("fpp"), nil, now)
	require.Equal(t, resolve.HostsFailed, p.stop.Reason)
	require.EqualValues(t, 3, p.summary.Total)
}

// However old the operations are that the controller sees, it never lets more run than allowed:
// who may run is read from the rollout, and an operation that has finished stays finished.
func TestNextWithOldData(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		limit := 1 + random.IntN(4)
		concurrent := intstr.FromInt(limit)
		states := []byte("pppppppppppp")
		op := rollout(string(states), "", &v1alpha3.Rollout{MaxConcurrent: &concurrent})
		seen := string(states)
		for range 200 {
			p := next(op, children(seen), nil, now)
			op.Status.Summary = &p.summary
			running := []int{}
			for i, state := range states {
				if state == 'p' && fmt.Sprint(i) <= op.Status.Summary.Turn {
					running = append(running, i)
				}
			}
			require.LessOrEqual(t, len(running), limit)
			if len(running) > 0 {
				states[running[random.IntN(len(running))]] = 'c'
			}
			if random.IntN(2) == 0 {
				seen = string(states)
			}
		}
	}
}

// A host stays counted when its operation is deleted.
func TestCounts(t *testing.T) {
	op := rollout("pppppp", "", &v1alpha3.Rollout{OnFailure: v1alpha3.ContinueOnFailure})
	for _, step := range []struct {
		states string
		want   [3]int32 // complete, failed, skipped
	}{
		{"pppppf", [3]int32{0, 1, 0}},
		{"cpppp-", [3]int32{1, 1, 0}},
		{"pppppf", [3]int32{1, 1, 0}}, // an old cache
		{"-c-pp-", [3]int32{2, 1, 1}},
		{"----p-", [3]int32{2, 2, 1}},
		{"----c-", [3]int32{3, 2, 1}},
	} {
		s := next(op, children(step.states), nil, now).summary
		require.Equal(t, step.want, [3]int32{s.Complete, s.Failed, s.Skipped}, step.states)
		op.Status.Summary = &s
	}
}

func TestSummaryOfAnEarlierRelease(t *testing.T) {
	op := rollout("ccpp", "", nil)
	op.Status.Summary = &v1alpha3.OperationSummary{Total: 4, Complete: 2, Active: 1, Held: 1, Turn: "2"}
	want := *op.Status.Summary
	want.ActiveMachines = []string{"2"}
	require.Equal(t, want, next(op, children("ccpp"), nil, now).summary)
}

func TestReplacedHostIsNotReady(t *testing.T) {
	down := map[string]time.Time{"0": now.Add(time.Hour), "3": {}}
	op := rollout("cppp", "0", &v1alpha3.Rollout{MaxConcurrent: new(intstr.FromInt(2))})
	require.Equal(t, []string{"1"}, next(op, children("cppp"), down, now).summary.ActiveMachines, "it takes one of two places")

	op.Spec.Rollout = nil
	p := next(op, children("cppp"), down, now.Add(3*time.Hour))
	require.Empty(t, p.active)
	require.Empty(t, p.stop)
	require.Equal(t, resolve.NodeNotReady, p.waiting(op).Reason)
	for range 2 { // it is counted once
		op.Status.Summary = &p.summary
		p = next(op, children("cppp"), down, now.Add(3*time.Hour+time.Second))
		require.Equal(t, resolve.HostsFailed, p.stop.Reason)
		require.Equal(t, [2]int32{0, 1}, [2]int32{p.summary.Complete, p.summary.Failed})
	}
}

func TestChildName(t *testing.T) {
	require.Equal(t, "os-r7-worker-1", childName("os-r7", "worker-1"))
	long := fmt.Sprintf("%0250d", 0)
	require.Len(t, childName(long, "worker-1"), maxName)
	require.NotEqual(t, childName(long, "worker-1"), childName(long, "worker-2"))
	for length := 1; length < maxName-1; length++ { // wherever the name is cut
		name := childName("r", strings.Repeat("a", length)+"."+strings.Repeat("b", maxName-1-length))
		require.Empty(t, validation.IsDNS1123Subdomain(name), name)
	}
}
