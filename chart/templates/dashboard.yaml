{{- if .Values.monitoring.enabled }}
apiVersion: v1
kind: ConfigMap
data: # not at the end, where Helm 3 removes the last newline
  {{- (.Files.Glob "_manifests/monitoring/dashboard.json").AsConfig | nindent 2 }}
metadata:
  name: hostformat-dashboard
  namespace: {{ include "hostformat.namespace" . }}
  # The sidecar of Grafana's chart loads ConfigMaps with this label.
  labels: { {{- range $name, $value := .Values.monitoring.labels }}{{ $name }}: {{ quote $value }}, {{ end }}grafana_dashboard: "1"}
{{- end }}
