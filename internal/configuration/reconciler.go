// Package configuration creates MachineConfigurationVersions from MachineConfigurations.
package configuration

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"strconv"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/resolve"
	"unbounded-cloud.io/hostformat/internal/versions"
)

// ControllerName is what --controllers calls this controller.
const ControllerName = "machineconfiguration"

// Reconciler keeps the newest version of each configuration equal to its template. Once a
// version is deployed, it is immutable, and a change creates the next one. Objects are
// unstructured, since a template can have fields that our types lack.
type Reconciler struct {
	// Live reads from the API server: a cache may lack the newest version.
	Live   client.Reader
	Writer client.Client
	// Schema reports whether the CRDs lack a field that the controllers rely on.
	Schema func(context.Context) error
}

// SetupWithManager adds the controller to a manager.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager) error {
	handedOver := predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool {
		return latestOf(e.ObjectOld.(*unstructured.Unstructured)) == 0 && latestOf(e.ObjectNew.(*unstructured.Unstructured)) > 0
	}}
	return ctrl.NewControllerManagedBy(mgr).
		Named(ControllerName).
		For(object("MachineConfiguration"), builder.WithPredicates(predicate.Or[client.Object](predicate.GenerationChangedPredicate{}, handedOver))).
		Watches(object("MachineConfigurationVersion"), handler.EnqueueRequestsFromMapFunc(configurationOf)).
		WithOptions(controller.Options{
			RateLimiter: workqueue.NewTypedItemExponentialFailureRateLimiter[reconcile.Request](time.Second, 5*time.Minute),
		}).
		Complete(r)
}

// configurationOf returns the configuration that a version belongs to by its name. Even
// without the label of the configuration, it can be in the way of the next version.
func configurationOf(_ context.Context, version client.Object) []reconcile.Request {
	end := strings.LastIndex(version.GetName(), "-v")
	if end < 1 {
		return nil
	}
	return []reconcile.Request{{NamespacedName: types.NamespacedName{Name: version.GetName()[:end]}}}
}

// Reconcile makes the newest version of a configuration equal to its template. The condition
// VersionCurrent has every error, apart from conflicts, which the next try resolves.
func (r *Reconciler) Reconcile(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
	if err := r.Schema(ctx); err != nil {
		return reconcile.Result{}, err
	}
	configuration := object("MachineConfiguration")
	if err := r.Live.Get(ctx, request.NamespacedName, configuration); err != nil || configuration.GetDeletionTimestamp() != nil {
		return reconcile.Result{}, client.IgnoreNotFound(err)
	}
	err := r.update(ctx, configuration)
	if errors.Is(err, errByHand) {
		return reconcile.Result{}, r.report(ctx, configuration, err)
	}
	if !apierrors.IsConflict(err) {
		err = errors.Join(err, r.report(ctx, configuration, err))
	}
	return reconcile.Result{}, err
}

var errStatusLost = errors.New("the configuration was restored (label " + v1alpha3.RestoreLabel + ") without its status, so it is not known which versions are deployed; " +
	"restore the status of the configuration and of its versions, or remove the label if it never had a version")

// errByHand is no problem: a configuration that has versions and no status.latestVersion is left
// alone. A version made from its template would replace the one that people have chosen.
var errByHand = errors.New("the versions are kept by hand")

// update creates or changes a version, if necessary.
func (r *Reconciler) update(ctx context.Context, configuration *unstructured.Unstructured) error {
	latest := latestOf(configuration)
	if latest == 0 && configuration.GetLabels()[v1alpha3.RestoreLabel] != "" {
		return errStatusLost
	}
	all, err := versions.List(ctx, r.Live, configuration.GetName())
	if err != nil {
		return err
	}
	wanted := template(configuration)
	if len(all) == 0 {
		return r.create(ctx, configuration, latest+1, wanted)
	}
	if latest == 0 {
		return errByHand
	}
	newest := object("MachineConfigurationVersion")
	if err := r.Live.Get(ctx, client.ObjectKey{Name: all[0].Name}, newest); err != nil {
		return err
	}
	if number := int64(all[0].Spec.Version); number > latest { // somebody else has created it
		if err := r.writeStatus(ctx, configuration, map[string]any{"latestVersion": number}); err != nil {
			return err
		}
		latest = number
	}
	if newest.GetDeletionTimestamp() != nil {
		return r.create(ctx, configuration, latest+1, wanted)
	}
	if reflect.DeepEqual(wanted, template(newest)) {
		return nil
	}
	if deployed, _, _ := unstructured.NestedBool(newest.Object, "status", "deployed"); deployed {
		return r.create(ctx, configuration, latest+1, wanted)
	}
	patch, err := json.Marshal([]map[string]any{
		{"op": "replace", "path": "/metadata/resourceVersion", "value": newest.GetResourceVersion()}, // a conflict if it is deployed meanwhile
		{"op": "add", "path": "/spec/template", "value": wanted},
	})
	if err != nil {
		return err
	}
	return r.Writer.Patch(ctx, newest, client.RawPatch(types.JSONPatchType, patch))
}

// create creates a version. Its number is stored first, so that it is never used again, even
// if the version is deleted at once.
func (r *Reconciler) create(ctx context.Context, configuration *unstructured.Unstructured, number int64, template map[string]any) error {
	// Older API servers store a larger number, which no typed client can read.
	if number > math.MaxInt32 {
		return fmt.Errorf("spec.version: %d: the version numbers are used up; create a configuration with another name", number)
	}
	version := object("MachineConfigurationVersion")
	version.SetName(resolve.VersionName(configuration.GetName(), number))
	version.SetLabels(map[string]string{
		v1alpha3.ConfigurationLabel:        configuration.GetName(),
		v1alpha3.ConfigurationVersionLabel: strconv.FormatInt(number, 10),
	})
	version.Object["spec"] = map[string]any{"version": number, "template": template}
	// A version that is refused must not use up a number at each try.
	if err := r.Writer.Create(ctx, version.DeepCopy(), client.DryRunAll); err != nil {
		return err
	}
	if err := r.writeStatus(ctx, configuration, map[string]any{"latestVersion": number}); err != nil {
		return err
	}
	return r.Writer.Create(ctx, version)
}

// report stores the condition of a configuration. The problem is nil if the newest version is
// up to date.
func (r *Reconciler) report(ctx context.Context, configuration *unstructured.Unstructured, problem error) error {
	condition := metav1.Condition{
		Type: v1alpha3.ConditionVersionCurrent, ObservedGeneration: configuration.GetGeneration(),
		Status: metav1.ConditionTrue, Reason: string(resolve.VersionCurrent), Message: "the newest version has this template",
	}
	if problem != nil {
		reason, message := resolve.VersionRefused, problem.Error()
		switch {
		case errors.Is(problem, errStatusLost):
			reason = resolve.StatusLost
		case apierrors.IsAlreadyExists(problem):
			reason = resolve.NameTaken
			message += "; delete it, or correct its label " + v1alpha3.ConfigurationLabel + " and its spec.version if it is a version of this configuration"
		}
		condition.Status, condition.Reason, condition.Message = metav1.ConditionFalse, string(reason), resolve.Cut(message, 1024)
	}
	var stored v1alpha3.MachineConfiguration
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(configuration.Object, &stored); err != nil {
		return err
	}
	var changed bool
	if errors.Is(problem, errByHand) { // operations would wait for the condition
		changed = meta.RemoveStatusCondition(&stored.Status.Conditions, condition.Type)
	} else {
		changed = meta.SetStatusCondition(&stored.Status.Conditions, condition)
	}
	if !changed {
		return nil
	}
	return r.writeStatus(ctx, configuration, map[string]any{"conditions": stored.Status.Conditions})
}

// writeStatus patches fields of the status. If the configuration has changed since it was
// read, it is a conflict.
func (r *Reconciler) writeStatus(ctx context.Context, configuration *unstructured.Unstructured, status map[string]any) error {
	patch, err := json.Marshal(map[string]any{
		"metadata": map[string]any{"resourceVersion": configuration.GetResourceVersion()},
		"status":   status,
	})
	if err != nil {
		return err
	}
	return r.Writer.Status().Patch(ctx, configuration, client.RawPatch(types.MergePatchType, patch))
}

func latestOf(configuration *unstructured.Unstructured) int64 {
	latest, _, _ := unstructured.NestedInt64(configuration.Object, "status", "latestVersion")
	return latest
}

func object(kind string) *unstructured.Unstructured {
	u := &unstructured.Unstructured{}
	u.SetGroupVersionKind(v1alpha3.GroupVersion.WithKind(kind))
	return u
}

// template returns a copy of spec.template. Its image is trimmed, as the webhook stores it:
// the template of a configuration that no webhook has seen would never be equal otherwise.
func template(u *unstructured.Unstructured) map[string]any {
	content, _, _ := unstructured.NestedMap(u.Object, "spec", "template")
	if content == nil {
		return map[string]any{}
	}
	if host, isMap := content["host"].(map[string]any); isMap {
		if image, _ := host["image"].(string); resolve.TrimImage(image) != "" {
			host["image"] = resolve.TrimImage(image)
		} else {
			delete(host, "image")
		}
	}
	return content
}
