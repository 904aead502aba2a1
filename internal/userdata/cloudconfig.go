package userdata

import (
	"bytes"
	"fmt"
	"regexp"
	"sort"
	"strings"
	"unicode"

	"unbounded-cloud.io/hostformat/internal/resolve"
	"unbounded-cloud.io/hostformat/provider"
)

// AgentConfigPath is the path of the agent's installation config on a replaced host.
const AgentConfigPath = "/etc/hostformat/agent.json"

// header is the first line of a cloud-config. cloud-init ignores user data without it.
const header = "#cloud-config"

func hasHeader(text []byte) bool {
	line, _, _ := bytes.Cut(text, []byte("\n"))
	return string(bytes.TrimRightFunc(line, unicode.IsSpace)) == header
}

// check reports why cloud-init would not apply a text, or only a part of it. The host gets
// the text itself: Go and Python read values such as y, 0089 and 12e4 differently, so
// nothing may parse the text and write it again.
func (t *Template) check(text []byte) resolve.Fault {
	if len(text) > provider.MaxUserDataBytes {
		return resolve.Faultf(resolve.UserDataTooLarge, "the user data has %d bytes, and a host gets at most %d; shorten the template", len(text), provider.MaxUserDataBytes)
	}
	if !hasHeader(text) {
		return resolve.Faultf(resolve.InvalidUserData, "the user data is not a cloud-config: the first line must be %s", header)
	}
	if at := noValue.FindIndex(text); at != nil {
		return resolve.Faultf(resolve.InvalidUserData, "the user data contains %s (line %d after rendering): the Machine lacks a field, or it is null; add it, or read it in {{with}}", text[at[0]:at[1]], 1+bytes.Count(text[:at[0]], []byte("\n")))
	}
	m := t.read(string(text))
	if m == nil {
		return resolve.Fault{}
	}
	m = t.blameSpace(string(text), m)
	where := ""
	if m.line > 0 {
		where = fmt.Sprintf(" (line %d after rendering)", m.line)
	}
	return resolve.Faultf(resolve.InvalidUserData, "the user data is not a cloud-config%s: %s", where, m.rule)
}

// noValue matches what a template makes of a value that does not exist.
var noValue = regexp.MustCompile("<no value>|<nil>")

// mistake is why cloud-init would not apply a text. It contains no values.
type mistake struct {
	line int // 0 if it is not known
	rule string
}

func (t *Template) read(text string) *mistake {
	root, m := parseYAML(text)
	if m != nil {
		return m
	}
	return keyChecker{t.source, strings.Split(text, "\n")}.mapping(root, topKeys)
}

// oddSpace matches a character that looks like a space, or like nothing.
var oddSpace = regexp.MustCompile(`[\t\x{a0}\x{2000}-\x{200b}\x{202f}\x{3000}\x{feff}]`)

// blameSpace names the cause of a mistake if it is a character that people cannot see. Most of
// these characters are harmless, such as tabs in a script. The harmful one is the first that brings
// the mistake back when all later ones are replaced by spaces.
func (t *Template) blameSpace(text string, m *mistake) *mistake {
	odd := oddSpace.FindAllStringIndex(text, -1)
	keepUntil := func(end int) *mistake { return t.read(text[:end] + oddSpace.ReplaceAllString(text[end:], " ")) }
	without := keepUntil(0)
	first := sort.Search(len(odd), func(i int) bool {
		with := keepUntil(odd[i][1])
		return with != nil && (without == nil || *with != *without)
	})
	for i, at := range odd {
		before := text[:at[0]]
		line := 1 + strings.Count(before, "\n")
		name := spaceName(text[at[0]:at[1]])
		if i == first {
			return &mistake{line, "cloud-init does not take " + name + " for a space; type spaces instead, or put the value in quotes"}
		}
		// One space does not repair an indentation, so here the character is only a suspect.
		if first == len(odd) && m.rule == oneMapping && line >= m.line-1 && strings.HasSuffix(strings.TrimRight(before, " "), "\n") {
			return &mistake{m.line, fmt.Sprintf("line %d is indented with %s, and YAML needs spaces; %s", line, name, m.rule)}
		}
	}
	return m
}

func spaceName(space string) string {
	switch space {
	case "\t":
		return "a tab"
	case "\u00a0":
		return "a no-break space (U+00A0)"
	}
	return fmt.Sprintf("the invisible character %U", []rune(space)[0])
}

// agentConfig returns an item of write_files in flow style, which fits any indentation. The
// config has no ProvisioningFormat: only the author of a template can declare it.
func agentConfig(machine string) string {
	config := fmt.Sprintf(`{"MachineName": %q}`+"\n", machine)
	return fmt.Sprintf(`{path: %s, permissions: "0600", content: %q}`, AgentConfigPath, config)
}
