package resolve

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/legacy"
)

// DefaultClaimNamespace is where claims are kept unless a flag says otherwise.
const DefaultClaimNamespace = "hostformat-system"

// CallsAnnotation of a claim lists the operations that have called the provider for the host,
// newest first, as JSON.
const CallsAnnotation = "hostformat.unbounded-cloud.io/operations"

// maxCalls is how many operations a claim remembers. With images of the greatest length, they
// fit into the annotations of an object.
const maxCalls = 64

// Host identifies a host: by the provider and its identifier there or, without an
// identifier, by the UID of its Machine.
type Host struct {
	Provider, ProviderID string
	MachineUID           types.UID
}

// HostOf returns the host that a Machine names.
func HostOf(machine *v1alpha3.Machine) Host {
	provider, id := Provider(machine)
	return Host{provider, id, machine.UID}
}

// ClaimName returns the name of the Lease that is the claim on the host. Two Machines
// that name one host have the same one.
func (h Host) ClaimName() string {
	identity := "host\x00" + h.Provider + "\x00" + h.ProviderID
	if h.ProviderID == "" {
		identity = "machine\x00" + string(h.MachineUID)
	}
	sum := sha256.Sum256([]byte(identity))
	return "host-" + hex.EncodeToString(sum[:16])
}

// Claim is the right of one operation at a time to replace a host.
type Claim struct {
	// Holder is the operation that has it, as NAME/UID. It counts only until that operation
	// has finished.
	Holder string
	// Fence grows with each holder. Providers refuse a lower one than they have seen, so that
	// a call that was delayed cannot undo a later one.
	Fence int32
	// Calls are the operations that have called the provider, newest first.
	Calls []Call
}

// Call is an operation that has called the provider for a host.
type Call struct {
	Name    string                      `json:"name"`
	Created metav1.Time                 `json:"created"`
	Image   string                      `json:"image,omitempty"`
	Format  v1alpha3.ProvisioningFormat `json:"format"`
	// At is the time of the last attempt. With microseconds, each attempt changes the Lease, so
	// that no other process undoes it.
	At metav1.MicroTime `json:"at,omitzero"`
	// Back reports whether the host came back with this pair.
	Back bool `json:"back,omitempty"`
}

// ReadClaim returns the claim that a Lease records. A nil Lease is a claim that was
// never taken.
func ReadClaim(lease *coordinationv1.Lease) (c Claim, err error) {
	if lease == nil {
		return c, nil
	}
	if lease.Spec.HolderIdentity != nil {
		c.Holder = *lease.Spec.HolderIdentity
	}
	if lease.Spec.LeaseTransitions != nil {
		c.Fence = *lease.Spec.LeaseTransitions
	}
	text := lease.Annotations[CallsAnnotation]
	if names, found := legacy.UsedNames(lease.Annotations, c.Holder, text); found {
		for _, name := range names[:min(len(names), maxCalls)] {
			c.Calls = append(c.Calls, Call{Name: name})
		}
	} else if text != "" {
		if err = json.Unmarshal([]byte(text), &c.Calls); err != nil {
			err = fmt.Errorf("the annotation %s of Lease %s/%s cannot be read: %w; correct or remove it", CallsAnnotation, lease.Namespace, lease.Name, err)
		}
	}
	return c, err
}

// HolderOf returns how a claim names an operation.
func HolderOf(op *v1alpha3.MachineOperation) string { return op.Name + "/" + string(op.UID) }

// HeldBy reports whether an operation is the holder.
func (c Claim) HeldBy(op *v1alpha3.MachineOperation) bool { return c.Holder == HolderOf(op) }

// HolderName returns the name of the holder, or nothing if there is none.
func (c Claim) HolderName() string {
	name, _, _ := strings.Cut(c.Holder, "/")
	return name
}

// Fault reports why an operation may not take the claim. holder is the stored operation that
// has the name of the holder; nil if there is none.
func (c Claim) Fault(op, holder *v1alpha3.MachineOperation) Fault {
	if c.HeldBy(op) {
		return Fault{}
	}
	rollout := metav1.GetControllerOf(op)
	for _, call := range c.Calls {
		// The first release recorded no pair, and a rollout under its own name.
		if call.Name == op.Name || call.Format == "" && rollout != nil && call.Name == rollout.Name {
			return Faultf(NameUsed, "a MachineOperation %q has replaced this host before, and a name does so only once; to replace it again, create an operation with another name, for example with metadata.generateName", call.Name)
		}
	}
	if holder != nil && c.HeldBy(holder) && !holder.Status.Phase.Finished() {
		return Faultf(OtherOperation, "MachineOperation %q is replacing this host and has not finished; wait for it or abort it, then create a new operation", holder.Name)
	}
	if len(c.Calls) > 0 && op.CreationTimestamp.Before(&c.Calls[0].Created) {
		return Faultf(OlderOperation, "MachineOperation %q was created later and has replaced this host since; create a new operation if the host is to be replaced again", c.Calls[0].Name)
	}
	return Fault{}
}

// TakenBy returns the claim with a new holder. Its fence is the time in minutes since 1970,
// so that it grows even after the Lease was lost, or the fence before plus one.
func (c Claim) TakenBy(op *v1alpha3.MachineOperation, now time.Time) Claim {
	if !c.HeldBy(op) {
		c.Holder, c.Fence = HolderOf(op), max(c.Fence+1, int32(now.Unix()/60))
	}
	return c
}

// LastCalledBy reports whether the newest call is that of the operation.
func (c Claim) LastCalledBy(op *v1alpha3.MachineOperation) bool {
	return len(c.Calls) > 0 && c.Calls[0].Name == op.Name
}

// Without returns the claim without the newest call, if that is the one of the operation.
func (c Claim) Without(op *v1alpha3.MachineOperation) Claim {
	if c.LastCalledBy(op) {
		c.Calls = c.Calls[1:]
	}
	return c
}

// CalledBy returns the claim with a call of its holder, and whether the host came back.
func (c Claim) CalledBy(op *v1alpha3.MachineOperation, pair Pair, at time.Time, back bool) Claim {
	earlier := c.Without(op).Calls
	call := Call{Name: op.Name, Created: op.CreationTimestamp, At: metav1.NewMicroTime(at), Image: pair.Image, Format: pair.Format, Back: back}
	c.Calls = append([]Call{call}, earlier[:min(len(earlier), maxCalls-1)]...)
	return c
}

// History returns the calls as the status of a Machine shows them; nil if there are none.
func (c Claim) History() *v1alpha3.MachineHistory {
	if len(c.Calls) == 0 {
		return nil
	}
	history := &v1alpha3.MachineHistory{}
	for _, call := range c.Calls {
		entry := v1alpha3.HostReplacement{Operation: call.Name, Image: call.Image, ProvisioningFormat: call.Format, Back: call.Back}
		if at := cmp.Or(call.At.Time, call.Created.Time); !at.IsZero() {
			entry.CalledAt = new(metav1.NewTime(at).Rfc3339Copy())
		}
		history.Replacements = append(history.Replacements, entry)
	}
	return history
}

// Installed reports whether the host came back with this pair from the newest replacement.
func (c Claim) Installed(pair Pair) bool {
	return len(c.Calls) > 0 && c.Calls[0].Back && Pair{c.Calls[0].Image, c.Calls[0].Format} == pair
}

// SharedFault reports that two Machines name one host or one Node. Otherwise, a user who may create
// Machines could aim an operation at the host of another Machine, or the wrong Node is drained.
func SharedFault(machine, other *v1alpha3.Machine) Fault {
	host, both := HostOf(machine), fmt.Sprintf("Machines %q and %q both name", min(machine.Name, other.Name), max(machine.Name, other.Name))
	switch {
	case host.ClaimName() == HostOf(other).ClaimName():
		return Faultf(HostShared, "%s providerID %q of provider %q; correct the wrong one", both, Excerpt(host.ProviderID), Excerpt(cmp.Or(host.Provider, "none")))
	case NodeNameOf(machine) == NodeNameOf(other):
		return Faultf(NodeShared, "%s Node %q; correct spec.kubernetes.nodeRef of the wrong one", both, Excerpt(NodeNameOf(machine)))
	}
	return Fault{}
}
