{{- /* The objects are written only once, in the folder manifests, to which _manifests is a link. This
file chooses among them, and _values.tpl puts the values in. */}}
{{- if not (.Files.Get "_manifests/base/webhook.yaml") }}
{{- fail "chart/_manifests must be a link to the folder manifests, or a copy of it; use the chart of a release, or a clone with symbolic links" }}
{{- end }}
{{- $v := .Values }}
{{- $namespace := include "hostformat.namespace" . }}
{{- range $files, $wanted := dict
  "agent/{policy,rbac}" $v.agents.enabled
  "agent/nodes"         (and $v.agents.enabled $v.agents.nodes)
  "agent/pods"          (and $v.agents.enabled $v.agents.pods)
  "base/*"              true
  "cert-manager/*"      (not $v.webhook.ca)
  "crds/roles"          $v.crds.install
  "metal3/*"            (and $v.controller.enabled (has "Metal3" $v.controller.providers))
  "monitoring/*"        $v.monitoring.enabled
  "simulated/*"         (and $v.controller.enabled (has "Simulated" $v.controller.providers))
  "standalone/*"        $v.controller.enabled
}}
{{- range $path, $_ := $.Files.Glob (printf "_manifests/%s.yaml" $files) }}
{{- $file := trimPrefix "_manifests/" $path }}
{{- /* Helm creates the namespace, and the user data is no object. */}}
{{- if and $wanted (not (eq $file "base/namespace.yaml" "standalone/user-data.yaml")) }}
{{- range regexSplit `(?m)^---\r?$` ($.Files.Get $path | replace "hostformat-system" $namespace) -1 }}
{{- with fromYaml . }}
{{- $_ := include "hostformat.values" (list $ . $file) }}
---
{{ toYaml . }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
