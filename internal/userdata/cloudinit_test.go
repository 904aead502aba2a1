package userdata

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"unbounded-cloud.io/hostformat/internal/resolve"
)

// python returns the Python that runs cloud-init.
func python(t *testing.T) string {
	t.Helper()
	program, err := exec.LookPath("cloud-init")
	if err != nil {
		t.Skip("cloud-init is not installed")
	}
	text, err := os.ReadFile(program)
	require.NoError(t, err)
	line, _, _ := strings.Cut(string(text), "\n")
	return strings.Fields(strings.TrimPrefix(line, "#!"))[0]
}

// verdict is what cloud-init makes of a cloud-config.
type verdict struct {
	// Error says why it cannot load the text, or turn commands into a script, or write a file.
	Error string
	// Valid reports that the text fits the schema, and has only keys that the schema knows.
	Valid bool
	// Text is the value of hostname, if it is a string.
	Text *string
}

// ask calls a function of testdata/cloud_init.py.
func ask(t *testing.T, function string, argument, result any) {
	t.Helper()
	input, err := json.Marshal(argument)
	require.NoError(t, err)
	cmd := exec.CommandContext(t.Context(), python(t), "testdata/cloud_init.py", function)
	cmd.Stdin, cmd.Stderr = bytes.NewReader(input), os.Stderr
	out, err := cmd.Output()
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(out, result))
}

func load(t *testing.T, texts []string) (results []verdict) {
	t.Helper()
	ask(t, "judge", texts, &results)
	require.Len(t, results, len(texts))
	return results
}

// compare requires that what cloud-init fails on is refused, and what its schema allows is
// accepted. Between the two are texts that work although the schema does not allow them.
func compare(t *testing.T, texts []string) []verdict {
	t.Helper()
	verdicts := load(t, texts)
	for i, v := range verdicts {
		if message := refusal(t, texts[i]); v.Error != "" && message == "" {
			t.Errorf("%+q is accepted, and cloud-init fails: %s", texts[i], v.Error)
		} else if v.Valid && message != "" {
			t.Errorf("%+q is valid, and refused: %s", texts[i], message)
		}
	}
	return verdicts
}

// One slip of the finger, at each position of valid texts.
func TestSlips(t *testing.T) {
	t.Parallel()
	var texts []string
	for _, valid := range []string{
		"hostname: a b # c\n\nfqdn: \"d\n  e'/\"\n",
		"runcmd:\n  - a 'b c'\n  - [d, \"e\"]\n",
		"bootcmd:\n- |\n  a\n\n  b\n# c\n- >-\n  d\n",
		"write_files:\n- {path: 'a'}\n- path: b\n  content: c\n",
		"---\nfqdn: &a !!str b\nhostname: *a\n...\n",
	} {
		for i := range len(valid) {
			for _, slip := range []string{"", "\t", "\u00a0", " ", "\n", ":", ": ", "- ", "#", "?", ",", "\\", "'", "\"", "!", "&a ", "[", "%"} {
				texts = append(texts, valid[:i]+slip+valid[i:], valid[:i]+slip+valid[i+1:])
			}
		}
	}
	slices.Sort(texts)
	compare(t, slices.Compact(texts))
}

// Each key of the schema is known, with each type that the schema allows.
func TestSchema(t *testing.T) {
	t.Parallel()
	var keys, texts []string
	ask(t, "keys", nil, &keys)
	require.Contains(t, keys, "runcmd")
	for _, value := range []string{"a", "1", "true", "[a]", "[[a]]", "{}", "[{a: b}]"} {
		for _, key := range keys {
			texts = append(texts, key+": "+value)
		}
	}
	compare(t, texts)
}

// scalars returns texts that YAML libraries take for numbers, dates, booleans or something
// else, and random ones that look like them.
func scalars() (texts []string) {
	texts = []string{"y", "n", "no", "On", "~", "null", "=", "<<", "08", "0089", "12e4", "1e3", "1_000", "18446744073709551616", "12:30:45", "0x_", "-0b__", "0b1", ".inf",
		"2026-12-17", "2026-99-99", "2026-2-30", "2026-2-28 1:00:00.5 +1:00", "2026-2-30 1:00:00", "2026-02-28T24:00:00Z", "2026-99-99-a"}
	random := rand.New(rand.NewPCG(1, 2))
	for len(texts) < 2000 {
		const letters = "0123456789eExXoObB_.:+-=<~nyYaTZ"
		text := make([]byte, 1+random.IntN(10))
		for i := range text {
			text[i] = letters[random.IntN(len(letters))]
		}
		texts = append(texts, string(text))
	}
	return texts
}

// cloud-init reads each value as the author has written it, and each value of a Machine as
// the text that it is.
func TestScalars(t *testing.T) {
	t.Parallel()
	var plain, quoted []string
	texts := scalars()
	for _, text := range texts {
		plain = append(plain, "hostname: "+text)
		host := Host{Machine: map[string]any{"text": text}}
		quoted = append(quoted, render(t, "hostname: {{quote .Machine.text}}", host), render(t, "hostname: {{toYAML .Machine.text}}", host))
	}
	for i, result := range compare(t, plain) {
		require.Equal(t, result.Text != nil, refusal(t, plain[i]) == "", plain[i])
	}
	for i, result := range load(t, quoted) {
		require.Empty(t, result.Error, quoted[i])
		require.Equal(t, &texts[i/2], result.Text, quoted[i])
	}
}

// The function quote works for every character.
func TestQuote(t *testing.T) {
	const text = "a\x00\a\t\n\r\x1b\"'\\\x7f\u0085\u00a0\u200b\u2028\ufeff\ufffe\U0001F600: #"
	results := load(t, []string{render(t, "hostname: {{quote .Machine.text}}", Host{Machine: map[string]any{"text": text}})})
	require.Equal(t, text, *results[0].Text)
}

// cloud-init accepts the built-in template and the one of the page, and takes every name of
// a Machine for text.
func TestTemplates(t *testing.T) {
	require.False(t, load(t, []string{"hostname: 1207"})[0].Valid, "the schema has no opinion")

	page, err := os.ReadFile("../../docs/user-data.md")
	require.NoError(t, err)
	_, documented, found := strings.Cut(string(page), "```yaml\n")
	require.True(t, found)
	documented, _, _ = strings.Cut(documented, "```")
	for name, template := range map[string]string{"worker-1": Default, "1207": documented, "000123": documented, "1e3": documented, "no": documented} {
		t.Run(name, func(t *testing.T) {
			parsed, err := Parse(template)
			require.NoError(t, err)
			host := Host{Machine: map[string]any{"metadata": map[string]any{"name": name}}}
			rendered, fault, err := parsed.Render(host, Secrets{Namespace: "user-data", Read: func(string) (*corev1.Secret, error) {
				return &corev1.Secret{
					ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{SecretLabel: name}},
					Data:       map[string][]byte{"token": []byte("0123.456"), "kubeconfig": []byte("apiVersion: v1\n")},
				}, nil
			}})
			require.NoError(t, err)
			require.Equal(t, resolve.Fault{}, fault)
			read := load(t, []string{string(rendered)})[0]
			require.True(t, read.Valid, read.Error)
			if template == documented {
				require.Equal(t, &name, read.Text)
			}
		})
	}
}
