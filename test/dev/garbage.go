package main

import (
	"context"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/metadata/metadatainformer"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
)

// collectGarbage deletes the operations of each rollout that is deleted, until the context ends.
// In a whole cluster, kube-controller-manager does this.
func collectGarbage(ctx context.Context, config *rest.Config) error {
	config = rest.CopyConfig(config)
	config.WarningHandler = rest.NoWarnings{}
	client, err := metadata.NewForConfig(config)
	if err != nil {
		return err
	}
	operations := v1alpha3.GroupVersion.WithResource("machineoperations")
	informer := metadatainformer.NewFilteredMetadataInformer(client, operations, "", time.Hour, nil, nil).Informer()
	_, err = informer.AddEventHandler(cache.ResourceEventHandlerFuncs{DeleteFunc: func(object any) {
		if op, ok := object.(metav1.Object); ok && len(op.GetOwnerReferences()) == 0 {
			children := metav1.ListOptions{LabelSelector: v1alpha3.ParentLabel + "=" + string(op.GetUID())}
			_ = client.Resource(operations).DeleteCollection(ctx, metav1.DeleteOptions{}, children) // what is left wipes no host
		}
	}})
	go informer.RunWithContext(ctx)
	return err
}
