// Package explain says what a replacement would install, and what stands against it, as far as a
// user can know it without a controller. It asks package resolve, and writes nothing.
//
// The JSON names of its types are an interface: a name can be added, but not changed.
package explain

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/manifest"
	"unbounded-cloud.io/hostformat/internal/resolve"
)

// Machine is what a HostReplace would freeze for a Machine now.
type Machine struct {
	Kind         string                      `json:"kind"`
	Name         string                      `json:"name"`
	Image        string                      `json:"image"` // empty keeps the current one
	ImageSource  resolve.Source              `json:"imageSource"`
	Format       v1alpha3.ProvisioningFormat `json:"format"`
	FormatSource resolve.Source              `json:"formatSource"`
	Version      string                      `json:"version,omitempty"`
	Refusal
	Note       string    `json:"note,omitempty"`
	Provider   string    `json:"provider"`
	ProviderID string    `json:"providerID"`
	Node       string    `json:"node"`
	Claim      *Claim    `json:"claim"` // null if it is not known
	UserData   *UserData `json:"userData,omitempty"`

	// Shared and Guessed are two of the possible refusals, whether or not another one comes first.
	Shared, Guessed resolve.Fault `json:"-"`

	sources string
	object  manifest.Object
	host    resolve.Host
}

// Refusal is why a replacement is refused. The zero value means that it is not.
type Refusal struct {
	Refused string         `json:"refused"`
	Reason  resolve.Reason `json:"reason,omitempty"`
}

// refuse keeps the first fault.
func (r *Refusal) refuse(faults ...resolve.Fault) {
	if fault := cmp.Or(faults...); r.Refused == "" {
		r.Refused, r.Reason = fault.Message, fault.Reason
	}
}

// String says where the image and the format come from, and what else to know.
func (m *Machine) String() string {
	text := strings.TrimSuffix(m.sources+"; "+m.Note, "; ")
	if m.UserData != nil {
		text += "; " + m.UserData.String()
	}
	return text
}

// Machine explains a Machine. An error is a failed read.
func (f *Fleet) Machine(ctx context.Context, o manifest.Object) (*Machine, error) {
	m, machine := &Machine{Kind: "Machine", Name: o.Name(), object: o}, &v1alpha3.Machine{}
	if err := o.Into(machine); err != nil {
		m.refuse(resolve.Faultf("Unreadable", "the Machine cannot be read: %v; correct it", err))
		return m, nil
	}
	result, version, fault, err := f.resolver.Resolve(ctx, machine)
	if err != nil {
		return nil, err
	}
	switch {
	case fault.Reason == resolve.FormatNotDeclared: // without the observation, the image is resolved
		machine.Status.ObservedProvisioningFormat = ""
		result, _ = resolve.Machine(machine, version)
		result.Format, result.FormatSource = "", ""
	case !fault.Found() && f.requireFormat:
		m.Guessed = resolve.GuessFault(result)
	}
	m.host, m.Node, m.Shared = resolve.HostOf(machine), resolve.NodeNameOf(machine), f.sharing(machine)
	m.Provider, m.ProviderID = m.host.Provider, m.host.ProviderID
	m.Image, m.ImageSource, m.Version = result.Image, result.ImageSource, result.Version
	m.Format, m.FormatSource, m.sources = result.Format, result.FormatSource, result.String()
	m.refuse(m.Shared, fault, m.Guessed, resolve.DeliveryFault(result.Pair))
	if observed := machine.Status.ObservedProvisioningFormat; !fault.Found() && observed != "" && observed != m.Format {
		m.Note = fmt.Sprintf("the host is observed to run %s; keep the declaration until its agent reports %s", observed, m.Format)
	}
	return m, nil
}
