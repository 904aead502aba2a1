// Package providertest tests whether a provider guarantees what package provider
// requires:
//
//	func TestContract(t *testing.T) {
//		rack := newTestRack(t, "bay-1")
//		providertest.Run(t, providertest.Config{
//			Open:           func() provider.Provider { return newClient(rack.URL) },
//			Installations:  func() int { return rack.installations("bay-1") },
//			ProviderID:     "bay-1",
//			OtherSpellings: []string{"BAY-1", "bay-1/"},
//			Image:          "ubuntu-24.04-r7",
//		})
//	}
package providertest

import (
	"errors"
	"testing"
	"time"

	"unbounded-cloud.io/hostformat/provider"
)

// Config describes the provider, and one host that the tests install again and again. Only
// Open and Installations are required.
type Config struct {
	// Open returns a new client of the provider, as a new process would create it. All
	// clients work on the same host.
	Open func() provider.Provider
	// Installations returns how many installations of the host have been started, for all
	// keys together. It is also called during calls of the provider, and must not wait
	// for them.
	Installations func() int

	// Machine, ProviderID and Image are those of each request. The default of Machine is
	// machine-1.
	Machine, ProviderID, Image string
	// OtherSpellings name the same host as ProviderID, and must be refused: for example
	// in capital letters, with a slash at the end, or with an optional part.
	OtherSpellings []string
	// UnknownImage is an image that the provider refuses, since it does not have it.
	UnknownImage string
	// BrokenImage is an image that the provider accepts, and whose installation fails or
	// hangs. The provider has to give it up within Timeout.
	BrokenImage string
	// System identifies the system that runs on the host now, for example by its boot ID. It
	// returns "" if none runs.
	System func() string
	// Hold prevents installations from finishing until release is called.
	Hold func() (release func())
	// Disable brings the host into a state in which it cannot be installed, for example
	// by switching it off, until enable is called.
	Disable func() (enable func())
	// UnknownID is an identifier that Poll does not know, if it must have a certain form.
	UnknownID string
	// Timeout is the maximum time for one call or one installation. The default is one
	// minute.
	Timeout time.Duration
}

// Run runs one test for each part of the contract. The message of a failure says what the
// provider does wrong, and how to correct it. Tests that need a missing field of config are
// skipped.
func Run(t *testing.T, config Config) {
	s := newSuite(config)
	for _, clause := range contract {
		t.Run(clause.name, func(t *testing.T) {
			err := clause.check(t.Context(), s)
			if missing, ok := errors.AsType[missingField](err); ok {
				t.Skip(missing)
			}
			if err != nil {
				t.Fatal(err)
			}
		})
	}
}

// missingField says which field of Config a test needs.
type missingField string

func (f missingField) Error() string { return "set Config." + string(f) }
