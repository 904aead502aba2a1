package controllers

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	apischema "k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
)

// relied are the fields of each resource without which a host could get the wrong format, an
// operation would run that people have suspended, or one would lose its record. An API server drops a field
// that its CRD lacks, without an error.
var relied = map[string][]string{
	"machines":                     {"spec.host.provisioningFormat", "status.observedProvisioningFormat"},
	"machineconfigurationversions": {"spec.template.host.provisioningFormat", "status.deployed"},
	"machineoperations":            {"spec.suspend", "spec.rollout", "status.summary.turn", "status.summary.activeMachines", "status.targets.bootID", "status.targets.node", "status.targets.input.nodeName"},
}

// schemaInterval is how long a look at the CRDs counts.
const schemaInterval = 10 * time.Second

// schema knows whether the CRDs have the fields that the controllers rely on.
type schema struct {
	live client.Reader

	mu     sync.Mutex
	looked time.Time
	err    error
}

// check returns why the controllers may not work with the CRDs.
func (s *schema) check(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err == nil && time.Since(s.looked) <= schemaInterval {
		return nil
	}
	was := s.err
	s.err, s.looked = nil, time.Now()
	for _, resource := range slices.Sorted(maps.Keys(relied)) {
		s.err = errors.Join(s.err, s.look(ctx, resource, relied[resource]))
	}
	// The health check itself withholds the reason.
	if s.err != nil && (was == nil || was.Error() != s.err.Error()) {
		log.FromContext(ctx).Error(s.err, "the controllers cannot work")
	}
	return s.err
}

// look returns which of the fields a resource lacks.
func (s *schema) look(ctx context.Context, resource string, fields []string) error {
	name := resource + "." + v1alpha3.GroupVersion.Group
	crd := &unstructured.Unstructured{}
	crd.SetGroupVersionKind(apischema.GroupVersionKind{Group: "apiextensions.k8s.io", Version: "v1", Kind: "CustomResourceDefinition"})
	if err := s.live.Get(ctx, types.NamespacedName{Name: name}, crd); err != nil {
		return fmt.Errorf("cannot read the CRD %s: %w", name, err)
	}
	root := map[string]any{}
	versions, _, _ := unstructured.NestedSlice(crd.Object, "spec", "versions")
	for _, item := range versions {
		if version, _ := item.(map[string]any); version["name"] == v1alpha3.GroupVersion.Version {
			root, _, _ = unstructured.NestedMap(version, "schema", "openAPIV3Schema")
		}
	}
	var missing []string
	for _, field := range fields {
		if !hasField(root, strings.Split(field, ".")) {
			missing = append(missing, field)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	return fmt.Errorf("the CRD %s lacks fields that the controllers rely on (%s); install the CRDs of this version", name, strings.Join(missing, ", "))
}

// hasField reports whether a schema has a field, also in the elements of lists.
func hasField(node map[string]any, path []string) bool {
	for _, name := range path {
		if items, isList := node["items"].(map[string]any); isList {
			node = items
		}
		properties, _ := node["properties"].(map[string]any)
		if node, _ = properties[name].(map[string]any); node == nil {
			return false
		}
	}
	return true
}
