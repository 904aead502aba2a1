package userdata

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// refusal returns why the user data of a template is refused, or "".
func refusal(t *testing.T, text string) string {
	t.Helper()
	_, fault, err := parse(t, text).Render(worker, secrets())
	require.NoError(t, err)
	return fault.Message
}

func TestMistakes(t *testing.T) {
	const script = "runcmd:\n- |\n  a\n  \tb\n"
	mistakes := map[string]string{
		"hostname:\ta":   "line 2 .* a tab",
		"hostname: a\t":  "line 2 .* a tab",
		"runcmd:\n\t- a": "line 3 .* a tab",
		"write_files:\n  - path: a\n\tcontent: b":             "line 4 .* a tab",
		"write_files:\n\t- path: a\n    content: b":           "line 3 .* a tab",
		"write_files:\n  - path: a\n  \tcontent: b":           "line 4 .* a tab",
		script + "- a\tb\n- 'c\td'":                           "line 6 .* a tab",
		script + "hostname: 7":                                "line 6 .* hostname must be text",
		"hostname:\u00a0a":                                    "line 2 .* a no-break space",
		"runcmd:\n\u00a0\u00a0- a":                            "line 3 .* a no-break space",
		"runcmd:\n  -\u00a0a":                                 "line 3 .* a no-break space",
		"host\u200bname: a":                                   "line 2 .* U.200B",
		"runcmd:\n- a\n- echo \"state: x\"":                   "line 4 .* an item of runcmd must be text or a list",
		"bootcmd: [yes]":                                      "an item of bootcmd",
		"a: &a {b: c}\nruncmd: [*a]":                          "an item of runcmd",
		"<<: {runcmd: [7]}":                                   "an item of runcmd",
		"runcmd: [[chmod, 0600, a]]":                          "an argument in runcmd",
		"runcmd: [[echo, a: b]]":                              "an argument in runcmd",
		"runcmd: kubeadm join":                                "runcmd must be a list",
		"run_cmd: &a [a]":                                     `ignores the key "run_cmd"; write runcmd`,
		"write_file: []":                                      `ignores the key "write_file"; write write_files`,
		"commands: [a]":                                       `ignores the key "commands"; correct`,
		"write_files: {path: a}":                              "write_files must be a list",
		"write_files: [{content: a}]":                         "must be a mapping with a path",
		"write_files: [{path: a, contents: b}]":               "write content",
		"write_files: [{path: a, content: {b: c}}]":           "content must be text",
		"write_files: [{path: a, permissions: 644}]":          "permissions must be an octal number",
		"write_files: [{path: a, encoding: base46}]":          "encoding must be b64",
		"write_files: [{path: a, encoding: b64, content: b}]": "content must be Base64",
		"package_update: ture":                                "package_update must be true or false",
		"hostname: &a b\nfqdn: &a c":                          "line 3 .* an anchor",
	}
	for text, says := range mistakes {
		assert.Regexp(t, says, refusal(t, text), "%+q", text)
	}
	compare(t, slices.Collect(maps.Keys(mistakes)))
}

// These work, although the schema of cloud-init does not allow all of them.
func TestNoMistakes(t *testing.T) {
	texts := []string{
		"runcmd:\nwrite_files: []",
		"runcmd: [[sleep, 5], [sleep, 0.5], null, \"a\tb\"] #\tc",
		"write_files: [{path: a, permissions: 0644, append: 'true', content: !!binary YQ==}]",
		"private: &private {permissions: '0600', content: 7}\nwrite_files: [{<<: [*private], path: a, content: b}]",
		"rack: # hostformat: unchecked\n  number: 7",
	}
	for _, text := range texts {
		assert.Equal(t, text, render(t, text, worker))
	}
	compare(t, texts)
}
