package e2e

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"unbounded-cloud.io/hostformat/internal/controllers"
	"unbounded-cloud.io/hostformat/internal/resolve"
)

const promote = `{"metadata":{"labels":{"node-role.kubernetes.io/etcd":"true"}}}`

func nodeRef(node string) string {
	return `{"spec":{"kubernetes":{"nodeRef":{"name":"` + node + `"}}}}`
}

// An approval is judged by what is true when it is given.
func TestLookAfterThePlan(t *testing.T) {
	s := newScene(t)
	s.start(nil)
	for reason, change := range map[string]func(scene, string){
		"ControlPlaneNode": func(s scene, host string) { s.patchNode(host, promote) },
		"MachineChanged":   func(s scene, host string) { s.patch("machines", host, nodeRef(s.host())) },
	} {
		s.play(reason, func(s scene) {
			host := s.host()
			newPod(s.T, s.c, host, host, 0, nil)
			op := s.planned("machineRef: " + host)
			change(s, host)
			s.suspend(op, false)
			s.ends(op, reason, "")
			require.Zero(s, s.wipes(host))
			require.True(s, s.podExists(host))
		})
	}
	for reason, patch := range map[string]func(scene, string) string{
		"NodeShared": func(_ scene, host string) string { return nodeRef(host) },
		"HostShared": func(s scene, host string) string {
			return `{"spec":` + string(encode(s, get(s, s.c, "machines", host).Object["spec"])) + "}"
		},
	} {
		s.play(reason, func(s scene) {
			host, twin := s.host(), s.host()
			op := s.planned("machineRef: " + host)
			s.patch("machines", twin, patch(s, host))
			s.ends(newOperation(s.T, s.c, twin), reason, host)
			s.suspend(op, false)
			s.waits(op, reason, twin)
			require.Zero(s, s.wipes(host))
			s.delete("machines", twin)
			s.ends(op, "Done", "")
		})
	}
	s.play("a member of etcd", func(s scene) {
		rack, hosts := s.rack(2)
		s.patchNode(hosts[1], promote)
		s.counts(newRollout(s.T, s.c, rack, ""), 0, 1, 1)
	})
	s.play("a misspelt parameter", func(s scene) {
		s.ends(newReplace(s.T, s.c, "parameters: {nodes: wait}, machineRef: "+s.host()), "InvalidParameters", "node, nodeTimeout")
	})
	s.play("suspended during the drain", func(s scene) {
		host := s.host()
		end := s.slowPod(host, host, nil)
		op := newOperation(s.T, s.c, host)
		s.waits(op, "PodsTerminating", "")
		s.suspend(op, true)
		s.until(func(t *assert.CollectT) { require.Empty(t, get(t, s.c, "machineoperations", op).GetFinalizers()) })
		s.uncordoned(host)
		s.planned("machineRef: " + host) // the claim is free
		end()
		s.suspend(op, false)
		s.ends(op, "Done", "")
	})
}

// What changes during the last write before the call prevents the call, and the attempt is undone.
func TestLastLook(t *testing.T) {
	s := newScene(t)
	var changes sync.Map // by the name of the claim, whose first patch is that write
	p := newProxy(t, s.c.cluster)
	p.judge = func(r *http.Request) fault {
		if _, lease, _ := strings.Cut(r.URL.Path, "/leases/"); lease != "" {
			if change, found := changes.LoadAndDelete(lease); found {
				change.(func())()
			}
		}
		return pass
	}
	startControllers(t, s.c.cluster, p.kubeconfig, "hostreplace")
	for name, change := range map[string]func(s scene, rollout, host string){
		"rollout suspended":   func(s scene, rollout, _ string) { s.suspend(rollout, true) },
		"rollout deleted":     func(s scene, rollout, _ string) { s.delete("machineoperations", rollout) },
		"operation suspended": func(s scene, rollout, host string) { s.suspend(rollout+"-"+host, true) },
		"operation deleted":   func(s scene, rollout, host string) { s.delete("machineoperations", rollout+"-"+host) },
		"Machine deleted":     func(s scene, _, host string) { s.delete("machines", host) },
		"Node promoted":       func(s scene, _, host string) { s.patchNode(host, promote) },
	} {
		s.play(name, func(s scene) {
			rack, hosts := s.rack(1)
			rollout := s.planned(inRack(rack))
			name := resolve.Host{Provider: "Simulated", ProviderID: inputOf(s.T, child(s, s.c, rollout, hosts[0]))["providerID"].(string)}.ClaimName()
			changes.Store(name, func() { change(s, rollout, hosts[0]) })
			s.suspend(rollout, false)
			s.until(func(t *assert.CollectT) {
				lease, err := clientsetOf(t, s.c).CoordinationV1().Leases(resolve.DefaultClaimNamespace).Get(s.Context(), name, metav1.GetOptions{})
				require.NoError(t, err)
				claim, err := resolve.ReadClaim(lease)
				require.NoError(t, err)
				require.Empty(t, claim.Holder)
				require.Empty(t, claim.Calls, "the name is not used")
			})
			s.uncordoned(hosts[0])
			require.Zero(s, s.wipes(hosts[0]))
		})
	}
}

// An operation that is applied together with a new template waits for its version.
func TestOperationWaitsForTheVersion(t *testing.T) {
	s := newScene(t)
	versions := func(config *controllers.Config) { config.Names = []string{"machineconfiguration"} }
	s.start(nil)
	stop, name := s.start(versions), uniqueName()
	store(t, s.c, "machineconfigurations", object(t, "machineconfigurations", name, "spec: {template: {host: {image: old, provisioningFormat: CloudInit}}}"))
	store(t, s.c, "machines", object(t, "machines", name, "spec: {"+host("")+", configurationRef: {name: "+name+"}}"))
	s.until(func(t *assert.CollectT) {
		require.Contains(t, fmt.Sprint(get(t, s.c, "machineconfigurations", name).Object["status"]), "VersionCurrent")
	})
	stop()
	s.patch("machineconfigurations", name, `{"spec":{"template":{"host":{"image":"new"}}}}`)
	op := newOperation(t, s.c, name)
	s.waits(op, "VersionPending", name)
	s.start(versions)
	require.Equal(t, "new", calls(t, s.c.cluster, finished(t, s.c, op), name).Image)
}

// With requireFormat, no row of the resolution table leads to a call with a guess.
func TestNoGuessIsInstalled(t *testing.T) {
	s := newScene(t)
	machine := func(s scene, fields, template, observed string) string {
		name := uniqueName()
		version := object(s, "machineconfigurationversions", name+"-v1", "spec: {version: 1, template: {host: {"+template+"}}}")
		version.SetLabels(map[string]string{"unbounded-cloud.io/machine-configuration": name})
		store(s, s.c, "machineconfigurationversions", version)
		store(s, s.c, "machines", object(s, "machines", name, "{spec: {"+host(fields)+", configurationRef: {name: "+name+"}}, status: {observedProvisioningFormat: "+observed+"}}"))
		return name
	}
	const image, format = "image: a", "provisioningFormat: CloudInit"
	stop := s.start(nil)
	earlier := s.planned("machineRef: " + machine(s, image, "", ""))
	stop()
	old := machine(s, "", "", "")
	store(t, s.c, "machineoperations", object(t, "machineoperations", old, "{spec: {operationKind: HostReplace, machineRef: "+old+"}, status: {targets: [{machineRef: "+old+", input: {hostImage: a}}]}}"))
	s.start(func(config *controllers.Config) { config.RequireFormat = true })
	s.play("planned before the switch", func(s scene) {
		s.suspend(earlier, false)
		s.ends(earlier, "FormatNotDeclared", "requireFormat")
	})
	s.play("a legacy snapshot", func(s scene) { s.ends(old, "FormatNotDeclared", "requireFormat") })
	for i, row := range []struct {
		machine, template, observed string
		wipes                       int
	}{
		{image + ", " + format, "", "", 1},
		{image, format, "Ignition", 0},
		{image, format, "CloudInit", 0},
		{image, format, "", 0},
		{format, image, "", 1},
		{"", image + ", " + format, "", 1},
		{"", image, "Ignition", 0},
		{"", image, "CloudInit", 0},
		{"", image, "", 0},
		{format, "", "", 1},
		{"", "", "CloudInit", 1},
		{"", "", "", 0},
		{"", format, "", 1},
	} {
		s.play(fmt.Sprint("row ", i+1), func(s scene) {
			name := machine(s, row.machine, row.template, row.observed)
			s.ends(newOperation(s.T, s.c, name), []string{"FormatNotDeclared", "Done"}[row.wipes], "")
			require.Equal(s, row.wipes, s.wipes(name))
		})
	}
}
