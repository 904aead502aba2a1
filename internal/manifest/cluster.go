package manifest

import (
	"context"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
)

// ChunkSize is how many objects are usually read in one request.
const ChunkSize = 500

// List returns the stored objects of one of our kinds.
func List(ctx context.Context, c client.Reader, kind string, chunkSize int64) (objects []Object, _ error) {
	for next := ""; ; {
		page := &unstructured.UnstructuredList{}
		page.SetGroupVersionKind(v1alpha3.GroupVersion.WithKind(kind + "List"))
		if err := c.List(ctx, page, client.Limit(chunkSize), client.Continue(next)); err != nil {
			return nil, err
		}
		for _, item := range page.Items {
			item.SetManagedFields(nil) // which take most of the memory
			objects = append(objects, Object{Unstructured: item})
		}
		if next = page.GetContinue(); next == "" {
			return objects, nil
		}
	}
}
