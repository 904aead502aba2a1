// Command release writes the Helm chart into a new folder. Its templates are made from manifests, so
// that these exist only once. build.sh runs it.
package main

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// conditions are those for which the chart installs a folder or a file of manifests. The
// condition of a file replaces that of its folder.
var conditions = map[string]string{
	"agent":            ".Values.agents.enabled",
	"agent/nodes.yaml": "and .Values.agents.enabled .Values.agents.nodes",
	"agent/pods.yaml":  "and .Values.agents.enabled .Values.agents.pods",
	"base":             "",
	"cert-manager":     "not .Values.webhook.ca",
	"crds/roles.yaml":  ".Values.crds.install",
	"metal3":           `and .Values.controller.enabled (has "Metal3" .Values.controller.providers)`,
	"monitoring":       ".Values.monitoring.enabled",
	"simulated":        `and .Values.controller.enabled (has "Simulated" .Values.controller.providers)`,
	"standalone":       ".Values.controller.enabled",
}

// edit puts values into a manifest, wherever it contains the text old.
type edit struct{ old, new string }

// keep is for objects that stay if the chart is uninstalled.
var keep = edit{"\nmetadata:\n", "\nmetadata:\n  annotations: {helm.sh/resource-policy: keep}\n"}

// pod is for both Deployments.
var pod = []edit{
	{"      nodeSelector: {kubernetes.io/os: linux}\n", `      {{- range $field, $value := pick .Values "affinity" "imagePullSecrets" "nodeSelector" "tolerations" }}
      {{- with $value }}
      {{ $field }}: {{ toJson . }}
      {{- end }}
      {{- end }}
`},
	{"image: hostformat:latest\n", "image: {{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}\n"},
	{"imagePullPolicy: IfNotPresent\n", "imagePullPolicy: {{ .Values.image.pullPolicy }}\n"},
}

var edits = map[string][]edit{
	"agent/policy.yaml": {
		{"validationActions: [Audit, Warn]\n", `validationActions: [{{ join ", " .Values.agents.validationActions }}]` + "\n"},
	},
	"base/deployment.yaml": slices.Concat(pod, []edit{
		{"  replicas: 2\n", "  replicas: {{ .Values.webhook.replicas }}\n"},
		{"{maxUnavailable: 0, maxSurge: 1}\n", "{{ if .Values.webhook.hostNetwork }}{maxUnavailable: 1, maxSurge: 0}{{ else }}{maxUnavailable: 0, maxSurge: 1}{{ end }}\n"},
		{"      serviceAccountName: hostformat-webhook\n", `      serviceAccountName: hostformat-webhook
      {{- if .Values.webhook.hostNetwork }}
      hostNetwork: true
      {{- end }}
`},
		{"          args: [--cert-dir=/etc/hostformat/tls]\n", `          args:
            - --cert-dir=/etc/hostformat/tls
            {{- if ne .Values.webhook.enforcement "deny" }}
            - --enforcement={{ .Values.webhook.enforcement }}
            {{- end }}
            {{- if .Values.requireFormat }}
            - --require-format
            {{- end }}
            {{- range .Values.webhook.args }}
            - {{ quote . }}
            {{- end }}
`},
	}),
	"base/webhook.yaml": {
		{"  name: hostformat\nwebhooks:\n", `  name: hostformat
  {{- if not .Values.webhook.ca }}
  annotations: {cert-manager.io/inject-ca-from: {{ .Release.Namespace }}/hostformat-webhook}
  {{- end }}
webhooks:
`},
		{"    clientConfig:\n", `    clientConfig:
      {{- with .Values.webhook.ca }}
      caBundle: {{ b64enc . }}
      {{- end }}
`},
		requireFormat(`                (object.?status.?observedProvisioningFormat.orValue('') == 'Ignition' &&
                  object.?spec.?host.?image.orValue('') != ''))))
`, `                object.?spec.?host.?image.orValue('') != '')))
`),
		requireFormat(`            !(object.?spec.?template.?host.?provisioningFormat.orValue('') in ['', 'CloudInit', 'Ignition']))
`, `            (!(object.?spec.?template.?host.?provisioningFormat.orValue('') in ['CloudInit', 'Ignition']) &&
              (object.?spec.?template.?host.?provisioningFormat.orValue('') != '' ||
                object.?spec.?template.?host.?image.orValue('') != '')))
`),
	},
	"crds/roles.yaml": {keep},
	"metal3/images.yaml": {
		{`  images.yaml: "{}"` + "\n", "  images.yaml: |-\n    {{- toYaml .Values.controller.metal3Images | nindent 4 }}\n"},
	},
	"monitoring/podmonitors.yaml": {monitoringLabels},
	"monitoring/rules.yaml":       {monitoringLabels},
	"standalone/controller.yaml": slices.Concat(pod, []edit{
		{"  replicas: 2 ", "  replicas: {{ .Values.controller.replicas }} "},
		{"            - --user-data-secrets=hostformat-user-data\n", `            - --user-data-secrets=hostformat-user-data
            {{- range .Values.controller.providers }}
            - --providers={{ . }}
            {{- end }}
            {{- if .Values.requireFormat }}
            - --require-format
            {{- end }}
            {{- range .Values.controller.args }}
            - {{ quote . }}
            {{- end }}
`},
		{"configMap: {name: hostformat-user-data}\n", `configMap: {name: {{ include "hostformat.userDataName" . }}}` + "\n"},
	}),
	"standalone/user-data-namespace.yaml": {keep},
}

// requireFormat replaces lines of a condition, as manifests/require-format does.
func requireFormat(without, with string) edit {
	const indent = "            "
	return edit{without, indent + "{{- if .Values.requireFormat }}\n" + with + indent + "{{- else }}\n" + without + indent + "{{- end }}\n"}
}

var monitoringLabels = edit{"\n  labels: {", "\n  labels: { {{- range $name, $value := .Values.monitoring.labels }}{{ $name }}: {{ quote $value }}, {{ end }}"}

var (
	// isFile finds what the templates in the folder chart read.
	isFile = regexp.MustCompile(`^(crds/unbounded-cloud\.io_.*|monitoring/dashboard\.json|standalone/user-data\.yaml)$`)
	// isObject finds manifests among the other files.
	isObject = regexp.MustCompile(`(?m)^kind: `)
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: release FOLDER")
		os.Exit(2)
	}
	if err := write(os.Args[1]); err != nil {
		fmt.Fprintf(os.Stderr, "release: %v\n", err)
		os.Exit(1)
	}
}

// write writes the content of the folder chart, and what is made from manifests.
func write(chart string) error {
	if err := os.CopyFS(chart, os.DirFS("chart")); err != nil {
		return err
	}
	manifests := os.DirFS("manifests")
	names, err := fs.Glob(manifests, "*/*")
	if err != nil {
		return err
	}
	for _, name := range names {
		content, err := fs.ReadFile(manifests, name)
		if err != nil {
			return err
		}
		text, to := string(content), "files/"+path.Base(name)
		if !isFile.MatchString(name) {
			if text, err = template(name, text); err != nil {
				return err
			}
			to = "templates/" + name
		}
		if text == "" {
			continue
		}
		to = filepath.Join(chart, to)
		if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(to, []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// template returns the template for a manifest, or nothing if the chart does not install it.
func template(name, text string) (string, error) {
	condition, found := conditions[name]
	if !found {
		condition, found = conditions[path.Dir(name)]
	}
	if !found || !isObject.MatchString(text) || path.Base(name) == "kustomization.yaml" || name == "base/namespace.yaml" {
		return "", nil // Helm creates the namespace
	}
	// The alerts contain templates of Prometheus.
	text = strings.ReplaceAll(text, "{{", `{{ "{{" }}`)
	text = strings.ReplaceAll(text, "hostformat-system", "{{ .Release.Namespace }}")
	for _, edit := range edits[name] {
		if !strings.Contains(text, edit.old) {
			return "", fmt.Errorf("%s does not contain %q any more: correct the edit in release/main.go", name, edit.old)
		}
		text = strings.ReplaceAll(text, edit.old, edit.new)
	}
	if condition != "" {
		text = "{{- if " + condition + " }}\n" + text + "{{- end }}\n"
	}
	return text, nil
}
