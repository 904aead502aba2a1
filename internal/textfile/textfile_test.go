package textfile

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"
	"sigs.k8s.io/yaml"
)

func TestEncodings(t *testing.T) {
	little, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String("a: ä\r\n")
	require.NoError(t, err)
	for _, saved := range []string{"a: ä\n", "\ufeffa: ä\r\n", "a: ä\r", little} {
		text, err := Read(strings.NewReader(saved), 1)
		require.NoError(t, err)
		require.Equal(t, "a: ä\n", string(text))
	}
}

func TestReadStopsAtTheLimit(t *testing.T) {
	_, err := Read(bytes.NewReader(make([]byte, 1<<20)), 1)
	require.NoError(t, err)
	large := bytes.NewReader(make([]byte, 2<<20))
	_, err = Read(large, 1)
	require.EqualError(t, err, "it is larger than 1 MiB")
	require.NotZero(t, large.Len())
}

func TestParseNamesTheCause(t *testing.T) {
	for text, says := range map[string]string{
		"a: 1\nb:\u00a0secret\nc: 2":            "line 2 has a no-break space",
		"a:\n\u00a0\u00a0b: secret":             "line 2 has a no-break space",
		"{\"a\": 1,\n\u00a0\"b\": \"secret\"}":  "line 2 has a no-break space",
		"a:\n  b: 1\n\tc: secret":               "line 3 has a tab",
		"{\n// secret\n\"a\": \"https://x\"\n}": "line 2 has a comment",
		"{/* secret */ \"a\": 1}":               "line 1 has a comment",
		"{“a”: “secret”}":                       "line 1 has typographic quotes",
		"a\x00:\x00 \x001\x00":                  "save the file as UTF-8",
		"# an\u00a0innocent\tone\na: [secret":   "line 2: did not find expected",
		"```yaml\na: secret\n```":               "line 1 has a Markdown fence",
		"a: *secret":                            "neither YAML nor JSON",
		"a: {{ secret }}":                       "neither YAML nor JSON",
	} {
		_, err := Parse([]byte(text), yaml.YAMLToJSON)
		require.ErrorContains(t, err, says, "%q", text)
		require.NotContains(t, err.Error(), "secret")
	}
	content, err := Parse([]byte("{\n\t\"//\": \"a\u00a0b // c\"\n}"), yaml.YAMLToJSON)
	require.NoError(t, err)
	require.Equal(t, map[string]any{"//": "a\u00a0b // c"}, content)
}
