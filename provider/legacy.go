package provider

// This file has what only providers of earlier releases need.

import (
	"errors"
	"fmt"
	"reflect"
)

// Target is what the method Lookup of earlier providers takes. The controller does not call
// that method: it repeats Replace with the same key.
type Target struct{ Key, Machine, ProviderID string }

// FenceError refuses a replacement because a later operation has replaced the host. Fence is
// that of the call, and Known the highest one that the provider has accepted for the host.
//
// Deprecated: Use Permanent.
type FenceError struct{ Fence, Known int64 }

func (e *FenceError) Error() string {
	return fmt.Sprintf("the fence %d of the call is not above %d, which the provider knows for this host", e.Fence, e.Known)
}

// Unwrap makes the error a permanent one.
func (e *FenceError) Unwrap() error { return Permanent(errors.New(e.Error())) }

// embedded returns the Provider that a struct embeds, or nil. While Check was a method of
// Provider, such a wrapper inherited it. It must not lose it without a word from the compiler.
func embedded(p Provider) Provider {
	value := reflect.Indirect(reflect.ValueOf(p))
	if value.Kind() != reflect.Struct {
		return nil
	}
	field, _ := value.Type().FieldByName("Provider")
	value, err := value.FieldByIndexErr(field.Index)
	if !field.Anonymous || err != nil {
		return nil
	}
	inner, _ := reflect.TypeAssert[Provider](value)
	return inner
}
