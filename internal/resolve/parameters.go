package resolve

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/legacy"
)

// What an operation does with the Node of its host (parameters.node).
const (
	DrainNode  = "drain"
	WaitNode   = "wait"
	IgnoreNode = "ignore"
)

// Parameters are the values of spec.parameters that a HostReplace reads.
type Parameters struct {
	// StartTimeout is how long the provider may take to accept an operation that has
	// started, and NodeTimeout how long the host may then take to come back.
	StartTimeout, NodeTimeout time.Duration
	// Node is DrainNode, WaitNode or IgnoreNode.
	Node string
	// ControlPlane allows a control plane Node.
	ControlPlane bool
	// Reinstall includes hosts that are up to date in a rollout.
	Reinstall bool
}

// ReadParameters parses spec.parameters. The fault names all values that cannot be parsed,
// and says what is allowed. They have their defaults in the result.
func ReadParameters(raw map[string]string) (Parameters, Fault) {
	p := Parameters{StartTimeout: time.Hour, NodeTimeout: 2 * time.Hour, Node: DrainNode}
	var wrong []string
	refuse := func(key, allowed string) {
		wrong = append(wrong, fmt.Sprintf("spec.parameters.%s: %q must be %s", key, Excerpt(raw[key]), allowed))
	}
	for key, into := range map[string]*time.Duration{"startTimeout": &p.StartTimeout, "nodeTimeout": &p.NodeTimeout} {
		if text, set := raw[key]; set {
			if d, err := time.ParseDuration(text); err != nil || d <= 0 {
				refuse(key, "a duration greater than 0, such as 90m or 2h")
			} else {
				*into = d
			}
		}
	}
	for key, into := range map[string]*bool{"controlPlane": &p.ControlPlane, "reinstall": &p.Reinstall, legacy.Pause: new(bool)} {
		if text, set := raw[key]; set {
			if *into = text == "true"; !*into && text != "false" {
				refuse(key, `"true" or "false"`)
			}
		}
	}
	for _, key := range []string{legacy.MaxInFlight, legacy.MaxFailures} {
		if text, set := raw[key]; set && legacy.Count(text) == 0 {
			refuse(key, "a whole number greater than 0")
		}
	}
	if text, set := raw["node"]; set {
		if slices.Contains([]string{DrainNode, WaitNode, IgnoreNode}, text) {
			p.Node = text
		} else {
			refuse("node", "drain, wait or ignore")
		}
	}
	if len(wrong) == 0 {
		return p, Fault{}
	}
	slices.Sort(wrong)
	return p, Fault{InvalidParameters, strings.Join(wrong, "; ") + "; correct it"}
}

// ParametersOf returns the parameters of an operation, with the default for a wrong value.
func ParametersOf(op *v1alpha3.MachineOperation) Parameters {
	p, _ := ReadParameters(op.Spec.Parameters)
	return p
}

// UnknownParameterFault names the keys that a HostReplace does not read, and those that it does.
func UnknownParameterFault(raw map[string]string) Fault {
	known := []string{"controlPlane", "node", "nodeTimeout", "reinstall", "startTimeout"}
	var unknown []string
	for key := range raw {
		if !slices.Contains(known, key) && key != legacy.Pause && key != legacy.MaxInFlight && key != legacy.MaxFailures {
			unknown = append(unknown, fmt.Sprintf("%q", Excerpt(key)))
		}
	}
	if len(unknown) == 0 {
		return Fault{}
	}
	slices.Sort(unknown)
	return Faultf(InvalidParameters, "spec.parameters: unknown key %s; the known ones are %s; correct or remove it", Cut(strings.Join(unknown, ", "), 400), strings.Join(known, ", "))
}
