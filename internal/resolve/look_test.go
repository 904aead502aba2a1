package resolve

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
)

func machineAt(name, host, node string) *v1alpha3.Machine {
	return &v1alpha3.Machine{ObjectMeta: metav1.ObjectMeta{Name: name, UID: "uid"}, Spec: v1alpha3.MachineSpec{
		Provider: "Rack", ProviderID: host, Kubernetes: &v1alpha3.MachineKubernetes{NodeRef: &v1alpha3.NodeReference{Name: node}},
	}}
}

// approvedFacts are those of an operation that may start.
func approvedFacts() Facts {
	f := Facts{Now: noon, RequireNodes: true, Stage: Frozen, Operation: op("op", "1", 0, ""), Machine: machineAt("m", "bay", "n")}
	f.Operation.Spec.MachineRef = "m"
	f.Target = &v1alpha3.OperationTarget{BootID: "old", FormatSource: string(FromMachine), Input: &v1alpha3.OperationInput{
		HostImage: "img", ProvisioningFormat: v1alpha3.CloudInit, MachineUID: "uid", Provider: "Rack", ProviderID: "bay", NodeName: "n",
	}}
	f.Node = &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "n"}, Spec: corev1.NodeSpec{Unschedulable: true}}
	f.Node.Status.NodeInfo.BootID = "old"
	return f
}

func TestLook(t *testing.T) {
	type change = func(*Facts)
	type given = []change
	var (
		stamp    = &metav1.Time{Time: noon}
		planning = func(f *Facts) { f.Stage = Unplanned }
		draining = func(f *Facts) { f.Stage, f.Claim = Draining, f.Claim.TakenBy(f.Operation, noon) }
		called   = func(f *Facts) { draining(f); f.Stage, f.Target.Attempts = Calling, 1 }
		last     = func(f *Facts) { f.Last, f.Current = true, f.Operation.DeepCopy(); f.Target.Attempts++ }
		child    = func(f *Facts) {
			f.Operation.Labels = map[string]string{v1alpha3.ParentLabel: "9"}
			f.Operation.Annotations = map[string]string{v1alpha3.ReleasedAnnotation: "noon"}
			f.Rollout = op("rack", "9", 0, "")
			f.Rollout.Status.Summary = &v1alpha3.OperationSummary{Total: 9, Complete: 1, Turn: "m", ActiveMachines: []string{"m"}}
		}
		suspended = func(f *Facts) { f.Operation.Spec.Suspend = true }
		noRollout = func(f *Facts) { f.Rollout = nil }
		oneDead   = func(f *Facts) { f.Rollout.Status.Summary.Unready = 1 }
		twoPlaces = func(f *Facts) { f.Rollout.Spec.Rollout = &v1alpha3.Rollout{MaxConcurrent: new(intstr.FromInt(2))} }
		second    = func(f *Facts) { f.Rollout.Status.Summary.ActiveMachines = []string{"a", "m"} }
		late      = func(f *Facts) { f.Operation.Status.StartedAt, f.Now = stamp, noon.Add(61*time.Minute) }
		noMachine = func(f *Facts) { f.Machine = nil }
		noNode    = func(f *Facts) { f.Node = nil }
		nodeless  = func(f *Facts) { f.Target.Input.NodeName = "" }
		rebooted  = func(f *Facts) { f.Node.Status.NodeInfo.BootID = "new" }
		schedules = func(f *Facts) { f.Node.Spec.Unschedulable = false }
		lost      = func(f *Facts) { f.Claim = Claim{} }
		required  = func(f *Facts) { f.RequireFormat = true }
		snapshot  = func(f *Facts) {
			f.Operation.Status.Targets = []v1alpha3.OperationTarget{{Input: &v1alpha3.OperationInput{}}}
		}
		taken = func(f *Facts) { f.Holder = op("other", "2", 0, ""); f.Claim = f.Claim.TakenBy(f.Holder, noon) }
	)
	parameter := func(key, value string) change {
		return func(f *Facts) { f.Operation.Spec.Parameters = map[string]string{key: value} }
	}
	role := func(name string) change {
		return func(f *Facts) { f.Node.Labels = map[string]string{"node-role.kubernetes.io/" + name: ""} }
	}
	names := func(host, node string) change { return func(f *Facts) { f.Machine = machineAt("m", host, node) } }
	other := func(host, node string) change {
		return func(f *Facts) { f.Others = append(f.Others, machineAt("copy", host, node)) }
	}
	source := func(s Source) change { return func(f *Facts) { f.Target.FormatSource = string(s) } }
	replacedBy := func(name string, minutes int, image string) change {
		return func(f *Facts) {
			f.Claim = f.Claim.CalledBy(op(name, "3", minutes, ""), Pair{image, v1alpha3.CloudInit}, noon, true)
		}
	}

	for name, test := range map[string]struct {
		given  given
		effect Effect
		reason Reason
		says   string
	}{
		"nothing at the plan":  {given: given{planning}},
		"nothing at the start": {},
		"nothing at the call":  {given: given{child, draining, last}},
		"another pair in the Machine": {given: given{func(f *Facts) {
			f.Machine.Spec.Host = &v1alpha3.MachineHost{HostTemplate: v1alpha3.HostTemplate{Image: "other", ProvisioningFormat: v1alpha3.Ignition}}
		}}},

		"deleted":                        {given{suspended, func(f *Facts) { f.Operation.DeletionTimestamp = stamp }}, Fails, Aborted, "deleted"},
		"rollout gone":                   {given{child, suspended, noRollout}, Skips, RolloutStopped, "deleted"},
		"rollout gone, in the plan":      {given: given{child, planning, noRollout}},
		"rollout gone, at the last look": {given{child, draining, last, noRollout}, Skips, RolloutStopped, ""},
		"rollout gone, after a call":     {given{child, called, noRollout}, Fails, RolloutStopped, ""},
		"rollout being deleted":          {given{child, func(f *Facts) { f.Rollout.DeletionTimestamp = stamp }}, Skips, RolloutStopped, "deleted"},
		"rollout finished":               {given{child, func(f *Facts) { f.Rollout.Status.Phase = v1alpha3.OperationFailed }}, Skips, RolloutStopped, "stopped"},
		"rollout stopping":               {given{child, func(f *Facts) { f.Rollout.Status.Conditions = []metav1.Condition{{Type: "Stopping", Status: "True"}} }}, Skips, RolloutStopped, "stopped"},

		"suspended":                         {given{suspended}, Defers, Suspended, "of this operation"},
		"suspended, in the plan":            {given: given{planning, suspended}},
		"suspended, and wrong for now":      {given{suspended, noNode, late}, Defers, Suspended, ""},
		"suspended in its turn":             {given{child, suspended}, Defers, Suspended, "of this operation"},
		"rollout suspended":                 {given{child, func(f *Facts) { f.Rollout.Spec.Suspend = true }}, Defers, Suspended, "of the rollout rack"},
		"before its turn":                   {given{child, func(f *Facts) { f.Rollout.Status.Summary.Turn = "l" }}, Defers, NotItsTurn, "delete this operation"},
		"before any turn":                   {given{child, func(f *Facts) { f.Rollout.Status.Summary = nil }}, Defers, NotItsTurn, ""},
		"not released":                      {given{child, func(f *Facts) { f.Operation.Annotations = nil }}, Defers, NotItsTurn, ""},
		"a dead host has its place":         {given{child, oneDead}, Defers, NotItsTurn, "ready again"},
		"a dead host has another place":     {given: given{child, oneDead, twoPlaces}},
		"a dead host has the second place":  {given{child, oneDead, twoPlaces, second}, Defers, NotItsTurn, ""},
		"no second place before the first":  {given{child, oneDead, twoPlaces, func(f *Facts) { f.Rollout.Status.Summary.Complete = 0 }}, Defers, NotItsTurn, ""},
		"a dead host, and the default pace": {given{child, oneDead, func(f *Facts) { f.Rollout.Spec.Rollout = &v1alpha3.Rollout{} }}, Defers, NotItsTurn, ""},
		"maxConcurrent was lowered":         {given: given{child, second}},

		"too late":                      {given{late}, Fails, StartTimeout, "1h"},
		"in time":                       {given: given{late, parameter("startTimeout", "2h")}},
		"started by another controller": {given: given{planning, late}},

		"no Machine":                            {given{noMachine}, Fails, MachineNotFound, "does not exist"},
		"no Machine, in a rollout":              {given{child, noMachine}, Skips, MachineNotFound, ""},
		"Machine being deleted":                 {given{func(f *Facts) { f.Machine.DeletionTimestamp = stamp }}, Fails, MachineNotFound, "being deleted"},
		"Machine made again":                    {given{child, func(f *Facts) { f.Machine.UID = "new" }}, Fails, MachineNotFound, "created again"},
		"another host":                          {given{names("bay-2", "n")}, Fails, MachineChanged, "another host"},
		"another Node":                          {given{names("bay", "n-2")}, Fails, MachineChanged, "n-2"},
		"another Node, which is ignored by now": {given{names("bay", "n-2"), parameter("node", "ignore")}, Fails, MachineChanged, "n-2"},
		"a Node that the plan lacks":            {given{nodeless}, Fails, MachineChanged, "no Node"},
		"an optional Node that the plan lacks":  {given{nodeless, func(f *Facts) { f.RequireNodes = false }}, Fails, MachineChanged, "no Node"},
		"a Node is required by now":             {given{nodeless, noNode}, Fails, MachineChanged, "no Node"},
		"no provider":                           {given{planning, func(f *Facts) { f.Machine.Spec.Provider, f.Target.Input.Provider = "", "" }}, Fails, NoProvider, "spec.host.external.provider"},

		"wrong value, in the plan":             {given{planning, parameter("node", "Wait")}, Fails, InvalidParameters, "drain, wait or ignore"},
		"wrong value, later":                   {given{parameter("maxInFlight", "0")}, Waits, InvalidParameters, "whole number"},
		"unknown key, in the plan":             {given{planning, parameter("nodes", "wait")}, Fails, InvalidParameters, "controlPlane, node, nodeTimeout"},
		"unknown key, later":                   {given: given{parameter("ticket", "17")}},
		"unknown key, in a snapshot":           {given: given{planning, snapshot, parameter("ticket", "17")}},
		"key of the first release":             {given: given{planning, parameter("pause", "false")}},
		"Ignition":                             {given{planning, func(f *Facts) { f.Target.Input.ProvisioningFormat = v1alpha3.Ignition }}, Fails, IgnitionNotDeliverable, ""},
		"a guess":                              {given: given{source(FromFallback)}},
		"a plan of an earlier release":         {given: given{source("")}},
		"requireFormat":                        {given: given{required}},
		"requireFormat and Ignition":           {given{required, func(f *Facts) { f.Target.Input.ProvisioningFormat = v1alpha3.Ignition }}, Fails, IgnitionNotDeliverable, ""},
		"requireFormat and a guess":            {given{required, source(FromObservation)}, Fails, FormatNotDeclared, "must be declared"},
		"requireFormat and an earlier release": {given{required, source("")}, Fails, FormatNotDeclared, "earlier release"},

		"no Node":                     {given{noNode}, Fails, NodeNotFound, "node: wait"},
		"no Node, with wait":          {given: given{noNode, parameter("node", "wait")}},
		"no Node, after a call":       {given: given{called, last, noNode}},
		"no Node, and none required":  {given: given{noNode, nodeless, func(f *Facts) { f.RequireNodes = false }}},
		"role control-plane":          {given{role("control-plane")}, Fails, ControlPlaneNode, ""},
		"role master":                 {given{role("master")}, Fails, ControlPlaneNode, ""},
		"role controlplane":           {given{role("controlplane")}, Fails, ControlPlaneNode, ""},
		"role etcd, ignored":          {given{role("etcd"), nodeless, parameter("node", "ignore")}, Fails, ControlPlaneNode, "role etcd"},
		"role worker":                 {given: given{role("worker")}},
		"control plane, allowed":      {given: given{role("etcd"), parameter("controlPlane", "true")}},
		"control plane, in a rollout": {given{child, role("etcd"), parameter("controlPlane", "true")}, Fails, ControlPlaneNode, ""},

		"claim lost":                            {given{draining, lost}, Fails, ClaimLost, ""},
		"claim lost, after a call":              {given{called, lost}, Fails, ClaimLost, ""},
		"claim taken":                           {given{taken}, Fails, OtherOperation, `"other"`},
		"claim taken, in the plan of a rollout": {given: given{child, planning, replacedBy("x", 0, "img"), taken}},
		"claim taken, in its turn":              {given{child, taken}, Defers, OtherOperation, `"other"`},
		"name used":                             {given{child, replacedBy("op", 0, "img"), taken}, Fails, NameUsed, ""},
		"older":                                 {given{replacedBy("x", 1, "img-2")}, Fails, OlderOperation, ""},
		"older, in a rollout":                   {given{child, replacedBy("x", 1, "img-2")}, Skips, OlderOperation, ""},
		"up to date":                            {given: given{replacedBy("x", 0, "img")}},
		"up to date, in a rollout":              {given{child, replacedBy("x", 1, "img")}, UpToDate, Skipped, ""},
		"up to date, in the plan":               {given{child, planning, replacedBy("x", 0, "img")}, UpToDate, Skipped, ""},
		"up to date, with reinstall":            {given: given{child, replacedBy("x", 0, "img"), parameter("reinstall", "true")}},

		"host shared, in the plan": {given{planning, other("bay", "x")}, Fails, HostShared, `"copy" and "m"`},
		"host shared, later":       {given{other("bay", "x"), nodeless, parameter("node", "ignore")}, Waits, HostShared, ""},
		"Node shared, in the plan": {given{planning, other("x", "n")}, Fails, NodeShared, `Node "n"`},
		"Node shared, later":       {given{other("x", "x"), other("x", "n")}, Waits, NodeShared, ""},
		"Node shared, and ignored": {given: given{other("x", "n"), nodeless, parameter("node", "ignore")}},

		"gone at the last look":       {given{draining, last, func(f *Facts) { f.Current = nil }}, Waits, Changed, "operation"},
		"made again at the last look": {given{draining, last, func(f *Facts) { f.Current.UID = "new" }}, Waits, Changed, "operation"},
		"edited at the last look":     {given{draining, last, func(f *Facts) { f.Current.Generation++ }}, Waits, Changed, "operation"},
		"ended at the last look":      {given{draining, last, func(f *Facts) { f.Current.Status.Phase = v1alpha3.OperationFailed }}, Waits, Changed, "operation"},
		"uncordoned at the last look": {given{draining, last, schedules}, Waits, Changed, "uncordoned"},
		"never cordoned":              {given: given{draining, last, schedules, rebooted, nodeless, parameter("node", "ignore")}},
		"rebooted at the last look":   {given{draining, last, rebooted}, Waits, Changed, "rebooted"},
		"booted after a call":         {given: given{called, last, rebooted}},
	} {
		t.Run(name, func(t *testing.T) {
			f := approvedFacts()
			for _, change := range test.given {
				change(&f)
			}
			o := ObjectionOf(Look(f))
			require.Equal(t, test.reason, o.Reason, o.Message)
			require.Equal(t, test.effect, o.Effect)
			require.Contains(t, o.Message, test.says)
		})
	}
}
