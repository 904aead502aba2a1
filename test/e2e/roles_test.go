package e2e

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	authorizationv1 "k8s.io/api/authorization/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
)

// Of the ClusterRoles for users, only hostformat:replace allows to create operations, and none to
// write a status.
func TestRolesOfUsers(t *testing.T) {
	cluster := ourCRDs.take(t)
	clientset, err := kubernetes.NewForConfig(cluster.Config)
	require.NoError(t, err)
	if !given {
		aggregateRoles(t, clientset)
	}
	const shown, role = "replace-hosts", "hostformat:replace"
	bind := documented(t, "docs/operations.md", "## Permissions", "sh", 0)
	for bound, writes := range map[string][]string{
		"view":  nil,
		"edit":  {"machineconfigurations", "machineconfigurationversions", "machines"},
		"admin": {"machineconfigurations", "machineconfigurationversions", "machines"},
		role:    {"machineoperations"},
	} {
		name := uniqueName()
		out, err := shell(t, cluster, root, strings.NewReplacer(shown, name, role, bound, "GROUP", "group-"+bound).Replace(bind))
		require.NoError(t, err, out)
		t.Cleanup(func() {
			require.NoError(t, clientset.RbacV1().ClusterRoleBindings().Delete(context.Background(), name, metav1.DeleteOptions{}))
		})
		allowed := func(collect *assert.CollectT, resource, subresource, verb string) bool {
			review, err := clientset.AuthorizationV1().SubjectAccessReviews().Create(t.Context(), &authorizationv1.SubjectAccessReview{Spec: authorizationv1.SubjectAccessReviewSpec{
				Groups:             []string{"group-" + bound},
				ResourceAttributes: &authorizationv1.ResourceAttributes{Group: v1alpha3.GroupVersion.Group, Resource: resource, Subresource: subresource, Verb: verb},
			}}, metav1.CreateOptions{})
			require.NoError(collect, err)
			return review.Status.Allowed
		}
		require.EventuallyWithT(t, func(collect *assert.CollectT) { // the API server learns of the binding
			for resource := range kinds {
				assert.Equal(collect, bound != role || resource == "machineoperations" || resource == "machines", allowed(collect, resource, "", "list"), "%s: list %s", bound, resource)
				for _, verb := range []string{"create", "patch", "delete"} {
					assert.Equal(collect, slices.Contains(writes, resource), allowed(collect, resource, "", verb), "%s: %s %s", bound, verb, resource)
				}
				assert.False(collect, allowed(collect, resource, "status", "patch"), "%s: the status of %s", bound, resource)
			}
		}, patience, interval)
	}
}

// aggregateRoles fills the built-in ClusterRoles, as a controller does in a whole cluster.
func aggregateRoles(t *testing.T, clientset *kubernetes.Clientset) {
	t.Helper()
	roles := clientset.RbacV1().ClusterRoles()
	for _, name := range []string{"view", "edit", "admin"} { // each contains the one before
		role, err := roles.Get(t.Context(), name, metav1.GetOptions{})
		require.NoError(t, err)
		role.Rules = nil
		for _, selector := range role.AggregationRule.ClusterRoleSelectors {
			selected, err := roles.List(t.Context(), metav1.ListOptions{LabelSelector: metav1.FormatLabelSelector(&selector)})
			require.NoError(t, err)
			for _, part := range selected.Items {
				role.Rules = append(role.Rules, part.Rules...)
			}
		}
		_, err = roles.Update(t.Context(), role, metav1.UpdateOptions{})
		require.NoError(t, err)
	}
}
