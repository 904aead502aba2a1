{{- /* An uninstallation keeps the CRDs: deleting one deletes every object of its kind. If a CRD
lost a field, each write of an object would remove that field. */}}
{{- if .Values.crds.install }}
{{- range $file, $_ := .Files.Glob "_manifests/crds/unbounded-cloud.io_*.yaml" }}
{{- $crd := $.Files.Get $file | fromYaml }}
{{- $version := first $crd.spec.versions }}
{{- range dig "spec" "versions" list (lookup $crd.apiVersion $crd.kind "" $crd.metadata.name) }}
{{- $lost := "" }}
{{- if eq .name $version.name }}
{{- $lost = include "hostformat.lostFields" (list .schema.openAPIV3Schema $version.schema.openAPIV3Schema "") }}
{{- else }}
{{- $lost = printf " version %s" .name }}
{{- end }}
{{- with $lost }}
{{- fail (printf "the CRD %s in your cluster has fields that this chart does not know, and they would be lost: %s. Another project or a newer hostformat has installed it: set crds.install to false" $crd.metadata.name (trunc 200 (trim .))) }}
{{- end }}
{{- end }}
{{- $_ := set $crd.metadata.annotations "helm.sh/resource-policy" "keep" }}
---
{{ toYaml $crd }}
{{- end }}
{{- end }}
