package admission

import (
	"bytes"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	admissionv1 "k8s.io/api/admission/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	kjson "k8s.io/apimachinery/pkg/util/json"
	"sigs.k8s.io/controller-runtime/pkg/webhook"
	"sigs.k8s.io/yaml"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
)

var kinds = map[string]string{
	"machines":                     "Machine",
	"machineconfigurations":        "MachineConfiguration",
	"machineconfigurationversions": "MachineConfigurationVersion",
	"machineoperations":            "MachineOperation",
}

// request returns the review of a write to a resource, such as "machines" or
// "machineoperations/status", as the API server sends it to the validating webhook. Objects
// are YAML. Without a stored object, the write is a create.
func request(t testing.TB, resource, was, now string) *admissionv1.AdmissionRequest {
	t.Helper()
	plural, subresource, _ := strings.Cut(resource, "/")
	require.Contains(t, kinds, plural)
	r := &admissionv1.AdmissionRequest{
		UID:         "11111111-2222-3333-4444-555555555555",
		Kind:        metav1.GroupVersionKind(v1alpha3.GroupVersion.WithKind(kinds[plural])),
		Resource:    metav1.GroupVersionResource(v1alpha3.GroupVersion.WithResource(plural)),
		SubResource: subresource,
		Name:        "rack7-node-a",
		Operation:   admissionv1.Create,
	}
	after := object(t, now)
	if was == "" {
		delete(after, "status")
		r.Object = encoded(t, after)
		return r
	}
	before := object(t, was)
	if subresource == "status" { // each endpoint writes only its part
		written := after["status"]
		after = maps.Clone(before)
		after["status"] = written
	} else {
		after["status"] = before["status"]
		if !reflect.DeepEqual(before["spec"], after["spec"]) {
			after["metadata"].(map[string]any)["generation"] = int64(2)
		}
	}
	r.Operation, r.Object, r.OldObject = admissionv1.Update, encoded(t, after), encoded(t, before)
	return r
}

func object(t testing.TB, text string) map[string]any {
	t.Helper()
	raw, err := yaml.YAMLToJSON([]byte(text))
	require.NoError(t, err, text)
	var object map[string]any
	require.NoError(t, kjson.Unmarshal(raw, &object), text)
	metadata, ok := object["metadata"].(map[string]any)
	if !ok {
		metadata = map[string]any{"name": "rack7-node-a"}
		object["metadata"] = metadata
	}
	metadata["generation"] = int64(1)
	return object
}

func encoded(t testing.TB, object map[string]any) runtime.RawExtension {
	t.Helper()
	raw, err := json.Marshal(object)
	require.NoError(t, err)
	return runtime.RawExtension{Raw: raw}
}

// post sends a review through the HTTP handler. The API server must be sure to send each
// review that is denied, patched or warned of.
func post(t testing.TB, path string, r *admissionv1.AdmissionRequest) *admissionv1.AdmissionResponse {
	t.Helper()
	return Rules{}.post(t, path, r)
}

func (r Rules) post(t testing.TB, path string, review *admissionv1.AdmissionRequest) *admissionv1.AdmissionResponse {
	t.Helper()
	response := postTo(t, path, validator{rules: r}, review)
	if !response.Allowed || response.Patch != nil || len(response.Warnings) > 0 {
		require.True(t, r.sent(t, path, review), "no condition selects this request\nwas %s\nnow %s\n%+v", review.OldObject.Raw, review.Object.Raw, response)
	}
	return response
}

func postTo(t testing.TB, path string, v validator, r *admissionv1.AdmissionRequest) *admissionv1.AdmissionResponse {
	t.Helper()
	server := webhook.NewServer(webhook.Options{})
	v.rules.Register(server, v.onlyWarn)
	body, err := json.Marshal(admissionv1.AdmissionReview{TypeMeta: metav1.TypeMeta{APIVersion: "admission.k8s.io/v1", Kind: "AdmissionReview"}, Request: r})
	require.NoError(t, err)
	call := httptest.NewRequestWithContext(t.Context(), http.MethodPost, path, bytes.NewReader(body))
	call.Header.Set("Content-Type", "application/json")
	recorder := httptest.NewRecorder()
	server.WebhookMux().ServeHTTP(recorder, call)
	require.Equal(t, http.StatusOK, recorder.Code)
	var review admissionv1.AdmissionReview
	require.NoError(t, json.Unmarshal(recorder.Body.Bytes(), &review))
	require.Equal(t, r.UID, review.Response.UID)
	return review.Response
}

// row is a write, and how its errors begin ("spec.host.image: Invalid value: …"). The write
// is allowed if there are none.
type row struct {
	rules    Rules
	was, now string
	denied   []string
	warned   []string
}

func runRows(t *testing.T, resource string, rows map[string]row) {
	t.Helper()
	for name, test := range rows {
		t.Run(name, func(t *testing.T) {
			r := request(t, resource, test.was, test.now)
			response := test.rules.post(t, ValidatePath, r)
			require.Equal(t, len(test.denied) == 0, response.Allowed, "%+v", response.Result)
			if response.Allowed && test.was != "" && strings.HasPrefix(resource, "machineconfigurationversions") {
				requireCRDAllows(t, resource, r)
			}
			var errors []string
			if !response.Allowed {
				require.Equal(t, int32(http.StatusUnprocessableEntity), response.Result.Code)
				for _, cause := range response.Result.Details.Causes {
					requireInSchema(t, resource, cause.Field)
					errors = append(errors, cause.Field+": "+cause.Message)
				}
			}
			requireBegins(t, test.denied, errors)
			requireBegins(t, test.warned, response.Warnings)
		})
	}
}

func requireBegins(t *testing.T, want, got []string) {
	t.Helper()
	require.Len(t, got, len(want), "%q", got)
	for i := range want {
		require.True(t, strings.HasPrefix(got[i], want[i]), "%s\ndoes not begin with\n%s", got[i], want[i])
	}
}
