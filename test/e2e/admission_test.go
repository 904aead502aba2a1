package e2e

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"unbounded-cloud.io/hostformat/test/local"
)

// row is a write. Objects are YAML of spec and status.
type row struct {
	resource string
	stored   string // empty: a create
	want     string
	after    string // what is stored then; empty: what was wanted
	denied   string // words of the denial; empty: allowed
	schema   string // words of our CRD, where it denies before the webhook can
	warn     string
}

const (
	ignition  = "status: {observedProvisioningFormat: Ignition}"
	trimmed   = "surrounding whitespace was removed"
	replace1  = "spec: {operationKind: HostReplace, machineRef: worker-1}"
	pair      = "status: {targets: [{machineRef: worker-1, input: {hostImage: img-a, provisioningFormat: CloudInit}}]}"
	enum      = `Unsupported value: "cloud-init": supported values: "CloudInit", "Ignition"`
	immutable = ": may not change; create a new MachineOperation instead"
	deployed  = "may not change because this version is deployed"
)

// rows break each rule once, and show what is allowed next to it. The tables of
// internal/admission have all cases.
var rows = map[string]row{
	"clean":                 {resource: "machines", want: "spec: {host: {image: img-a}}"},
	"trim":                  {resource: "machines", want: `spec: {host: {image: " img-a\n", provisioningFormat: CloudInit}}`, after: "spec: {host: {image: img-a, provisioningFormat: CloudInit}}", warn: "spec.host.image: " + trimmed},
	"trim to nothing":       {resource: "machines", stored: "spec: {host: {image: img-a, provisioningFormat: Ignition}}", want: `spec: {host: {image: " \t", provisioningFormat: Ignition}}`, after: "spec: {host: {provisioningFormat: Ignition}}", warn: "spec.host.image: held only whitespace and was removed"},
	"trim a configuration":  {resource: "machineconfigurations", want: `spec: {template: {host: {image: " img-t", provisioningFormat: CloudInit}}}`, after: "spec: {template: {host: {image: img-t, provisioningFormat: CloudInit}}}", warn: "spec.template.host.image: " + trimmed},
	"trim a version":        {resource: "machineconfigurationversions", want: `spec: {version: 3, template: {host: {image: "img-t\u00a0"}}}`, after: "spec: {version: 3, template: {host: {image: img-t}}}", warn: "spec.template.host.image: " + trimmed},
	"trim a target":         {resource: "machineoperations/status", stored: replace1, want: "{" + replace1 + `, status: {targets: [{machineRef: worker-1, input: {hostImage: " img-a", provisioningFormat: CloudInit}}]}}`, after: pair, warn: "status.targets.0.input.hostImage: " + trimmed},
	"formatValue":           {resource: "machines", stored: "spec: {host: {image: img-a}}", want: "spec: {host: {image: img-a, provisioningFormat: cloud-init}}", denied: "spec.host.provisioningFormat: " + enum},
	"formatValue, template": {resource: "machineconfigurations", want: "spec: {template: {host: {image: img-t, provisioningFormat: cloud-init}}}", denied: "spec.template.host.provisioningFormat: " + enum},
	"imageValue":            {resource: "machines", want: `spec: {host: {image: "img\u200b-a"}}`, denied: `spec.host.image: Invalid value: "img\u200b-a": may not contain the invisible character U+200B, found at position 4`},
	"imageValue, target":    {resource: "machineoperations/status", stored: replace1, want: "{" + replace1 + `, status: {targets: [{machineRef: worker-1, input: {hostImage: "img\ufeff", provisioningFormat: CloudInit}}]}}`, denied: `status.targets[worker-1].input.hostImage: Invalid value: `},
	"declareFormat":         {resource: "machines", stored: "{spec: {host: {}}, " + ignition + "}", want: "{spec: {host: {image: img-a}}, " + ignition + "}", denied: "spec.host.provisioningFormat: Required value: must be declared because this host is known to run Ignition"},
	"declared":              {resource: "machines", stored: "{spec: {host: {}}, " + ignition + "}", want: "{spec: {host: {image: img-a, provisioningFormat: CloudInit}}, " + ignition + "}"},
	"deployedVersion":       {resource: "machineconfigurationversions", stored: "{spec: {version: 3, template: {host: {image: img-t}}}, status: {deployed: true}}", want: "{spec: {version: 3, template: {host: {image: img-u}}}, status: {deployed: true}}", denied: "spec: Forbidden: " + deployed, schema: "spec.template.host.image: Forbidden: " + deployed},
	"deployedVersion, back": {resource: "machineconfigurationversions/status", stored: "{spec: {version: 3}, status: {deployed: true}}", want: "{spec: {version: 3}, status: {deployed: false}}", denied: "status.deployed: Forbidden: " + deployed},
	"fleetSelector":         {resource: "machineoperations", want: "spec: {operationKind: HostReplace, machineSelector: {}}", denied: "spec.machineSelector: Required value: must select by at least one label because an empty selector would replace every host of the fleet"},
	"by label":              {resource: "machineoperations", want: "spec: {operationKind: HostReplace, machineSelector: {matchLabels: {rack: '7'}}}"},
	"machineOrSelector":     {resource: "machineoperations", want: "spec: {operationKind: HostReplace, machineRef: worker-1, machineSelector: {matchLabels: {rack: '7'}}}", denied: "spec.machineSelector: Forbidden: may not be set next to spec.machineRef", schema: "exactly one of machineRef and machineSelector must be set"},
	"immutable kind":        {resource: "machineoperations", stored: "spec: {operationKind: HostReboot, machineRef: worker-1}", want: replace1, denied: "spec.operationKind: Forbidden: may not change", schema: `spec.operationKind: Invalid value: "HostReplace"` + immutable},
	"immutable Machine":     {resource: "machineoperations", stored: replace1, want: "spec: {operationKind: HostReplace, machineRef: worker-2}", denied: "spec.machineRef: Forbidden: may not change", schema: `spec.machineRef: Invalid value: "worker-2"` + immutable},
	"immutable selector":    {resource: "machineoperations", stored: "spec: {operationKind: HostReplace, machineSelector: {matchLabels: {rack: '7'}}}", want: "spec: {operationKind: HostReplace, machineSelector: {matchLabels: {rack: '8'}}}", denied: "spec.machineSelector: Forbidden: may not change", schema: "spec.machineSelector: Invalid value" + immutable},
	"dropped empty fields":  {resource: "machineoperations", stored: "spec: {operationKind: HostReplace, machineSelector: {matchLabels: {rack: '7'}, matchExpressions: []}}", want: "spec: {operationKind: HostReplace, machineSelector: {matchLabels: {rack: '7'}}}"},
	"other fields":          {resource: "machineoperations", stored: replace1, want: "spec: {operationKind: HostReplace, machineRef: worker-1, ttlSecondsAfterFinished: 60}"},
	"frozen image":          {resource: "machineoperations/status", stored: "{" + replace1 + ", " + pair + "}", want: "{" + replace1 + ", status: {targets: [{machineRef: worker-1, input: {hostImage: img-b, provisioningFormat: CloudInit}}]}}", denied: `status.targets[worker-1].input.hostImage: Invalid value: "img-b": may not change because "img-a" is frozen`, schema: "input.hostImage: Invalid value: is immutable once set"},
	"frozen format":         {resource: "machineoperations/status", stored: "{" + replace1 + ", " + pair + "}", want: "{" + replace1 + ", status: {phase: Failed, targets: [{machineRef: worker-1, input: {hostImage: img-a}}]}}", denied: `status.targets[worker-1].input.provisioningFormat: Required value: may not be removed because "CloudInit" is frozen`, schema: "input.provisioningFormat is immutable once set"},
	"frozen input":          {resource: "machineoperations/status", stored: "{" + replace1 + ", " + pair + "}", want: "{" + replace1 + ", status: {targets: [{machineRef: worker-1}]}}", denied: "status.targets[worker-1].input.hostImage: Required value: may not be removed", schema: "input may not be removed"},
	"frozen target":         {resource: "machineoperations/status", stored: "{" + replace1 + ", " + pair + "}", want: "{" + replace1 + ", status: {phase: Failed}}", denied: "status.targets[worker-1]: Required value: may not be removed because its image and format are frozen"},
	"legacy gains a format": {resource: "machineoperations/status", stored: "{" + replace1 + ", status: {targets: [{machineRef: worker-1, input: {hostImage: img-a}}]}}", want: "{" + replace1 + ", " + pair + "}"},
	"dropped empty image":   {resource: "machineoperations/status", stored: "{" + replace1 + ", status: {targets: [{machineRef: worker-1, input: {hostImage: '', provisioningFormat: CloudInit}}]}}", want: "{" + replace1 + ", status: {targets: [{machineRef: worker-1, input: {provisioningFormat: CloudInit}}]}}"},
	"progress":              {resource: "machineoperations/status", stored: "{" + replace1 + ", " + pair + "}", want: "{" + replace1 + ", status: {phase: Complete, message: m, targets: [{machineRef: worker-1, phase: Complete, attempts: 2, input: {hostImage: img-a, provisioningFormat: CloudInit}}]}}"},
	"finalPhase":            {resource: "machineoperations/status", stored: "{" + replace1 + ", status: {phase: Failed}}", want: "{" + replace1 + ", status: {phase: InProgress}}", denied: "status.phase: Forbidden: may not change because Failed is final for a HostReplace"},
}

// Every row holds through every method of writing, first as a dry run and then for
// real, with the same words. Of the methods that run kubectl, each row takes a third,
// and a quarter of the rows a dry run, too; in make proof, all take all.
func TestAdmissionTable(t *testing.T) {
	of := clusters(t)
	for i, name := range slices.Sorted(maps.Keys(rows)) {
		r := rows[name]
		for j, m := range methods {
			if m.process && !proof && (i+j)%3 > 0 {
				continue // takes long: each row goes through some of these
			}
			m.noDryRun = m.noDryRun || m.process && !proof && i%4 > 0
			if (r.stored == "" && !m.creates) || (r.stored != "" && !m.updates) || (m.noStatus && strings.HasSuffix(r.resource, "/status")) {
				continue
			}
			t.Run(name+"/"+m.name, func(t *testing.T) {
				t.Parallel()
				runRow(t, of["our CRDs"], r, m)
			})
			if !m.process {
				t.Run(name+"/"+m.name+", foreign CRDs", func(t *testing.T) {
					needsLocal(t)
					t.Parallel()
					r := r
					r.schema = ""
					runRow(t, of["foreign CRDs"], r, m)
				})
			}
		}
	}
}

func runRow(t *testing.T, cluster *local.Cluster, r row, m method) {
	atOnce <- struct{}{}
	defer func() { <-atOnce }()
	c := newClient(t, cluster)
	ownCRDs := ourCRDs.has(cluster)
	name := uniqueName()
	a := attempt{cluster: cluster, client: c, resource: r.resource, want: object(t, r.resource, name, r.want)}
	if r.stored != "" {
		a.stored = object(t, r.resource, name, r.stored)
		if m.prepare != nil {
			m.prepare(t, a)
		} else {
			store(t, c, r.resource, a.stored)
		}
		a.stored = get(t, c, r.resource, name)
	}
	if a.sub() == "status" {
		a.want.Object["spec"] = a.stored.Object["spec"]
		if strings.Contains(m.name, "server-side") {
			delete(a.want.Object, "spec") // its manager does not own it there
		}
	} else {
		delete(a.want.Object, "status")
	}
	c.take()

	var dry answer
	if !m.noDryRun {
		a.dryRun = true
		dry = m.write(t, a)
		requireAnswer(t, r, dry, ownCRDs)
		stored, err := c.of(r.resource).Get(t.Context(), name, metav1.GetOptions{})
		if a.stored == nil {
			require.True(t, apierrors.IsNotFound(err), "a dry run stores nothing")
		} else {
			require.NoError(t, err)
			require.Equal(t, a.stored, stored, "a dry run stores nothing")
		}
		a.dryRun = false
	}
	got := m.write(t, a)
	requireAnswer(t, r, got, ownCRDs)
	if !m.noDryRun {
		require.Equal(t, dry, got, "a dry run says the same")
	}

	stored, err := c.of(r.resource).Get(t.Context(), name, metav1.GetOptions{})
	switch {
	case r.denied != "" && a.stored == nil:
		require.True(t, apierrors.IsNotFound(err), "a denied create stores nothing")
	case r.denied != "":
		require.NoError(t, err)
		require.Equal(t, a.stored, stored, "a denied update stores nothing")
	default:
		require.NoError(t, err)
		after := r.want
		if r.after != "" {
			after = r.after
		}
		require.Equal(t, object(t, r.resource, name, after).Object[a.part()], stored.Object[a.part()])
	}
	if err == nil {
		require.NoError(t, c.of(r.resource).Delete(t.Context(), name, metav1.DeleteOptions{}), "deletion is free")
	}
}

// newWording turns what older API servers write in their own errors into the words of
// the newest one, which the tests expect.
var newWording = strings.NewReplacer(
	// until Kubernetes 1.30
	" targets[", " status.targets[", "[targets[", "[status.targets[",
	// older than 1.37
	"map[string]interface {}{", "{",
	`Invalid value: "object"`, "Invalid value",
	"may not be longer than 2048 bytes", "may not be longer than 2048 bytes", // our own
	"may not be longer than 2048", "may not be more than 2048 bytes",
)

func requireAnswer(t *testing.T, r row, got answer, ownCRDs bool) {
	t.Helper()
	got.err = newWording.Replace(got.err)
	words := r.denied
	if ownCRDs && r.schema != "" {
		words = r.schema
		// For a rule in CEL, older API servers show the type instead of the value.
		if typed := `Invalid value: "string"`; strings.Contains(got.err, typed) {
			words = regexp.MustCompile(`Invalid value: "[^"]*"`).ReplaceAllString(words, typed)
		}
	}
	if words == "" {
		require.Empty(t, got.err)
	} else {
		require.Contains(t, got.err, words)
		require.NotContains(t, got.err, "Internal error")
	}
	if r.warn == "" {
		require.Empty(t, got.warnings)
	} else {
		require.Contains(t, got.warnings, r.warn)
		require.Less(t, len(got.warnings), 256)
	}
}
