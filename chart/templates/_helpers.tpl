{{- define "hostformat.userData" -}}
{{ .Values.controller.userData | default (.Files.Get "_manifests/standalone/user-data.yaml") }}
{{- end }}

{{- /* The name depends on the content, so that each change restarts the controller. */}}
{{- define "hostformat.userDataName" -}}
hostformat-user-data-{{ include "hostformat.userData" . | sha256sum | trunc 10 }}
{{- end }}

{{- /* The fields of an installed schema that a new one lacks, each after a space. Takes the installed
schema, the new one, and their path. */}}
{{- define "hostformat.lostFields" -}}
{{- $installed := index . 0 }}
{{- $new := index . 1 }}
{{- $path := index . 2 }}
{{- if and (index $installed "x-kubernetes-preserve-unknown-fields") (not (index $new "x-kubernetes-preserve-unknown-fields")) }} {{ $path }}.*{{ end }}
{{- range $name, $field := $installed.properties }}
{{- $path := printf "%s.%s" $path $name }}
{{- with dig "properties" $name "" $new }}
{{- include "hostformat.lostFields" (list $field . $path) }}
{{- else }}
{{- if not (include "hostformat.retiredFields" . | splitList " " | has $path) }} {{ $path }}{{ end }}
{{- end }}
{{- end }}
{{- range $key := list "items" "additionalProperties" }}
{{- $below := get $installed $key }}
{{- if kindIs "map" $below }}
{{- include "hostformat.lostFields" (list $below (dig $key dict $new) (printf "%s[]" $path)) }}
{{- end }}
{{- end }}
{{- end }}
