// Package versions reads the version of a MachineConfiguration that a Machine
// refers to.
package versions

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/resolve"
)

// Read returns the one version that a reference selects: the pinned one or, without
// a pin, the one with the highest spec.version among those with the label of the
// configuration and the name that fits both. Callers take image and format from that
// same object.
//
// The fault says why the reference leads to no version: nothing is ever replaced
// by a default. An error is a failed read. Reads should be live, since a cache may
// lag behind the version that was meant.
func Read(ctx context.Context, reader client.Reader, ref v1alpha3.ConfigurationReference) (*v1alpha3.MachineConfigurationVersion, resolve.Fault, error) {
	// The API server rejects such a name in a path or a selector, which would look
	// like a failed read.
	if errs := validation.IsValidLabelValue(ref.Name); len(errs) > 0 || ref.Name == "" {
		return nil, resolve.Faultf(resolve.VersionNotFound, "spec.configurationRef names %q, which cannot be the name of a MachineConfiguration with versions; correct the name", resolve.Excerpt(ref.Name)), nil
	}
	if ref.Version != nil {
		return pinnedVersion(ctx, reader, ref.Name, *ref.Version)
	}
	return latestVersion(ctx, reader, ref.Name)
}

func pinnedVersion(ctx context.Context, reader client.Reader, configuration string, number int32) (*v1alpha3.MachineConfigurationVersion, resolve.Fault, error) {
	name := resolve.VersionName(configuration, int64(number))
	version := &v1alpha3.MachineConfigurationVersion{}
	err := reader.Get(ctx, client.ObjectKey{Name: name}, version)
	switch {
	case apierrors.IsNotFound(err):
		return nil, resolve.Faultf(resolve.VersionNotFound, "MachineConfigurationVersion %q, which spec.configurationRef pins, does not exist; create it, or pin one that exists", name), nil
	case err != nil:
		return nil, resolve.Fault{}, fmt.Errorf("reading MachineConfigurationVersion %q: %w", name, err)
	case version.DeletionTimestamp != nil:
		return nil, resolve.Faultf(resolve.VersionDeleting, "MachineConfigurationVersion %q, which spec.configurationRef pins, is being deleted; pin another version", name), nil
	case version.Labels[v1alpha3.ConfigurationLabel] != configuration:
		return nil, resolve.Faultf(resolve.VersionMismatch, "MachineConfigurationVersion %q belongs to MachineConfiguration %q by its label %s, not to %q; pin a version of %q",
			name, version.Labels[v1alpha3.ConfigurationLabel], v1alpha3.ConfigurationLabel, configuration, configuration), nil
	case version.Spec.Version != number:
		return nil, resolve.Faultf(resolve.VersionMismatch, "MachineConfigurationVersion %q has spec.version %d, not %d as its name says; pin a version whose name and number agree",
			name, version.Spec.Version, number), nil
	}
	return version, resolve.Fault{}, nil
}

func latestVersion(ctx context.Context, reader client.Reader, configuration string) (*v1alpha3.MachineConfigurationVersion, resolve.Fault, error) {
	all, err := List(ctx, reader, configuration)
	if err != nil {
		return nil, resolve.Fault{}, err
	}
	newest := slices.IndexFunc(all, func(version v1alpha3.MachineConfigurationVersion) bool { return version.DeletionTimestamp == nil })
	if newest < 0 {
		return nil, resolve.Faultf(resolve.VersionNotFound, "MachineConfiguration %q, which spec.configurationRef names, has no version (an object with the label %s=%s that is called \"%s-v<spec.version>\" and is not being deleted); create one, or correct the name",
			configuration, v1alpha3.ConfigurationLabel, configuration, configuration), nil
	}
	return &all[newest], resolve.Fault{}, nil
}

// List returns the versions of a configuration, newest first. A version whose name does not fit its
// number is left out.
func List(ctx context.Context, reader client.Reader, configuration string) ([]v1alpha3.MachineConfigurationVersion, error) {
	list := &v1alpha3.MachineConfigurationVersionList{}
	if err := reader.List(ctx, list, client.MatchingLabels{v1alpha3.ConfigurationLabel: configuration}); err != nil {
		return nil, fmt.Errorf("listing the versions of MachineConfiguration %q: %w", configuration, err)
	}
	all := slices.DeleteFunc(list.Items, func(version v1alpha3.MachineConfigurationVersion) bool {
		return version.Name != resolve.VersionName(configuration, int64(version.Spec.Version))
	})
	slices.SortFunc(all, func(a, b v1alpha3.MachineConfigurationVersion) int {
		return cmp.Compare(b.Spec.Version, a.Spec.Version)
	})
	return all, nil
}

// Pending reports that a Machine uses the newest version of a configuration, and that this version
// does not have the current template yet. One kubectl apply with a new template and an operation
// would otherwise install the old image.
func Pending(ctx context.Context, reader client.Reader, machine *v1alpha3.Machine) (resolve.Fault, error) {
	ref, configuration := machine.Spec.ConfigurationRef, &v1alpha3.MachineConfiguration{}
	if !resolve.NeedsVersion(machine) || ref.Version != nil || !resolve.NamesObject(ref.Name) {
		return resolve.Fault{}, nil
	}
	if err := reader.Get(ctx, client.ObjectKey{Name: ref.Name}, configuration); err != nil {
		return resolve.Fault{}, client.IgnoreNotFound(err)
	}
	switch current := meta.FindStatusCondition(configuration.Status.Conditions, v1alpha3.ConditionVersionCurrent); {
	case current == nil || configuration.DeletionTimestamp != nil: // no controller creates its versions
	case current.ObservedGeneration != configuration.Generation:
		return resolve.Faultf(resolve.VersionPending, "MachineConfiguration %q has changed, and the controller machineconfiguration has not made a version of it yet", ref.Name), nil
	case current.Status != metav1.ConditionTrue:
		return resolve.Faultf(resolve.VersionPending, "MachineConfiguration %q has no version with its current template: %s", ref.Name, current.Message), nil
	}
	return resolve.Fault{}, nil
}
