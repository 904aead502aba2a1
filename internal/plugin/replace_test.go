package plugin

import (
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
)

func TestOperation(t *testing.T) {
	for name, test := range map[string]struct {
		options  replaceOptions
		machines []string
		prefix   string
		want     v1alpha3.MachineOperationSpec
		says     string // of the error
	}{
		"a Machine": {replaceOptions{reinstall: true}, []string{"machine.unbounded-cloud.io/worker-1.example.com"}, "replace-worker-1-example-com-",
			v1alpha3.MachineOperationSpec{MachineRef: "worker-1.example.com", Parameters: map[string]string{"reinstall": "true"}}, ""},
		"a rack": {replaceOptions{selector: selector{"example.com/rack=7,!example.com/Spare"}, maxConcurrent: "10%", onFailure: "Continue"}, nil, "replace-rack-7-spare-",
			v1alpha3.MachineOperationSpec{MachineSelector: &metav1.LabelSelector{
				MatchLabels:      map[string]string{"example.com/rack": "7"},
				MatchExpressions: []metav1.LabelSelectorRequirement{{Key: "example.com/Spare", Operator: metav1.LabelSelectorOpDoesNotExist}},
			}, Rollout: &v1alpha3.Rollout{MaxConcurrent: new(intstr.FromString("10%")), OnFailure: v1alpha3.ContinueOnFailure}}, ""},
		"several racks": {replaceOptions{selector: selector{"rack in (7, 8)"}, parameters: map[string]string{"node": "wait"}}, nil, "replace-rack-in-7-8-",
			v1alpha3.MachineOperationSpec{MachineSelector: &metav1.LabelSelector{
				MatchExpressions: []metav1.LabelSelectorRequirement{{Key: "rack", Operator: metav1.LabelSelectorOpIn, Values: []string{"7", "8"}}},
			}, Parameters: map[string]string{"node": "wait"}}, ""},
		"some failures": {replaceOptions{selector: selector{"rack=7"}, maxFailures: 3}, nil, "replace-rack-7-",
			v1alpha3.MachineOperationSpec{
				MachineSelector: &metav1.LabelSelector{MatchLabels: map[string]string{"rack": "7"}},
				Rollout:         &v1alpha3.Rollout{OnFailure: v1alpha3.ContinueOnFailure, MaxFailures: new(int32(3))},
			}, ""},
		"neither":          {replaceOptions{}, nil, "", v1alpha3.MachineOperationSpec{}, "name a Machine, or select Machines with -l"},
		"both":             {replaceOptions{selector: selector{"a=b"}}, []string{"worker-1"}, "", v1alpha3.MachineOperationSpec{}, "name a Machine, or"},
		"a wrong selector": {replaceOptions{selector: selector{"=7"}}, nil, "", v1alpha3.MachineOperationSpec{}, "-l: "},
	} {
		t.Run(name, func(t *testing.T) {
			op, err := test.options.operation(test.machines)
			if test.says != "" {
				require.ErrorContains(t, err, test.says)
				return
			}
			require.NoError(t, err)
			test.want.OperationKind, test.want.Suspend = v1alpha3.HostReplace, true
			require.True(t, equality.Semantic.DeepEqual(test.want, op.Spec), "%+v", op.Spec)
			require.Equal(t, test.prefix, op.GenerateName)
		})
	}
}

func TestManifestWithoutACluster(t *testing.T) {
	stdout, stderr, code := run(t, "", "replace", "-l", "rack=7", "-l", "role=db", "--dry-run=client", "-o", "yaml")
	require.Zero(t, code, stderr)
	require.Regexp(t, `(?s)kind: MachineOperation.*rack: "7"\s+role: db.*suspend: true`, stdout)
}
