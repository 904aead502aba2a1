package explain

import (
	"context"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/manifest"
)

// versionsIn returns a reader of the MachineConfigurationVersions among some objects.
func versionsIn(objects []manifest.Object) client.Reader {
	m := memory{}
	for _, o := range objects {
		if o.GetKind() == "MachineConfigurationVersion" {
			m[o.GetName()] = &o
		}
	}
	return m
}

type memory map[string]*manifest.Object

func (m memory) Get(_ context.Context, key client.ObjectKey, into client.Object, _ ...client.GetOption) error {
	if _, isVersion := into.(*v1alpha3.MachineConfigurationVersion); !isVersion || m[key.Name] == nil {
		return apierrors.NewNotFound(schema.GroupResource{}, key.Name)
	}
	return m[key.Name].Into(into)
}

func (m memory) List(_ context.Context, into client.ObjectList, options ...client.ListOption) error {
	list, selector := into.(*v1alpha3.MachineConfigurationVersionList), new(client.ListOptions).ApplyOptions(options).LabelSelector
	for _, o := range m {
		if selector.Matches(labels.Set(o.GetLabels())) {
			var version v1alpha3.MachineConfigurationVersion
			if err := o.Into(&version); err != nil {
				return err
			}
			list.Items = append(list.Items, version)
		}
	}
	return nil
}
