// Package nodes has the rules for the Node of a host that is replaced: what a drain waits for
// (drain.go), whose cordon it is (cordon.go), and what the Node gets back (record.go). It is pure.
package nodes

import corev1 "k8s.io/api/core/v1"

// Readiness returns the condition Ready. Its status is empty if the Node has none.
func Readiness(node *corev1.Node) corev1.NodeCondition {
	for _, condition := range node.Status.Conditions {
		if condition.Type == corev1.NodeReady {
			return condition
		}
	}
	return corev1.NodeCondition{Type: corev1.NodeReady}
}

// Ready reports whether a Node is ready.
func Ready(node *corev1.Node) bool { return Readiness(node).Status == corev1.ConditionTrue }
