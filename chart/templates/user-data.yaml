{{- if .Values.controller.enabled }}
apiVersion: v1
kind: ConfigMap
data: # not at the end, where Helm 3 removes the last newline
  {{- dict "user-data.yaml" (include "hostformat.userData" .) | toYaml | nindent 2 }}
metadata:
  name: {{ include "hostformat.userDataName" . }}
  namespace: {{ include "hostformat.namespace" . }}
{{- end }}
