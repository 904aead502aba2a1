package e2e

import (
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// Typed clients drop values: []. The CRD allows that, and no other change of a selector.
func TestSelectorWithEmptyValues(t *testing.T) {
	s := newScene(t)
	name := newReplace(t, s.c, "machineSelector: {matchExpressions: [{key: a, operator: Exists, values: []}]}")
	selector := func(expression string) string {
		return `{"spec":{"machineSelector":{"matchExpressions":[` + expression + `]}}}`
	}
	edit(t, s.c, name, selector(`{"key":"a","operator":"Exists"}`))
	for _, expression := range []string{"", `{"key":"b","operator":"Exists"}`, `{"key":"a","operator":"DoesNotExist"}`, `{"key":"a","operator":"Exists","values":["x"]}`} {
		_, err := s.c.of("machineoperations").Patch(t.Context(), name, types.MergePatchType, []byte(selector(expression)), metav1.PatchOptions{})
		require.ErrorContains(t, err, "may not change; create a new", expression)
	}
}
