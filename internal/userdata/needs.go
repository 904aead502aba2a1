package userdata

import (
	"io"
	"regexp"
	"slices"
	"text/template"
)

var machineField = regexp.MustCompile(`\.Machine\.([\w.]+)`)

// Needs returns the paths of the fields of a Machine that the template names, and the keys that it
// reads for a host, by the name of their Secret. It reads no Secret, so the result can be shown.
func (t *Template) Needs(host Host) (fields []string, keys map[string][]string, err error) {
	for _, match := range machineField.FindAllStringSubmatch(t.parsed.Root.String(), -1) {
		fields = append(fields, match[1])
	}
	slices.Sort(fields)
	trial, err := t.parsed.Clone()
	if err != nil {
		return nil, nil, err
	}
	keys = map[string][]string{}
	_ = trial.Funcs(template.FuncMap{ // Render reports what is wrong
		"agentConfig": func() string { return "" },
		"secret": func(name, key string) string {
			if !slices.Contains(keys[name], key) {
				keys[name] = append(keys[name], key)
			}
			return "placeholder"
		},
	}).Execute(io.Discard, host)
	return slices.Compact(fields), keys, nil
}
