package plugin

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/cli-runtime/pkg/genericiooptions"
)

// run executes a command line without a cluster.
func run(t *testing.T, stdin string, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	streams, in, out, errs := genericiooptions.NewTestIOStreams()
	in.WriteString(stdin)
	code = Run(t.Context(), append(args, "--kubeconfig=missing"), streams)
	return out.String(), errs.String(), code
}

func TestAllSelectorsApply(t *testing.T) {
	for want, values := range map[string]selector{
		"rack=7,role=db":         {"rack=7", "role=db"},
		"rack=7":                 {"rack=7", "rack==7"},
		"rack=7,role notin (db)": {"rack=7", "role!=db"},
		"rack in (7,8),!spare":   {"rack in (7,8)", "!spare"},
	} {
		got, err := values.forOperation()
		require.NoError(t, err)
		require.Equal(t, want, metav1.FormatLabelSelector(got))
	}
}

// No part of a command line is dropped.
func TestAmbiguousCommandLines(t *testing.T) {
	for line, says := range map[string]string{
		"replace -l rack=7 -l rack=8":                          "use -l 'rack in (7,8)'",
		"replace -l rack=7,rack=8":                             "use -l 'rack in (7,8)'",
		"replace --selector= -l role=db":                       "-l: may not be empty",
		"replace -l rack>7":                                    "the operator must be",
		"replace a b -l rack=7":                                "name a Machine, or select",
		"replace -l a --max-concurrent=1 --max-concurrent=9":   `already set to "1"`,
		"replace -l a --max-failures=1 --max-failures=9":       `already set to "1"`,
		"replace -l a --on-failure=Stop --on-failure=Continue": `already set to "Stop"`,
		"replace a --dry-run --dry-run=false":                  "already set",
		"replace a --dry-run=":                                 "must be server, client or none",
		"replace a b":                                          "kubectl label mach a b",
	} {
		_, stderr, code := run(t, "", strings.Fields(line)...)
		require.Equal(t, 2, code, line)
		require.Contains(t, stderr, says, line)
	}
}
