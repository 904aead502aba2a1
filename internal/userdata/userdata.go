// Package userdata renders what a replaced host boots with: a cloud-config, from a Go
// template that all hosts share. It is pure: Secrets are read by a function that it is
// given.
package userdata

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"fmt"
	"io"
	"regexp"
	"strings"
	"text/template"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"unbounded-cloud.io/hostformat/internal/resolve"
	"unbounded-cloud.io/hostformat/manifests/standalone"
)

// Default is the built-in template.
var Default = standalone.UserData

// Template renders the user data of hosts.
type Template struct {
	source string
	parsed *template.Template
}

// Host is the data of a template, for the host that it is rendered for.
type Host struct {
	// Machine is the Machine as it is stored, with all its fields.
	Machine map[string]any
	// Image and Format are the frozen pair that is installed.
	Image, Format string
	// Operation is the name of the MachineOperation.
	Operation string
}

// Node returns the name of the Machine's Node: that of its nodeRef, or its own.
func (h Host) Node() string {
	node, _, _ := unstructured.NestedString(h.Machine, "spec", "kubernetes", "nodeRef", "name")
	return cmp.Or(node, nameOf(h.Machine))
}

// Secrets are those that a template may use.
type Secrets struct {
	// Namespace is where they are. If empty, there are none.
	Namespace string
	// Read returns a Secret of this namespace, or nil if it does not exist.
	Read func(name string) (*corev1.Secret, error)
}

// Parse reads a template in UTF-8, or in UTF-16 with a byte order mark. The error says which line
// is wrong.
func Parse(text string) (*Template, error) {
	// cloud-init ignores user data that begins with a byte order mark.
	text, _, err := transform.String(unicode.BOMOverride(transform.Nop), text)
	if err != nil {
		return nil, fmt.Errorf("the user data template cannot be decoded: %w", err)
	}
	for i, line := range strings.Split(text, "\n") {
		if !utf8.ValidString(line) || strings.ContainsRune(line, 0) {
			return nil, fmt.Errorf("the user data template is not UTF-8 text in line %d; save it as UTF-8", i+1)
		}
	}
	parsed, err := template.New("user-data").Option("missingkey=error").Funcs(functions).Parse(text)
	if err != nil {
		return nil, fmt.Errorf("the user data template cannot be parsed: %w", err)
	}
	if !hasHeader([]byte(text)) {
		return nil, fmt.Errorf("the user data template is not a cloud-config: its first line must be %s, and end with LF or CRLF", header)
	}
	return &Template{text, parsed}, nil
}

// Render returns the user data of a host, a cloud-config that can contain values of Secrets.
// The fault says what is missing or wrong, without any such value: only an edit can help. An
// error is one of secrets.Read, and can pass by itself.
func (t *Template) Render(host Host, secrets Secrets) ([]byte, resolve.Fault, error) {
	machine := nameOf(host.Machine)
	reader := &secretReader{Secrets: secrets, machine: machine, placeholder: rand.Text(), harmless: map[string]bool{}}
	// A clone, since functions belong to a template, and hosts are rendered side by side.
	forHost, err := t.parsed.Clone()
	if err != nil {
		return nil, resolve.Fault{}, err
	}
	forHost.Funcs(template.FuncMap{
		"secret":      reader.value,
		"agentConfig": func() string { return agentConfig(machine) },
	})
	if err := forHost.Execute(io.Discard, host); err != nil {
		reader.harmless[err.Error()] = true
	}
	reader.placeholder = ""
	var text bytes.Buffer
	err = forHost.Execute(&text, host)
	if reader.err != nil {
		return nil, resolve.Fault{}, reader.err
	}
	missing := reader.missing
	if err != nil {
		message := err.Error()
		if !reader.harmless[message] {
			message = position.FindString(message) + " fails with the value of a Secret; if it is not UTF-8 text, use base64"
		}
		missing = append(missing, message)
	}
	if len(missing) > 0 {
		return nil, resolve.Faultf(resolve.InvalidUserData, "the user data cannot be rendered: %s", strings.Join(missing, "; ")), nil
	}
	if fault := t.check(text.Bytes()); fault.Found() {
		return nil, fault, nil
	}
	return text.Bytes(), resolve.Fault{}, nil
}

// position matches the beginning of an error of a template, which quotes only the template.
var position = regexp.MustCompile(`(?s)^template: .*? at <.*?>`)

func nameOf(machine map[string]any) string {
	metadata, _ := machine["metadata"].(map[string]any)
	name, _ := metadata["name"].(string)
	return name
}
