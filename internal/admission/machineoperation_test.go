package admission

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOperations(t *testing.T) {
	const (
		one    = "spec: {operationKind: HostReplace, machineRef: a}"
		rack   = "spec: {operationKind: HostReplace, machineSelector: {matchLabels: {rack: '7'}}}"
		fleet  = "spec.machineSelector: Required value: must select by at least one label because an empty selector would replace every host of the fleet"
		change = ": Forbidden: may not change after the creation; create a new MachineOperation instead"
	)
	runRows(t, "machineoperations", map[string]row{
		"one Machine":         {now: one},
		"by label":            {now: rack},
		"by expression":       {now: "spec: {operationKind: HostReplace, machineSelector: {matchExpressions: [{key: rack, operator: Exists}]}}"},
		"whole fleet":         {now: "spec: {operationKind: HostReplace, machineSelector: {}}", denied: []string{fleet}},
		"whole fleet, longer": {now: "spec: {operationKind: HostReplace, machineRef: '', machineSelector: {matchLabels: {}, matchExpressions: []}}", denied: []string{fleet}},
		"neither":             {now: "spec: {operationKind: HostReplace}", denied: []string{"spec.machineRef: Required value: must name a Machine because there is no spec.machineSelector"}},
		"both":                {now: "spec: {operationKind: HostReplace, machineRef: a, machineSelector: {matchLabels: {rack: '7'}}}", denied: []string{"spec.machineSelector: Forbidden: may not be set next to spec.machineRef"}},
		"reboot of all":       {now: "spec: {operationKind: HostReboot, machineSelector: {}}"},
		"reboot of none":      {now: "spec: {operationKind: HostReboot}"},

		"other fields":   {was: one, now: "{metadata: {name: a, finalizers: [x/y]}, spec: {operationKind: HostReplace, machineRef: a, suspend: true, parameters: {a: b}}}"},
		"kind":           {was: "spec: {operationKind: HostReboot, machineRef: a}", now: one, denied: []string{"spec.operationKind" + change}},
		"Machine":        {was: one, now: "spec: {operationKind: HostReplace, machineRef: b}", denied: []string{"spec.machineRef" + change}},
		"selector":       {was: rack, now: "spec: {operationKind: HostReplace, machineSelector: {matchLabels: {rack: '8'}}}", denied: []string{"spec.machineSelector" + change}},
		"selector empty": {was: rack, now: "spec: {operationKind: HostReplace, machineSelector: {}}", denied: []string{"spec.machineSelector" + change}},
		"all of them":    {was: one, now: "{}", denied: []string{"spec.operationKind" + change, "spec.machineRef" + change}},
		"typed client": {was: "spec: {operationKind: HostReplace, machineSelector: {matchExpressions: [{key: a, operator: Exists, values: []}]}}",
			now: "spec: {operationKind: HostReplace, machineRef: '', machineSelector: {matchLabels: {}, matchExpressions: [{key: a, operator: Exists}]}}"},
		"typed client, back": {was: "spec: {operationKind: HostReplace, machineSelector: {matchExpressions: [{key: a, operator: Exists}]}}",
			now: "spec: {operationKind: HostReplace, machineSelector: {matchExpressions: [{key: a, operator: Exists, values: []}]}}"},
		"values removed": {was: "spec: {operationKind: HostReplace, machineSelector: {matchExpressions: [{key: a, operator: NotIn, values: [b]}]}}",
			now: "spec: {operationKind: HostReplace, machineSelector: {matchExpressions: [{key: a, operator: NotIn}]}}", denied: []string{"spec.machineSelector" + change}},
		"stored whole fleet": {was: "spec: {operationKind: HostReplace, machineSelector: {}}", now: "{metadata: {name: a, labels: {a: b}}, spec: {operationKind: HostReplace, machineSelector: {}}}"},
	})
}

// status is a HostReplace in a phase, with the inputs of the Machines a, b, and so on.
func status(phase string, inputs ...string) string {
	var targets []string
	for i, input := range inputs {
		targets = append(targets, fmt.Sprintf("{machineRef: '%s', phase: Pending, input: %s}", string(rune('a'+i)), input))
	}
	return "{spec: {operationKind: HostReplace, machineRef: a}, status: {phase: " + phase + ", targets: [" + strings.Join(targets, ", ") + "]}}"
}

func TestOperationStatus(t *testing.T) {
	const (
		pair   = "{hostImage: img-a, provisioningFormat: CloudInit}"
		kept   = "{provisioningFormat: CloudInit}" // keeps the image of the host
		legacy = "{hostImage: img-a}"

		image       = "status.targets[a].input.hostImage: "
		format      = "status.targets[a].input.provisioningFormat: "
		imageGone   = image + `Required value: may not be removed because "img-a" is frozen; the client that sent this may be older than the field: upgrade it`
		formatGone  = format + `Required value: may not be removed because "CloudInit" is frozen`
		targetGone  = "status.targets[a]: Required value: may not be removed because its image and format are frozen"
		imageChange = image + `Invalid value: "img-b": may not change because "img-a" is frozen; create a new MachineOperation instead`
	)
	was := status("Pending", pair)
	rows := map[string]row{
		"pair set":             {was: status("Pending"), now: was},
		"pair set on a target": {was: status("Pending", "{}"), now: was},
		"other fields":         {was: was, now: "status: {phase: Failed, knob: 1, targets: [{machineRef: a, phase: Failed, attempts: 3, knob: 1, input: {hostImage: ' img-a', provisioningFormat: CloudInit, knob: 1}}]}"},
		"target added":         {was: was, now: status("Pending", pair, pair)},
		"target without pair":  {was: status("Pending", pair, "{}"), now: was},
		"order":                {was: status("Pending", pair, "{hostImage: img-b}"), now: "status: {phase: Pending, targets: [{machineRef: b, input: {hostImage: img-b}}, {machineRef: a, input: " + pair + "}]}"},

		"image changed":  {was: was, now: status("Pending", "{hostImage: img-b, provisioningFormat: CloudInit}"), denied: []string{imageChange}},
		"image removed":  {was: was, now: status("Pending", kept), denied: []string{imageGone}},
		"image blank":    {was: was, now: status("Pending", "{hostImage: ' ', provisioningFormat: CloudInit}"), denied: []string{imageGone}},
		"format changed": {was: was, now: status("Pending", "{hostImage: img-a, provisioningFormat: Ignition}"), denied: []string{format + `Invalid value: "Ignition": may not change because "CloudInit" is frozen`}},
		"format removed": {was: was, now: status("Pending", legacy), denied: []string{formatGone}},
		"format null":    {was: was, now: status("Pending", "{hostImage: img-a, provisioningFormat: null}"), denied: []string{formatGone}},
		"input removed":  {was: was, now: status("Pending", "null"), denied: []string{formatGone, imageGone}},
		"target removed": {was: was, now: status("Pending"), denied: []string{targetGone}},
		"list removed":   {was: was, now: "status: {phase: Pending}", denied: []string{targetGone}},
		"status removed": {was: was, now: "{}", denied: []string{targetGone}},
		"another key":    {was: was, now: "status: {phase: Pending, targets: [{machineRef: z, input: " + pair + "}]}", denied: []string{targetGone}},

		"kept image set":          {was: status("Pending", kept), now: was, denied: []string{image + `Invalid value: "img-a": must stay empty because the frozen pair keeps the current image`}},
		"kept image, with null":   {was: status("Pending", kept), now: status("Pending", "{hostImage: null, provisioningFormat: CloudInit}")},
		"legacy gains a format":   {was: status("Pending", legacy), now: was},
		"legacy gains a bad one":  {was: status("Pending", legacy), now: status("Pending", "{hostImage: img-a, provisioningFormat: cloud-init}"), denied: []string{format + `Unsupported value: "cloud-init"`}},
		"legacy, image changed":   {was: status("Pending", legacy), now: status("Pending", "{hostImage: img-b}"), denied: []string{imageChange}},
		"legacy, target removed":  {was: status("Pending", legacy), now: status("Pending"), denied: []string{targetGone}},
		"blank image was no pair": {was: status("Pending", "{hostImage: ' '}"), now: was},
		"new bad image":           {was: status("Pending"), now: status("Pending", `{hostImage: "a\tb"}`), denied: []string{image + "Invalid value: "}},
		"stored bad pair":         {was: status("Pending", `{hostImage: "a\tb", provisioningFormat: weird}`), now: status("Failed", `{hostImage: "a\tb", provisioningFormat: weird}`)},

		"final phase removed":   {was: status("Complete", pair), now: status("null", pair), denied: []string{"status.phase: Forbidden: may not change because Complete is final for a HostReplace"}},
		"final phase of others": {was: "{spec: {operationKind: HostReboot}, status: {phase: Failed}}", now: "status: {phase: Pending}"},
	}
	phases := []string{"Pending", "InProgress", "Complete", "Failed"}
	for i, before := range phases {
		for _, after := range phases {
			r := row{was: status(before), now: status(after)}
			if i >= 2 && before != after {
				r.denied = []string{"status.phase: Forbidden: may not change because " + before + " is final"}
			}
			rows["from "+before+" to "+after] = r
		}
	}
	runRows(t, "machineoperations/status", rows)
}

// An operation of another controller can have thousands of targets. A denial names a few.
func TestDenialOfManyTargets(t *testing.T) {
	was := status("Pending", strings.Split(strings.Repeat("{hostImage: a},", 20)+"{}", ",")...)
	require.Len(t, post(t, ValidatePath, request(t, "machineoperations/status", was, "{}")).Result.Details.Causes, 10)
}

// Typed clients drop what is empty in a selector. They must still be able to remove a finalizer.
func TestSpellingsOfSelector(t *testing.T) {
	const spec = "spec: {operationKind: HostReplace, machineSelector: {%s}}"
	for long, short := range map[string]string{
		"matchExpressions: [{key: a, operator: Exists, values: []}]":      "matchExpressions: [{key: a, operator: Exists}]",
		"matchExpressions: [{key: a, operator: Exists}], matchLabels: {}": "matchExpressions: [{key: a, operator: Exists}]",
		"matchExpressions: [], matchLabels: {a: b}":                       "matchLabels: {a: b}",
	} {
		for was, now := range map[string]string{long: short, short: long} {
			r := request(t, "machineoperations", fmt.Sprintf(spec, was), fmt.Sprintf(spec, now))
			require.True(t, post(t, ValidatePath, r).Allowed, was)
			requireCRDAllows(t, "machineoperations", r)
		}
	}
}
