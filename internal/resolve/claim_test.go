package resolve

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
)

var noon = time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)

// op returns an operation that was created some minutes after noon.
func op(name, uid string, minutes int, phase v1alpha3.OperationPhase) *v1alpha3.MachineOperation {
	return &v1alpha3.MachineOperation{
		ObjectMeta: metav1.ObjectMeta{Name: name, UID: types.UID(uid), CreationTimestamp: metav1.NewTime(noon.Add(time.Duration(minutes) * time.Minute))},
		Status:     v1alpha3.MachineOperationStatus{Phase: phase},
	}
}

func TestClaimFault(t *testing.T) {
	pair := Pair{"img-a", v1alpha3.CloudInit}
	called := Claim{}.TakenBy(op("first", "1", 0, ""), noon).CalledBy(op("first", "1", 0, ""), pair, noon, true)
	for name, test := range map[string]struct {
		claim  Claim
		op     *v1alpha3.MachineOperation
		holder *v1alpha3.MachineOperation
		want   Reason
	}{
		"never taken":                              {Claim{}, op("a", "2", 5, ""), nil, ""},
		"held by the operation itself":             {called, op("first", "1", 0, ""), op("first", "1", 0, ""), ""},
		"held by another one":                      {called, op("a", "2", 5, ""), op("first", "1", 0, v1alpha3.OperationInProgress), OtherOperation},
		"held by one that has finished":            {called, op("a", "2", 5, ""), op("first", "1", 0, v1alpha3.OperationFailed), ""},
		"held by one that was deleted":             {called, op("a", "2", 5, ""), nil, ""},
		"held by one that was created again":       {called, op("a", "2", 5, ""), op("first", "9", 6, ""), ""},
		"name used":                                {called, op("first", "2", 5, ""), nil, NameUsed},
		"created before the newest":                {called, op("a", "2", -1, ""), nil, OlderOperation},
		"created in the same second as the newest": {called, op("a", "2", 0, ""), nil, ""},
	} {
		t.Run(name, func(t *testing.T) {
			fault := test.claim.Fault(test.op, test.holder)
			require.Equal(t, test.want, fault.Reason)
			require.Equal(t, test.want == "", fault.Message == "")
		})
	}
}

// The fence grows with each holder, also after the Lease was lost.
func TestFenceGrows(t *testing.T) {
	first := Claim{}.TakenBy(op("a", "1", 0, ""), noon)
	require.EqualValues(t, noon.Unix()/60, first.Fence)
	require.Equal(t, first, first.TakenBy(op("a", "1", 0, ""), noon.Add(time.Hour)), "the same holder")
	second := first.TakenBy(op("b", "2", 0, ""), noon)
	require.Equal(t, first.Fence+1, second.Fence)
	lost := Claim{}.TakenBy(op("c", "3", 0, ""), noon.Add(2*time.Minute))
	require.Greater(t, lost.Fence, second.Fence)
}

// A claim survives its Lease, and remembers the newest calls within the limit for annotations.
func TestClaimRemembersCalls(t *testing.T) {
	claim := Claim{}
	pair := Pair{strings.Repeat("x", v1alpha3.MaxImageBytes), v1alpha3.CloudInit}
	for i := range 2 * maxCalls {
		caller := op(strings.Repeat("n", 240)+string(rune('a'+i%26))+string(rune('a'+i/26)), "1", i, "")
		claim = claim.CalledBy(caller, pair, noon, false)
		require.False(t, claim.Installed(pair), "not back yet")
		claim = claim.CalledBy(caller, pair, noon, true)
		require.True(t, claim.Installed(pair))
	}
	require.Len(t, claim.Calls, maxCalls)
	text, err := json.Marshal(claim.Calls)
	require.NoError(t, err)
	require.Less(t, len(text), 256<<10)
	read, err := ReadClaim(&coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Annotations: map[string]string{CallsAnnotation: string(text)}}})
	require.NoError(t, err)
	require.True(t, read.Installed(pair))
	require.False(t, read.Installed(Pair{"img-b", v1alpha3.CloudInit}))
	require.Equal(t, NameUsed, read.Fault(op(claim.Calls[maxCalls-1].Name, "2", 999, ""), nil).Reason)

	_, err = ReadClaim(&coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Name: "host-1", Annotations: map[string]string{CallsAnnotation: "x"}}})
	require.ErrorContains(t, err, "host-1 cannot be read")
}

func TestClaimName(t *testing.T) {
	host := Host{"Rack", "bay-1", "1"}
	require.Equal(t, host.ClaimName(), Host{"Rack", "bay-1", "2"}.ClaimName(), "two Machines, one host")
	require.NotEqual(t, host.ClaimName(), Host{"Rack", "bay-2", "1"}.ClaimName())
	require.NotEqual(t, host.ClaimName(), Host{"Shelf", "bay-1", "1"}.ClaimName())
	require.NotEqual(t, Host{"Rack", "", "1"}.ClaimName(), Host{"Rack", "", "2"}.ClaimName())
}

func TestReadParameters(t *testing.T) {
	p, fault := ReadParameters(map[string]string{"other": "x"})
	require.Empty(t, fault)
	require.Equal(t, Parameters{time.Hour, 2 * time.Hour, DrainNode, false, false}, p)
	p, fault = ReadParameters(map[string]string{"startTimeout": "90m", "nodeTimeout": "30m", "node": "wait", "controlPlane": "true", "reinstall": "false"})
	require.Empty(t, fault)
	require.Equal(t, Parameters{90 * time.Minute, 30 * time.Minute, WaitNode, true, false}, p)
	for key, value := range map[string]string{"startTimeout": "0s", "nodeTimeout": "2", "node": "Drain", "controlPlane": "yes", "reinstall": ""} {
		_, fault = ReadParameters(map[string]string{key: value})
		require.Equal(t, InvalidParameters, fault.Reason)
		require.Contains(t, fault.Message, "spec.parameters."+key+": ")
	}
}
