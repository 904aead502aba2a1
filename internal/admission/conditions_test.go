package admission

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	admissionv1 "k8s.io/api/admission/v1"
	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	kjson "k8s.io/apimachinery/pkg/util/json"
	utilversion "k8s.io/apimachinery/pkg/util/version"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/admission/plugin/cel"
	"k8s.io/apiserver/pkg/admission/plugin/webhook/matchconditions"
	celconfig "k8s.io/apiserver/pkg/apis/cel"
	"k8s.io/apiserver/pkg/cel/environment"
	"sigs.k8s.io/yaml"
)

// hook is an entry of manifests/base/webhook.yaml, with its conditions as the API server
// compiles them.
type hook struct {
	admissionregistrationv1.ValidatingWebhook
	conditions cel.ConditionEvaluator
}

var (
	baseHooks          = sync.OnceValues(func() ([]hook, error) { return readHooks("base/webhook.yaml") })
	requireFormatHooks = sync.OnceValues(func() ([]hook, error) { return readHooks("require-format/conditions.yaml") })
)

func readHooks(manifest string) (hooks []hook, err error) {
	text, err := os.ReadFile("../../manifests/" + manifest)
	if err != nil {
		return nil, err
	}
	// 1.30 is the oldest version that honours the conditions.
	compiler := cel.NewConditionCompiler(environment.MustBaseEnvSet(utilversion.MustParseGeneric("1.30")))
	for document := range strings.SplitSeq(string(text), "\n---\n") {
		var configuration admissionregistrationv1.ValidatingWebhookConfiguration // the mutating one has the same fields
		if err := yaml.Unmarshal([]byte(document), &configuration); err != nil {
			return nil, err
		}
		for _, webhook := range configuration.Webhooks {
			var expressions []cel.ExpressionAccessor
			for _, condition := range webhook.MatchConditions {
				expressions = append(expressions, new(matchconditions.MatchCondition(condition)))
			}
			evaluator := compiler.CompileCondition(expressions, cel.OptionalVariableDeclarations{HasAuthorizer: true}, environment.NewExpressions)
			if errs := evaluator.CompilationErrors(); len(errs) > 0 {
				return nil, fmt.Errorf("%s: %v", webhook.Name, errs)
			}
			hooks = append(hooks, hook{webhook, evaluator})
		}
	}
	return hooks, nil
}

// sent reports whether the API server would send a review to a path.
func (r Rules) sent(t testing.TB, path string, review *admissionv1.AdmissionRequest) bool {
	t.Helper()
	all, err := baseHooks()
	require.NoError(t, err)
	patches, err := requireFormatHooks()
	require.NoError(t, err)
	resource := strings.TrimSuffix(review.Resource.Resource+"/"+review.SubResource, "/")
	return slices.ContainsFunc(all, func(h hook) bool {
		for _, patch := range patches {
			if r.RequireFormat && patch.Name == h.Name {
				h.conditions = patch.conditions
			}
		}
		return *h.ClientConfig.Service.Path == path && slices.Contains(h.Rules[0].Resources, resource) &&
			slices.Contains(h.Rules[0].Operations, admissionregistrationv1.OperationType(review.Operation)) && h.selects(t, review)
	})
}

func (h hook) selects(t testing.TB, r *admissionv1.AdmissionRequest) bool {
	t.Helper()
	was, now := decoded(t, r.OldObject), decoded(t, r.Object)
	attributes := admission.NewAttributesRecord(now, was, schema.GroupVersionKind(r.Kind), "", r.Name, schema.GroupVersionResource(r.Resource), r.SubResource, admission.Operation(r.Operation), nil, false, nil)
	results, _, err := h.conditions.ForInput(t.Context(), &admission.VersionedAttributes{Attributes: attributes, VersionedKind: schema.GroupVersionKind(r.Kind),
		VersionedObject: admission.NewLazyObject(now), VersionedOldObject: admission.NewLazyObject(was)}, r, cel.OptionalVariableBindings{}, nil, celconfig.RuntimeCELCostBudgetMatchConditions)
	require.NoError(t, err)
	for _, result := range results {
		require.NoError(t, result.Error, "%s\nwas %s\nnow %s", h.Name, r.OldObject.Raw, r.Object.Raw)
		if result.EvalResult.Value() != true {
			return false
		}
	}
	return true
}

func decoded(t testing.TB, raw runtime.RawExtension) runtime.Object {
	t.Helper()
	if raw.Raw == nil {
		return nil
	}
	u := &unstructured.Unstructured{}
	require.NoError(t, kjson.Unmarshal(raw.Raw, &u.Object))
	return u
}

// Frequent requests do not need the webhook.
func TestFrequentRequestsAreNotSent(t *testing.T) {
	const (
		operation = "spec: {operationKind: HostReplace, machineRef: a}"
		pending   = "{" + operation + ", status: {phase: Pending, targets: [{machineRef: a, input: {hostImage: img-a, provisioningFormat: CloudInit}}]}}"
		complete  = "{" + operation + ", status: {phase: Complete, message: m, targets: [{machineRef: a, phase: Complete, attempts: 1, input: {hostImage: img-a, provisioningFormat: CloudInit}}]}}"
		deployed  = "{spec: {version: 1}, status: {deployed: true}}"
	)
	for name, test := range map[string]struct{ resource, was, now string }{
		"an empty Machine":        {"machines", "", "{}"},
		"a Machine":               {"machines", "", "spec: {host: {image: Ümlaut 24.04, provisioningFormat: Ignition}}"},
		"an image":                {"machines", "spec: {host: {image: a}}", "spec: {host: {image: b}}"},
		"a label":                 {"machines", "spec: {host: {image: a}}", "{metadata: {name: a, labels: {a: b}}, spec: {host: {image: a}}}"},
		"a label next to a fault": {"machines", "spec: {host: {image: ' a', provisioningFormat: wrong}}", "{metadata: {name: a, labels: {a: b}}, spec: {host: {image: ' a', provisioningFormat: wrong}}}"},
		"a label, wrong template": {"machineconfigurations", "spec: {template: {host: {image: ' a', provisioningFormat: wrong}}}", "{metadata: {name: a, labels: {a: b}}, spec: {template: {host: {image: ' a', provisioningFormat: wrong}}}}"},
		"a format for Ignition":   {"machines", "{spec: {}, status: {observedProvisioningFormat: Ignition}}", "spec: {host: {image: a, provisioningFormat: CloudInit}}"},
		"a configuration":         {"machineconfigurations", "", "spec: {template: {host: {image: a, provisioningFormat: CloudInit}}}"},
		"a version":               {"machineconfigurationversions", "spec: {version: 1}", "spec: {version: 1, template: {host: {image: a}}}"},
		"a deployed version":      {"machineconfigurationversions", deployed, "{metadata: {name: a, finalizers: [a/b]}, spec: {version: 1}}"},
		"a deployment":            {"machineconfigurationversions/status", "spec: {version: 1}", deployed},
		"an operation":            {"machineoperations", "", operation},
		"a reboot of all":         {"machineoperations", "", "spec: {operationKind: HostReboot, machineSelector: {}}"},
		"an approval":             {"machineoperations", "spec: {operationKind: HostReplace, machineRef: a, suspend: true}", operation},
		"a step of the operation": {"machineoperations/status", pending, complete},
		"a first status":          {"machineoperations/status", operation, "status: {phase: Pending}"},
	} {
		t.Run(name, func(t *testing.T) {
			r := request(t, test.resource, test.was, test.now)
			require.False(t, Rules{}.sent(t, MutatePath, r))
			require.False(t, Rules{}.sent(t, ValidatePath, r))
			lacksFormat := name == "an image" || name == "a version"
			require.Equal(t, lacksFormat, Rules{RequireFormat: true}.sent(t, ValidatePath, r))
		})
	}
}

// The mutating webhook gets objects before the schema is applied. A condition that fails
// would deny the request, and hide the message of the schema.
func TestConditionsOnOtherTypes(t *testing.T) {
	template := []string{"spec: VALUE", "spec: {template: VALUE}", "spec: {template: {host: VALUE}}", "spec: {template: {host: {image: VALUE}}}"}
	for resource, texts := range map[string][]string{
		"machines":                     {"spec: VALUE", "spec: {host: VALUE}", "spec: {host: {image: VALUE}}"},
		"machineconfigurations":        template,
		"machineconfigurationversions": template,
		"machineoperations/status": {"status: VALUE", "status: {targets: VALUE}", "status: {targets: [VALUE]}",
			"status: {targets: [{input: VALUE}]}", "status: {targets: [{input: {hostImage: VALUE}}]}"},
	} {
		for _, text := range texts {
			for _, value := range []string{"null", "7", "text", "[7]", "{a: b}"} {
				require.False(t, Rules{}.sent(t, MutatePath, request(t, resource, "{}", strings.Replace(text, "VALUE", value, 1))), "%s %s %s", resource, text, value)
			}
		}
	}
}

// The API server denies a request if its conditions cost too much. That does not happen to
// the largest status that etcd can store.
func TestConditionsOfLargeStatus(t *testing.T) {
	var targets []string
	for i := range 6000 {
		targets = append(targets, fmt.Sprintf("{machineRef: rack-%d, phase: Complete, input: {hostImage: 'r.example.com/os@sha256:0123456789abcdef0123456789abcdef', provisioningFormat: CloudInit}}", i))
	}
	status := "status: {phase: Complete, targets: [" + strings.Join(targets, ", ") + "]}"
	r := request(t, "machineoperations/status", status, status)
	require.False(t, Rules{}.sent(t, MutatePath, r))
	require.False(t, Rules{}.sent(t, ValidatePath, r))
}
