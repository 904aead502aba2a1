package nodes

import (
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const (
	// scaleDownDisabled keeps the cluster autoscaler from deleting an empty or unready Node.
	scaleDownDisabled = "cluster-autoscaler.kubernetes.io/scale-down-disabled"

	// These annotations name the operation that has set the cordon and scaleDownDisabled. What
	// somebody else has set is not ours to remove.
	cordonedBy  = "hostformat.unbounded-cloud.io/cordoned-by"
	protectedBy = "hostformat.unbounded-cloud.io/scale-down-disabled-by"
)

// Cordon makes a Node unschedulable for an operation, and protects it from the autoscaler.
func Cordon(node *corev1.Node, operation string) {
	if !node.Spec.Unschedulable {
		node.Spec.Unschedulable = true
		metav1.SetMetaDataAnnotation(&node.ObjectMeta, cordonedBy, operation)
	}
	if !metav1.HasAnnotation(node.ObjectMeta, scaleDownDisabled) {
		metav1.SetMetaDataAnnotation(&node.ObjectMeta, scaleDownDisabled, "true")
		metav1.SetMetaDataAnnotation(&node.ObjectMeta, protectedBy, operation)
	}
}

// AnyOperation makes Uncordon undo the Cordon of whichever operation.
const AnyOperation = "*"

// Uncordon undoes the Cordon of an operation.
func Uncordon(node *corev1.Node, operation string) {
	ours := func(annotation string) bool {
		by := node.Annotations[annotation]
		return by == operation || by != "" && operation == AnyOperation
	}
	if ours(cordonedBy) {
		node.Spec.Unschedulable = false
		delete(node.Annotations, cordonedBy)
	}
	if ours(protectedBy) {
		delete(node.Annotations, scaleDownDisabled)
		delete(node.Annotations, protectedBy)
	}
}
