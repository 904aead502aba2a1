package v1alpha3

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// NodeRecord is what an operation remembers of a Node while its host is replaced.
type NodeRecord struct {
	// UID is the UID of the Node. A Node with another one gets the labels, the taints and the
	// cordon back.
	// +optional
	UID types.UID `json:"uid,omitempty"`

	// Labels are the labels that the Node had, without those that describe the old system.
	// +optional
	Labels map[string]string `json:"labels,omitempty"`

	// Taints are the taints that the Node had, as KEY=VALUE:EFFECT.
	// +listType=atomic
	// +optional
	Taints []string `json:"taints,omitempty"`

	// Cordoned reports whether somebody else had cordoned the Node.
	// +optional
	Cordoned bool `json:"cordoned,omitempty"`

	// DaemonSets had a ready pod on the Node, as NAMESPACE/NAME.
	// +listType=atomic
	// +optional
	DaemonSets []string `json:"daemonSets,omitempty"`

	// NewestPodAt is the creation time of the newest pod at the start of the drain. Later pods
	// that tolerate the cordon are not evicted.
	// +optional
	NewestPodAt *metav1.Time `json:"newestPodAt,omitempty"`

	// Down reports whether the cluster was told that the old system does not run any more.
	// +optional
	Down bool `json:"down,omitempty"`

	// BackAt is when the Node was first seen ready after the installation.
	// +optional
	BackAt *metav1.Time `json:"backAt,omitempty"`
}
