// Package provider defines what hostformat needs of a provider: a system that
// reinstalls hosts. Implement Provider or, better, Checker, test it with package
// providertest, and run it with package app.
//
// # What a provider guarantees
//
// The controller can crash at any moment, and two controllers can run at the same
// time, one of them with outdated data. A host is still replaced only once for each
// operation if its provider guarantees the following:
//
//   - One key, one installation. Calls of Replace with the same key install the host
//     once, even if they run at the same time, in two processes, or after a crash, and
//     return the same identifier. Therefore, keep the key where the hosts are managed, and
//     not in the process.
//   - The record comes first. Store the key in the same step that starts the
//     installation, or before it. A provider that starts the installation first can
//     crash before it stores the key, and would install the host again.
//   - A fence against the past. Store the fence of each installation with its host, and
//     refuse another key whose fence is not higher, with a permanent error.
//   - One host, one spelling. Accept exactly one spelling of the identifier of a host.
//     Refuse every other one with a permanent error that contains the right one.
//     Otherwise, two operations can replace one host at the same time.
//   - No later start. If the installation cannot start now, for example because the host
//     is switched off or in maintenance, return an error and change nothing. The
//     installation must not start by itself later.
//   - Refusals come early. If it is a Checker, Check returns the errors that Replace would
//     return.
//   - Short calls. Replace returns when the request is accepted, not when the host is
//     installed. Each call returns soon after its context is done.
//   - Down first. Never report Succeeded, or OldHostDown, while the old system runs.
//   - No installation without an end. One that hangs is Failed after a limit of the provider.
//     A higher fence takes over a host whose installation was given up, so that a bad image
//     does not block its own repair.
//
// # Errors
//
// The controller repeats a call that returned an error, with backoff, until the time limit
// of the operation has passed. An error that is made with Permanent fails the operation at
// once. An error leaves open whether the request was accepted, unless it is made with Refused.
// A panic counts as an error.
//
// Users read errors and messages in the status of the operation: say what is wrong and what to
// do about it. The controller removes the values of Secrets and the lines of the user data from
// them, but cannot recognize every encoding: do not include user data.
package provider

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
)

// Provider reinstalls hosts. A Machine names its provider in
// spec.host.external.provider. Calls can come from several goroutines and processes at
// the same time.
type Provider interface {
	// Replace starts the installation of a host, and returns an identifier for Poll. If
	// the key is known, it starts nothing, and returns the identifier that it returned
	// before. After a call without an answer, the controller repeats it with the same key.
	Replace(ctx context.Context, r Replacement) (operationID string, err error)

	// Poll returns the progress of an installation. If nobody knows the identifier, the
	// error is permanent.
	Poll(ctx context.Context, operationID string) (Progress, error)
}

// Checker is a Provider that can say in advance whether it would refuse a host. Implement it
// if you can: otherwise, a refusal comes only after the pods of the host have been evicted.
type Checker interface {
	Provider

	// Check returns the error that Replace would return now, and changes nothing. The
	// controller calls it when it plans a replacement, then without user data, and before
	// it evicts the pods of the host.
	Check(ctx context.Context, r Replacement) error
}

// AsChecker returns p if it is a Checker, or the Checker that it embeds as a Provider.
func AsChecker(p Provider) (Checker, bool) {
	for ; p != nil; p = embedded(p) {
		if checker, ok := p.(Checker); ok {
			return checker, true
		}
	}
	return nil, false
}

// Replacement is a request to install a host.
type Replacement struct {
	// Key identifies the request. It is the same in each attempt, and different for each
	// operation. It can have more than 300 characters, "/" among them: if the hosts
	// are managed by a system that accepts less, use a hash.
	Key string
	// Machine is the name of the Machine.
	Machine string
	// ProviderID identifies the host at the provider, as in
	// spec.host.external.providerID of the Machine. It may be empty.
	ProviderID string
	// Image is the image to install, as the Machine or its configuration names it.
	// Empty means the image that the host has.
	Image string
	// Format is the format of UserData. It is always CloudInit.
	Format string
	// Operation is the name of the MachineOperation.
	Operation string
	// Fence is greater than 0. It is higher for each operation that replaces the host.
	Fence int64
	// UserData is what the host boots with, at most MaxUserDataBytes. It can contain
	// credentials: never log it, and never store it where others can read it.
	UserData []byte

	// Target repeats Key, Machine and ProviderID for providers of the first release. New
	// providers do not need it.
	Target Target
}

// MaxUserDataBytes is the maximum size of the user data. A provider that accepts less
// refuses what is too large with a permanent error.
const MaxUserDataBytes = 16 << 10

// String describes the replacement without its user data.
func (r Replacement) String() string {
	return fmt.Sprintf("key %q, machine %q, providerID %q, image %q, format %s, operation %q, fence %d, %d bytes of user data",
		r.Key, r.Machine, r.ProviderID, r.Image, r.Format, r.Operation, r.Fence, len(r.UserData))
}

// GoString is String, so that no verb of package fmt for whole values prints user data.
func (r Replacement) GoString() string { return r.String() }

// LogValue is String for package log/slog.
func (r Replacement) LogValue() slog.Value { return slog.StringValue(r.String()) }

// Progress is the state of an installation.
type Progress struct {
	State State
	// Message is one sentence for users, also while the installation is running. For
	// Failed, it says why.
	Message string
	// OldHostDown reports that the old system does not run any more. The controller then tells
	// the cluster, which would otherwise send requests to the host for a minute or more.
	// Succeeded implies it.
	OldHostDown bool
}

// State is the state of an installation.
type State string

// The states of an installation. Succeeded and Failed are final.
const (
	Running   State = "Running"
	Succeeded State = "Succeeded"
	Failed    State = "Failed"
)

// Permanent returns err as a permanent error: another attempt cannot succeed, and the
// operation fails.
func Permanent(err error) error { return permanentError{err} }

// IsPermanent reports whether err is, or wraps, an error that was made with Permanent.
func IsPermanent(err error) bool {
	_, ok := errors.AsType[permanentError](err)
	return ok
}

type permanentError struct{ error }

func (e permanentError) Unwrap() error { return e.error }

// Refused returns err as a refusal: no call with this key has been accepted, and none will be
// unless it is repeated. The controller tries again, and knows that the host is untouched.
func Refused(err error) error { return refusedError{err} }

// IsRefused reports whether err is, or wraps, an error that was made with Refused.
func IsRefused(err error) bool {
	_, ok := errors.AsType[refusedError](err)
	return ok
}

type refusedError struct{ error }

func (e refusedError) Unwrap() error { return e.error }
