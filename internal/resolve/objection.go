package resolve

import "errors"

// Effect is what an objection means for an operation.
type Effect int

// The effects. From Fails on, they end the operation.
const (
	Waits    Effect = iota + 1 // it tries again, until its time limit
	Defers                     // it is Pending: no time limit runs, and it gives back what it can
	Fails                      // it is Failed
	Skips                      // it is Failed, but its rollout counts no failure
	UpToDate                   // it is Complete without a replacement
)

// Objection is the error that says why an operation does not take its next step.
type Objection struct {
	Fault
	Effect Effect
}

// Error returns the message.
func (o Objection) Error() string { return o.Message }

// Ends reports whether the objection ends the operation.
func (o Objection) Ends() bool { return o.Effect >= Fails }

// On returns an objection with this effect, or nil if there is no fault.
func (e Effect) On(fault Fault) error {
	if !fault.Found() {
		return nil
	}
	return Objection{fault, e}
}

// Because returns an objection with this effect and a formatted message.
func (e Effect) Because(reason Reason, format string, args ...any) error {
	return e.On(Faultf(reason, format, args...))
}

// ObjectionOf returns what an error means for an operation; the zero value for nil. An error that
// is no Objection is a failed request, which is repeated.
func ObjectionOf(err error) Objection {
	objection, found := errors.AsType[Objection](err)
	if err != nil && !found {
		return Objection{Fault{KubernetesAPIFailing, err.Error()}, Waits}
	}
	return objection
}
