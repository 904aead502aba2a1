package admission

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	jsonpatch "github.com/evanphx/json-patch/v5"
	"github.com/go-logr/logr/funcr"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"
	logf "sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"
)

func TestTrim(t *testing.T) {
	const (
		removed = ": surrounding whitespace was removed; correct the manifest"
		blank   = ": held only whitespace and was removed"
	)
	for name, test := range map[string]struct{ resource, was, now, patch, warned string }{
		"image":             {"machines", "", `spec: {host: {image: " img a\n"}}`, `replace /spec/host/image "img a"`, "spec.host.image" + removed},
		"Unicode":           {"machines", "", `spec: {host: {image: "\u00a0\u2003img-a\u0085\u3000"}}`, `replace /spec/host/image "img-a"`, "spec.host.image" + removed},
		"blank":             {"machines", "", `spec: {host: {image: " \t", provisioningFormat: CloudInit}}`, "remove /spec/host/image null", "spec.host.image" + blank},
		"clean":             {"machines", "", "spec: {host: {image: img-a}}", "", ""},
		"format":            {"machines", "", "spec: {host: {provisioningFormat: 'Ignition '}}", "", ""},
		"fields of others":  {"machines", "", "spec: {agent: {image: ' x '}, host: {netboot: {image: ' x '}, Image: ' x '}}", "", ""},
		"another type":      {"machines", "", "spec: {host: {image: [' x ']}}", "", ""},
		"stored":            {"machines", "spec: {host: {image: ' a'}}", "{metadata: {name: a, labels: {a: b}}, spec: {host: {image: ' a'}}}", "", ""},
		"stored otherwise":  {"machines", "spec: {host: {image: ' a'}}", "spec: {host: {image: 'a '}}", `replace /spec/host/image "a"`, "spec.host.image" + removed},
		"configuration":     {"machineconfigurations", "", "spec: {template: {host: {image: ' a'}}}", `replace /spec/template/host/image "a"`, "spec.template.host.image" + removed},
		"version":           {"machineconfigurationversions", "", "spec: {template: {host: {image: ' a'}}}", `replace /spec/template/host/image "a"`, "spec.template.host.image" + removed},
		"new target":        {"machineoperations/status", status("Pending", "{}"), status("Pending", "{}", "{hostImage: ' b'}"), `replace /status/targets/1/input/hostImage "b"`, "status.targets.1.input.hostImage" + removed},
		"target, as stored": {"machineoperations/status", status("Pending", "{hostImage: ' a'}"), status("Failed", "{hostImage: ' a'}"), "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			response := post(t, MutatePath, request(t, test.resource, test.was, test.now))
			require.True(t, response.Allowed)
			if test.patch == "" {
				require.Empty(t, response.Patch)
				require.Empty(t, response.Warnings)
				return
			}
			var patch []struct {
				Op, Path string
				Value    any
			}
			require.NoError(t, json.Unmarshal(response.Patch, &patch))
			require.Len(t, patch, 1)
			value, err := json.Marshal(patch[0].Value)
			require.NoError(t, err)
			require.Equal(t, test.patch, fmt.Sprintf("%s %s %s", patch[0].Op, patch[0].Path, value))
			requireBegins(t, []string{test.warned}, response.Warnings)
		})
	}
}

// Each rule is named in the metrics and the audit log. With onlyWarn, those about what must
// never change still deny.
func TestOnlyWarn(t *testing.T) {
	for rule, test := range map[string]struct {
		resource, was, now string
		immutable          bool
	}{
		"formatValue":        {"machines", "", "spec: {host: {provisioningFormat: weird}}", false},
		"imageValue":         {"machines", "", `spec: {host: {image: "a\tb"}}`, false},
		"declareFormat":      {"machines", "{spec: {}, status: {observedProvisioningFormat: Ignition}}", "spec: {host: {image: a}}", false},
		"machineOrSelector":  {"machineoperations", "", "spec: {operationKind: HostReplace}", false},
		"fleetSelector":      {"machineoperations", "", "spec: {operationKind: HostReplace, machineSelector: {}}", false},
		"immutableOperation": {"machineoperations", "spec: {operationKind: HostReboot, machineRef: a}", "spec: {operationKind: HostReplace, machineRef: a}", true},
		"deployedVersion":    {"machineconfigurationversions", "{spec: {version: 1}, status: {deployed: true}}", "spec: {version: 2}", true},
		"frozenPair":         {"machineoperations/status", status("Pending", "{hostImage: a}"), status("Pending", "{}"), true},
		"finalPhase":         {"machineoperations/status", status("Failed"), status("Pending"), true},
	} {
		t.Run(rule, func(t *testing.T) {
			r := request(t, test.resource, test.was, test.now)
			denials := func() float64 { return testutil.ToFloat64(verdicts.WithLabelValues(r.Kind.Kind, rule, "denied")) }
			before := denials()
			denied := postTo(t, ValidatePath, validator{}, r)
			require.False(t, denied.Allowed)
			require.Equal(t, map[string]string{rule: "denied"}, denied.AuditAnnotations)
			require.Equal(t, 1.0, denials()-before)

			response := postTo(t, ValidatePath, validator{onlyWarn: true}, r)
			if test.immutable {
				require.Equal(t, denied, response)
				return
			}
			require.True(t, response.Allowed)
			require.Equal(t, map[string]string{rule: "warned"}, response.AuditAnnotations)
			cause := denied.Result.Details.Causes[0]
			require.Equal(t, []string{"would be denied: " + cause.Field + ": " + cause.Message}, response.Warnings)

			before = denials()
			r.DryRun = new(true)
			require.False(t, postTo(t, ValidatePath, validator{}, r).Allowed)
			require.Equal(t, before, denials(), "a dry run does not count")
		})
	}
}

func TestDenialIsLogged(t *testing.T) {
	var lines []string
	log := funcr.New(func(_, args string) { lines = append(lines, args) }, funcr.Options{})
	handle := func(now string) {
		validator{}.Handle(logf.IntoContext(t.Context(), log), admission.Request{AdmissionRequest: *request(t, "machines", "", now)})
	}
	handle("{}")
	require.Empty(t, lines)
	handle("spec: {host: {provisioningFormat: weird}}")
	require.Len(t, lines, 1)
	require.Contains(t, lines[0], `"formatValue"="denied"`)
	require.Contains(t, lines[0], "spec.host.provisioningFormat: Unsupported value")
}

// The message of a denial has the generated name, as for built-in kinds.
func TestGeneratedName(t *testing.T) {
	r := request(t, "machines", "", "{metadata: {generateName: rack7-, name: rack7-x2x}, spec: {host: {provisioningFormat: weird}}}")
	r.Name = ""
	require.Contains(t, post(t, ValidatePath, r).Result.Message, `Machine.unbounded-cloud.io "rack7-x2x" is invalid: `)
}

// An object that cannot be read is left to the schema, and is not stored without one.
func TestUnreadableObjects(t *testing.T) {
	r := request(t, "machines", "", "spec: {host: {image: 7}}")
	require.True(t, post(t, MutatePath, r).Allowed)
	response := postTo(t, ValidatePath, validator{}, r)
	require.False(t, response.Allowed)
	require.Equal(t, int32(http.StatusBadRequest), response.Result.Code)

	r.Kind.Kind = "Gadget"
	require.Contains(t, postTo(t, ValidatePath, validator{}, r).Result.Message, `there are no rules for the kind "Gadget"`)
}

// For any object, a patch changes only images, and a second one changes nothing.
func FuzzTrim(f *testing.F) {
	f.Add("Machine", []byte(`{"spec":{"host":{"image":" x ","knob":[{}]},"n":9007199254740993}}`), []byte(`{}`))
	f.Add("MachineConfigurationVersion", []byte(`{"spec":{"template":{"host":{"image":"\u00a0"}}}}`), []byte(`{"spec":{}}`))
	f.Add("MachineOperation", []byte(`{"status":{"targets":[{"machineRef":"a","input":{"hostImage":" x"}},null]}}`), []byte(`{"status":{"targets":[{"machineRef":"a"}]}}`))
	f.Fuzz(func(t *testing.T, kind string, now, was []byte) {
		verdict, err := Rules{}.Judge(kind, was, now)
		if err != nil || len(verdict.Patch) == 0 {
			return
		}
		for _, change := range verdict.Patch {
			require.Regexp(t, `^/(spec/host/image|spec/template/host/image|status/targets/\d+/input/hostImage)$`, change.Path)
		}
		text, err := json.Marshal(verdict.Patch)
		require.NoError(t, err)
		patch, err := jsonpatch.DecodePatch(text)
		require.NoError(t, err)
		now, err = patch.Apply(now)
		require.NoError(t, err, "%s", strings.ToValidUTF8(string(text), "?"))
		verdict, err = Rules{}.Judge(kind, was, now)
		require.NoError(t, err)
		require.Empty(t, verdict.Patch)
	})
}
