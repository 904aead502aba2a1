package userdata

import (
	"encoding/base64"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"unbounded-cloud.io/hostformat/internal/resolve"
)

var worker = Host{
	Machine: map[string]any{
		"metadata": map[string]any{"name": "worker-1", "labels": map[string]any{"rack": "7"}},
		"spec":     map[string]any{"kubernetes": map[string]any{"version": "v1.37.2", "taints": []any{"gpu"}}},
	},
	Image: "img-a", Format: "CloudInit", Operation: "swap-1",
}

// token is planted in Secrets: no message may contain it, or a part of it.
const token = "f00dfeed"

func secrets() Secrets {
	named := func(name, owner string, data map[string]string) *corev1.Secret {
		secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: name}, Data: map[string][]byte{}}
		if owner != "" {
			secret.Labels = map[string]string{SecretLabel: owner}
		}
		for key, value := range data {
			secret.Data[key] = []byte(value)
		}
		return secret
	}
	all := map[string]*corev1.Secret{
		"join-worker-1": named("join-worker-1", "worker-1", map[string]string{"token": token}),
		"join-worker-2": named("join-worker-2", "worker-2", map[string]string{"token": token}),
		"registry":      named("registry", SharedSecret, map[string]string{"password": token, "binary": token + "\xff", "large": strings.Repeat(token, 3000)}),
		"unlabelled":    named("unlabelled", "", map[string]string{"token": token}),
		"yaml": named("yaml", SharedSecret, map[string]string{
			"colon": token + ": a: b", "alias": "*" + token, "tag": "!" + token, "key": "runcmd: x\n" + token + ": 1\n" + token + ": 2", "quote": `"` + token, "line": "*line 77: " + token,
		}),
	}
	return Secrets{Namespace: "user-data", Read: func(name string) (*corev1.Secret, error) {
		if strings.HasPrefix(name, "broken") || strings.Contains(name, token) {
			return nil, errors.New("cannot get " + name)
		}
		return all[name], nil
	}}
}

// parse parses a template whose first line is that of a cloud-config.
func parse(t *testing.T, text string) *Template {
	t.Helper()
	parsed, err := Parse(header + "\n" + text)
	require.NoError(t, err)
	return parsed
}

// render renders such a template, and returns the text without the first line.
func render(t *testing.T, text string, host Host) string {
	t.Helper()
	rendered, fault, err := parse(t, text).Render(host, secrets())
	require.NoError(t, err)
	require.Equal(t, resolve.Fault{}, fault)
	rest, found := strings.CutPrefix(string(rendered), header+"\n")
	require.True(t, found)
	return rest
}

func TestRender(t *testing.T) {
	for name, test := range map[string]struct{ text, want string }{
		"fields":         {`hostname: {{.Machine.metadata.name}}-{{.Machine.metadata.labels.rack}}`, `hostname: worker-1-7`},
		"the Node":       {`hostname: {{.Node}}`, `hostname: worker-1`},
		"nothing":        {"", ""},
		"merged keys":    {"a: &a {x: 1, y: 2}\napt: {<<: *a, x: 2}", "a: &a {x: 1, y: 2}\napt: {<<: *a, x: 2}"},
		"the pair":       {`user: {{.Image}} {{.Format}} {{.Operation}}`, `user: img-a CloudInit swap-1`},
		"secret":         {`user: {{secret "join-worker-1" "token"}}`, `user: ` + token},
		"built name":     {`user: {{secret (print "join-" .Machine.metadata.name) "token"}}`, `user: ` + token},
		"shared secret":  {`user: {{secret "registry" "password" | base64}}`, `user: ZjAwZGZlZWQ=`},
		"binary secret":  {`user: {{secret "registry" "binary" | base64}}`, `user: ZjAwZGZlZWT/`},
		"quote":          {`user: {{secret "yaml" "colon" | quote}}`, `user: "` + token + `: a: b"`},
		"quote a line":   {`user: {{secret "yaml" "key" | quote}}`, `user: "runcmd: x\n` + token + `: 1\n` + token + `: 2"`},
		"quote a number": {`user: {{quote 7}}`, `user: "7"`},
		"indent":         {"user: |\n{{secret \"yaml\" \"key\" | indent 2}}", "user: |\n  runcmd: x\n  " + token + ": 1\n  " + token + ": 2"},
		"toYAML":         {"user: {{toYAML .Machine.spec.kubernetes}}", `user: {"taints":["gpu"],"version":"v1.37.2"}`},
		"optional field": {`user: {{with index .Machine.metadata.labels "zone"}}{{.}}{{else}}none{{end}}`, `user: none`},
		"agentConfig":    {"write_files:\n    - {{agentConfig}}", "write_files:\n    - " + `{path: /etc/hostformat/agent.json, permissions: "0600", content: "{\"MachineName\": \"worker-1\"}\n"}`},
	} {
		t.Run(name, func(t *testing.T) {
			require.Equal(t, test.want, render(t, test.text, worker))
		})
	}
}

// Each fault says what is missing or wrong, and none shows a value of a Secret.
func TestFaults(t *testing.T) {
	const notCloudConfig = "the user data is not a cloud-config"
	for name, test := range map[string]struct {
		text   string
		reason resolve.Reason
		words  []string
	}{
		"no such field":    {`x: {{.Machine.spec.rack}}`, resolve.InvalidUserData, []string{"user-data:2:13", ".Machine.spec.rack", `no entry for key "rack"`}},
		"no such variable": {`x: {{.Host}}`, resolve.InvalidUserData, []string{"can't evaluate field Host"}},
		"no such Secret":   {`x: {{secret "join-worker-7" "token"}}`, resolve.InvalidUserData, []string{`Secret "join-worker-7", key "token": the Secret does not exist in namespace user-data`}},
		"impossible name":  {`x: {{secret "broken/" "token"}}`, resolve.InvalidUserData, []string{`Secret "broken/", key "token": the Secret does not exist`}},
		"no such key":      {`x: {{secret "registry" "user"}}`, resolve.InvalidUserData, []string{`Secret "registry", key "user": the Secret has no such key`}},
		"no label":         {`x: {{secret "unlabelled" "token"}}`, resolve.InvalidUserData, []string{"lacks the label " + SecretLabel, `set it to worker-1, or to "shared"`}},
		"another Machine":  {`x: {{secret "join-worker-2" "token"}}`, resolve.InvalidUserData, []string{`the Secret is for Machine "worker-2"`}},
		"all at once": {`x: {{secret "a" "k"}}{{secret "b" "k"}}{{.Machine.spec.rack}}`, resolve.InvalidUserData,
			[]string{`Secret "a"`, `Secret "b"`, ".Machine.spec.rack"}},
		"name from a Secret": {`x: {{secret (secret "join-worker-1" "token") "token"}}`, "", []string{"cannot read Secret (not shown, since it can contain the value of a Secret)"}},
		"colon":              {"\nx: {{secret \"yaml\" \"colon\"}}", resolve.InvalidUserData, []string{notCloudConfig + " (line 3 after rendering)", "function quote"}},
		"alias":              {`x: {{secret "yaml" "alias"}}`, resolve.InvalidUserData, []string{notCloudConfig}},
		"tag":                {`x: {{secret "yaml" "tag"}}`, resolve.InvalidUserData, []string{notCloudConfig + " (line 2 after rendering)"}},
		"alias like a line":  {`x: {{secret "yaml" "line"}}`, resolve.InvalidUserData, []string{notCloudConfig}},
		"duplicate key":      {`{{secret "yaml" "key"}}`, resolve.InvalidUserData, []string{notCloudConfig + " (line 4 after rendering)", "without duplicate keys"}},
		"unknown key":        {`{{secret "registry" "password"}}: x`, resolve.InvalidUserData, []string{"cloud-init ignores the key in this line"}},
		"open quote":         {`x: {{secret "yaml" "quote"}}`, resolve.InvalidUserData, []string{notCloudConfig}},
		"not a mapping":      {`{{secret "registry" "password"}}`, resolve.InvalidUserData, []string{notCloudConfig}},
		"first line":         {`{{- secret "registry" "password"}}: x`, resolve.InvalidUserData, []string{notCloudConfig, "the first line must be #cloud-config"}},
		"too long":           {`x: {{secret "registry" "large"}}`, resolve.UserDataTooLarge, []string{"a host gets at most 16384"}},
		"quote of binary":    {`x: {{secret "registry" "binary" | quote}}`, resolve.InvalidUserData, []string{"not UTF-8 text, use base64"}},
		"quote of nothing":   {`x: {{index .Machine.metadata.labels "zone" | quote}}`, resolve.InvalidUserData, []string{"error calling quote: there is no value"}},
		"wrong type":         {`x: {{index (secret "registry" "password") "a"}}`, resolve.InvalidUserData, []string{"user-data:2:5", "at <index"}},
		"range":              {`x: {{range $i, $c := secret "registry" "password" | base64}}{{end}}`, resolve.InvalidUserData, []string{"user-data:2:", "the value of a Secret"}},
		"range of a field":   {`{{$_ := secret "registry" "password"}}{{range .Machine.metadata.name}}{{end}}`, resolve.InvalidUserData, []string{"range can't iterate over worker-1"}},
		"derived name":       {`x: {{secret (secret "registry" "password" | base64) "x"}}`, resolve.InvalidUserData, []string{"Secret (not shown", `key "x": the Secret does not exist`}},
		"derived key":        {`x: {{secret "registry" "password" | printf "%q" | secret "registry"}}`, resolve.InvalidUserData, []string{`Secret "registry", key (not shown`}},
		"length":             {`x: {{slice "abc" (len (secret "registry" "password"))}}`, resolve.InvalidUserData, []string{"the value of a Secret"}},
		"null":               {"y: 1\nx: a {{index .Machine.metadata.labels \"zone\"}}", resolve.InvalidUserData, []string{"<no value> (line 3 after rendering)"}},
		"null in a text":     {`x: {{print "rack-" (index .Machine.metadata.labels "zone") | quote}}`, resolve.InvalidUserData, []string{"<nil> (line 2 after rendering)"}},
		"two documents":      {"x: 1\n---\ny: 1", resolve.InvalidUserData, []string{notCloudConfig, "one YAML mapping"}},
	} {
		t.Run(name, func(t *testing.T) {
			rendered, fault, err := parse(t, test.text).Render(worker, secrets())
			require.Equal(t, test.reason, fault.Reason)
			message := fault.Message
			if test.reason == "" {
				message = err.Error()
			}
			for _, words := range test.words {
				require.Contains(t, message, words)
			}
			require.Nil(t, rendered)
			for _, planted := range []string{token, base64.StdEncoding.EncodeToString([]byte(token)), "out of range: 8"} {
				require.NotContains(t, message, planted)
			}
		})
	}
}

// Each message that the page explains is one that a template can cause.
func TestMessagesAreDocumented(t *testing.T) {
	page, err := os.ReadFile("../../docs/user-data.md")
	require.NoError(t, err)
	_, table, found := strings.Cut(string(page), "| message | what to do |\n| --- | --- |\n")
	require.True(t, found)
	table, _, _ = strings.Cut(table, "\n\n")
	for row := range strings.SplitSeq(strings.TrimSpace(table), "\n") {
		message := strings.Split(row, "`")[1]
		caused := false
		for _, text := range []string{
			`{{.Machine.spec.rack}}`, `x: {{secret "a" "k"}}`, `x: {{secret "registry" "k"}}`, `x: {{secret "unlabelled" "k"}}`, `x: {{secret "join-worker-2" "k"}}`,
			`x: {{secret "yaml" "colon"}}`, `x: {{index .Machine.metadata.labels "zone"}}`,
		} {
			for _, from := range []Secrets{secrets(), {}} {
				_, fault, err := parse(t, text).Render(worker, from)
				require.NoError(t, err)
				caused = caused || strings.Contains(fault.Message, message)
			}
		}
		require.True(t, caused, message)
	}
}

func TestParse(t *testing.T) {
	for text, words := range map[string]string{
		header + "\nx: {{.Machine":          "user-data:2: unclosed action",
		header + "\n" + `x: {{env "HOME"}}`: `function "env" not defined`,
		header + "\n# caf\xe9":              "not UTF-8 text in line 2",
		"#\x00c\x00":                        "not UTF-8 text in line 1",
		"hostname: x":                       "its first line must be #cloud-config",
		"\n" + header:                       "its first line must be #cloud-config",
		header + "-archive\n- x":            "its first line must be #cloud-config",
	} {
		_, err := Parse(text)
		require.ErrorContains(t, err, words)
	}
	_, err := Parse(header + " \r\nhostname: x\r\n")
	require.NoError(t, err)
}

// The built-in template installs the config of the agent.
func TestDefault(t *testing.T) {
	parsed, err := Parse(Default)
	require.NoError(t, err)
	rendered, fault, err := parsed.Render(worker, Secrets{})
	require.NoError(t, err)
	require.Equal(t, resolve.Fault{}, fault)
	var content struct {
		Files []struct{ Path, Content string } `json:"write_files"`
	}
	require.NoError(t, yaml.Unmarshal(rendered, &content))
	require.Len(t, content.Files, 1)
	require.Equal(t, AgentConfigPath, content.Files[0].Path)
	require.JSONEq(t, `{"MachineName":"worker-1"}`, content.Files[0].Content)
}

func TestNode(t *testing.T) {
	var host Host
	require.NoError(t, yaml.Unmarshal([]byte("{metadata: {name: a}, spec: {kubernetes: {nodeRef: {name: b}}}}"), &host.Machine))
	require.Equal(t, "hostname: b", render(t, "hostname: {{.Node}}", host))
}

// A host gets UTF-8 without a byte order mark, however the template was saved.
func TestEncodings(t *testing.T) {
	const text = header + "\r\nfinal_message: caf\u00e9 \U0001F600\r\n"
	for _, saved := range []encoding.Encoding{unicode.UTF8BOM, unicode.UTF16(unicode.LittleEndian, unicode.UseBOM), unicode.UTF16(unicode.BigEndian, unicode.UseBOM)} {
		file, err := saved.NewEncoder().String(text)
		require.NoError(t, err)
		parsed, err := Parse(file)
		require.NoError(t, err, saved)
		rendered, fault, err := parsed.Render(worker, Secrets{})
		require.NoError(t, err)
		require.Equal(t, text, string(rendered), fault)
	}
}
