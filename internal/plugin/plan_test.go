package plugin

import (
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
)

func TestInstalledToNew(t *testing.T) {
	type history = []v1alpha3.HostReplacement
	old := v1alpha3.HostReplacement{Image: "old", ProvisioningFormat: v1alpha3.CloudInit, Back: true}
	for name, test := range map[string]struct {
		history history
		want    string
	}{
		"never replaced":     {nil, "(unknown) -> new, CloudInit"},
		"replaced":           {history{old}, "old -> new, CloudInit"},
		"its image was kept": {history{{ProvisioningFormat: v1alpha3.CloudInit, Back: true}, old}, "old -> new, CloudInit"},
		"no pair recorded":   {history{{Operation: "a"}, old}, "(unknown) -> new, CloudInit"},
		"by this operation":  {history{{Operation: "this", Image: "new"}, old}, "old -> new, CloudInit"},
		"lost":               {history{{Image: "bad", ProvisioningFormat: v1alpha3.Ignition}, old}, "bad (not back) -> new, Ignition -> CloudInit"},
	} {
		row := host{Installed: installedBefore("this", test.history), Image: "new", Format: v1alpha3.CloudInit}.row()
		require.Equal(t, test.want, row[1]+", "+row[2], name)
	}
}

// The plugin does not depend on the rollout to notice that its hosts are refused.
func TestRefusedHostsArePlanned(t *testing.T) {
	rollout, refused := &v1alpha3.MachineOperation{}, v1alpha3.MachineOperation{}
	rollout.Spec.MachineSelector, rollout.Status.Summary = &metav1.LabelSelector{}, &v1alpha3.OperationSummary{Total: 2}
	refused.Status.Phase = v1alpha3.OperationFailed
	require.True(t, view{op: rollout, hosts: []v1alpha3.MachineOperation{refused, refused}}.planned())
	require.False(t, view{op: rollout, hosts: []v1alpha3.MachineOperation{refused, {}}}.planned())
}
