// Package admission has the rules that protect the images and the formats of hosts, and
// serves them as a webhook.
//
// Each kind has a file. It begins with the fields that rules read, and its function validate…
// lists the rules. A rule is a function that says what must not happen. Its name is also in
// the metrics, the log and the audit log. The rules about values are in host.go, since all
// kinds share them. This file is what comes before and after the rules.
package admission

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"gomodules.xyz/jsonpatch/v2"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/json"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/utils/ptr"
	logf "sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/metrics"
	"sigs.k8s.io/controller-runtime/pkg/webhook"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"
)

// Verdict is what the rules say of an object that is written.
type Verdict struct {
	// Patch removes the whitespace around new images.
	Patch []jsonpatch.Operation
	// Errors are the rules that the write breaks. The Origin of an error is the name of its
	// rule.
	Errors field.ErrorList
	// Stored are errors in fields that the write leaves as they were. They cause only warnings.
	Stored field.ErrorList
	// Warnings are about new values that are allowed, and probably a mistake.
	Warnings []string
}

// Rules are the rules with their settings. The zero value has the defaults.
type Rules struct {
	// RequireFormat denies an image without a format in every Machine and template.
	RequireFormat bool
}

// Judge applies the rules of a kind to an object in JSON. was is the stored object; it is
// empty on a create. The error says why an object cannot be read.
func (r Rules) Judge(kind string, was, now []byte) (Verdict, error) {
	switch kind {
	case "Machine":
		return judge(was, now, trimMachine, r.validateMachine)
	case "MachineConfiguration":
		return judge(was, now, trimConfiguration, r.validateConfiguration)
	case "MachineConfigurationVersion":
		return judge(was, now, trimVersion, r.validateVersion)
	case "MachineOperation":
		return judge(was, now, trimOperation, validateOperation)
	}
	return Verdict{}, fmt.Errorf("there are no rules for the kind %q", kind)
}

// advice is the Origin of what a rule only warns of.
const advice = "advice"

func judge[T any](wasRaw, nowRaw []byte, trim func(was, now *T) []jsonpatch.Operation, validate func(was, now *T) field.ErrorList) (v Verdict, err error) {
	var was, now T
	if len(wasRaw) > 0 {
		if err := json.Unmarshal(wasRaw, &was); err != nil {
			return v, fmt.Errorf("the stored object cannot be read: %w", err)
		}
	}
	if err := json.Unmarshal(nowRaw, &now); err != nil {
		return v, fmt.Errorf("the object cannot be read: %w", err)
	}
	v.Patch = trim(&was, &now)
	for _, err := range validate(&was, &now) {
		if err.Origin == advice {
			v.Warnings = append(v.Warnings, err.Field+": "+err.Detail)
		} else {
			v.Errors = append(v.Errors, err)
		}
	}
	// Judged like a new object, it shows all of its errors. The others were stored before.
	for _, err := range validate(new(T), &now) {
		if err.Origin != advice && !slices.ContainsFunc(v.Errors, func(e *field.Error) bool { return e.Error() == err.Error() }) {
			v.Stored = append(v.Stored, err)
		}
	}
	return v, nil
}

// The paths of the webhooks, as manifests/base/webhook.yaml names them.
const (
	MutatePath   = "/mutate"
	ValidatePath = "/validate"
)

// Register serves the rules. With onlyWarn, a request that breaks one is allowed with a
// warning, unless it changes what must never change.
func (r Rules) Register(server webhook.Server, onlyWarn bool) {
	server.Register(MutatePath, &admission.Webhook{Handler: admission.HandlerFunc(mutate)})
	server.Register(ValidatePath, &admission.Webhook{Handler: validator{r, onlyWarn}})
}

// mutate trims images. It leaves an object that cannot be read as it is: the API server
// applies the schema next, and that has the better message.
func mutate(_ context.Context, req admission.Request) admission.Response {
	verdict, _ := Rules{}.Judge(req.Kind.Kind, req.OldObject.Raw, req.Object.Raw)
	response := admission.Patched("", verdict.Patch...)
	if !ptr.Deref(req.DryRun, false) {
		trims.WithLabelValues(req.Kind.Kind).Add(float64(len(verdict.Patch)))
	}
	for _, change := range verdict.Patch {
		done := "surrounding whitespace was removed"
		if change.Operation == "remove" {
			done = "held only whitespace and was removed"
		}
		path := strings.ReplaceAll(change.Path[1:], "/", ".")
		response.Warnings = append(response.Warnings, path+": "+done+"; correct the manifest, or it will keep differing from the cluster")
	}
	return response
}

type validator struct {
	rules    Rules
	onlyWarn bool
}

// immutable are the rules about what must never change.
var immutable = []string{"deployedVersion", "immutableOperation", "finalPhase", "frozenPair"}

// Handle denies a request that breaks a rule.
func (v validator) Handle(ctx context.Context, req admission.Request) admission.Response {
	verdict, err := v.rules.Judge(req.Kind.Kind, req.OldObject.Raw, req.Object.Raw)
	if err != nil {
		return admission.Errored(http.StatusBadRequest, err)
	}
	response := admission.Allowed("").WithWarnings(verdict.Warnings...)
	rules := map[string]string{} // those that are broken, and what becomes of the request
	var denied field.ErrorList
	for _, err := range verdict.Errors {
		if v.onlyWarn && !slices.Contains(immutable, err.Origin) {
			rules[err.Origin] = "warned"
			response.Warnings = append(response.Warnings, "would be denied: "+err.Error())
		} else {
			rules[err.Origin] = "denied"
			denied = append(denied, err)
		}
	}
	if len(denied) > 0 {
		name := cmp.Or(req.Name, metadataOf(req.Object).Name) // a generated name is only in the object
		denied = denied[:min(len(denied), 10)]                // an operation can have thousands of targets
		status := apierrors.NewInvalid(schema.GroupKind{Group: req.Kind.Group, Kind: req.Kind.Kind}, name, denied).Status()
		response.Allowed, response.Result = false, &status
	} else if len(verdict.Stored) > 0 && metadataOf(req.Object).Generation != metadataOf(req.OldObject).Generation {
		for _, err := range verdict.Stored { // whoever edits the spec can correct these, too
			response.Warnings = append(response.Warnings, err.Field+": stored before and still wrong: "+err.ErrorBody())
		}
	}
	if len(rules) == 0 {
		return response
	}
	response.AuditAnnotations = rules
	logf.FromContext(ctx).Info("a rule was broken", "rules", rules, "answer", response.Result.Message, "warnings", response.Warnings)
	for rule, outcome := range rules {
		if !ptr.Deref(req.DryRun, false) {
			verdicts.WithLabelValues(req.Kind.Kind, rule, outcome).Inc()
		}
	}
	return response
}

func metadataOf(object runtime.RawExtension) metav1.ObjectMeta {
	var meta metav1.PartialObjectMetadata
	_ = json.Unmarshal(object.Raw, &meta) // the API server has written it
	return meta.ObjectMeta
}

var (
	verdicts = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "hostformat_admission_verdicts_total",
		Help: "Requests that broke a rule, by rule and outcome (denied or warned). Dry runs do not count.",
	}, []string{"kind", "rule", "outcome"})
	trims = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "hostformat_admission_trimmed_images_total",
		Help: "Images that surrounding whitespace was removed from. Dry runs do not count.",
	}, []string{"kind"})
)

func init() { metrics.Registry.MustRegister(verdicts, trims) }
