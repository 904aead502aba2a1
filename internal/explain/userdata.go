package explain

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"unbounded-cloud.io/hostformat/internal/userdata"
)

// UserData is what a template of user data needs for a Machine.
type UserData struct {
	Bytes     int      `json:"bytes"`               // 0 if it cannot be rendered
	Fields    []string `json:"fields"`              // of the Machine
	Absent    []string `json:"absent,omitempty"`    // those of them that the Machine lacks
	Secrets   []string `json:"secrets"`             // names and keys, never values
	Unchecked string   `json:"unchecked,omitempty"` // why the Secrets were not read
}

func (u *UserData) String() string {
	text := fmt.Sprintf("%d bytes of user data", u.Bytes)
	if needs := slices.Concat(u.Fields, u.Secrets); len(needs) > 0 {
		text += ", which reads " + strings.Join(needs, ", ")
	}
	if u.Unchecked != "" {
		text += "; not checked: " + u.Unchecked
	}
	return text
}

// AddUserData renders a template with the Secrets of a namespace. If the reader is nil or cannot read
// them, it uses placeholders.
func (m *Machine) AddUserData(ctx context.Context, template *userdata.Template, c client.Reader, namespace string) error {
	host := userdata.Host{Machine: m.object.Object, Image: m.Image, Format: string(m.Format), Operation: "explain"}
	fields, keys, err := template.Needs(host)
	if err != nil {
		return err
	}
	u := &UserData{Fields: append([]string{}, fields...), Secrets: []string{}}
	for _, field := range fields {
		if _, found, _ := unstructured.NestedFieldNoCopy(host.Machine, strings.Split(field, ".")...); !found {
			u.Absent = append(u.Absent, field)
		}
	}
	placeholder := &corev1.Secret{Data: map[string][]byte{}}
	placeholder.Labels = map[string]string{userdata.SecretLabel: userdata.SharedSecret}
	for name := range keys {
		for _, key := range keys[name] {
			u.Secrets, placeholder.Data[key] = append(u.Secrets, fmt.Sprintf("Secret %q, key %q", name, key)), []byte("placeholder")
		}
	}
	slices.Sort(u.Secrets)
	secrets := userdata.Secrets{Namespace: namespace, Read: func(name string) (*corev1.Secret, error) {
		if c == nil {
			return nil, errors.New("there is no cluster")
		}
		secret := &corev1.Secret{}
		if err := c.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, secret); err != nil {
			return nil, client.IgnoreNotFound(err)
		}
		return secret, nil
	}}
	text, fault, err := template.Render(host, secrets)
	if err != nil {
		u.Unchecked, secrets.Read = err.Error(), func(string) (*corev1.Secret, error) { return placeholder, nil }
		text, fault, err = template.Render(host, secrets)
	}
	u.Bytes, m.UserData = len(text), u
	m.refuse(fault)
	return err
}
