package userdata

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
)

func TestRedactor(t *testing.T) {
	r := &Redactor{}
	r.AddSecret(&corev1.Secret{Data: map[string][]byte{"token": []byte("abcdef.0123456789abcdef\n"), "pin": []byte(`p"w&d`), "empty": nil}})
	r.AddUserData([]byte("hostname: worker-1.example.com\nruncmd: [join --key=written-into-the-template]"), "worker-1.example.com")
	for text, want := range map[string]string{
		"['--token', 'abcdef.0123456789abcdef'] failed": "['--token', '[redacted]'] failed",
		"cut: abcdef.01234...":                          "cut: [redacted]...",
		"YWJjZGVmLjAxMjM0NTY3ODlhYmNkZWYK":              "[redacted]",
		`p"w&d, p\"w&d, p%22w%26d`:                      "[redacted], [redacted], [redacted]",
		"bad key 'written-into-the-template'":           "bad key '[redacted]'",
		"worker-1.example.com does not boot":            "worker-1.example.com does not boot",
		"":                                              "",
	} {
		require.Equal(t, want, r.Redact(text))
	}
	r.Incomplete = true
	require.NotContains(t, r.Redact("old-token"), "old-token")
}
