# docs/runbook.md has a section for each alert. The job of a PodMonitor is NAMESPACE/NAME. A job that
# is only called NAME is also matched.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: hostformat
  namespace: hostformat-system
  labels: {app.kubernetes.io/name: hostformat}
spec:
  groups:
    - name: hostformat
      rules:
        # Not every cluster scrapes the API server, and it reports nothing without requests.
        - alert: HostformatWebhookDown
          expr: |
            absent(up{job=~"(.+/)?hostformat-webhook"} == 1)
            or
            sum by (name) (increase(apiserver_admission_webhook_rejection_count{error_type="calling_webhook_error", name=~".+[.]hostformat[.]unbounded-cloud[.]io"}[10m])) > 2
          for: 2m
          labels: {severity: critical}
          annotations:
            summary: The hostformat webhook does not answer.
            description: "{{ if $labels.name }}{{ $value | humanize }} calls of {{ $labels.name }} failed within ten minutes{{ else }}No pod of the webhook can be scraped{{ end }}. Requests that need the webhook are denied."
            runbook_url: https://unbounded-cloud.io/hostformat/docs/runbook#hostformatwebhookdown

        # cert-manager renews it when three and a half days are left.
        - alert: HostformatCertificateExpiring
          expr: min by (instance) (hostformat_certificate_expiration_timestamp_seconds) - time() < 3 * 86400
          for: 15m
          labels: {severity: warning}
          annotations:
            summary: The certificate of the hostformat webhook was not renewed.
            description: "The certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}. After that, requests that need the webhook are denied."
            runbook_url: https://unbounded-cloud.io/hostformat/docs/runbook#hostformatcertificateexpiring

        # Each process reports 0 for the providers that it has. Without a controller in the cluster, the
        # alert never fires.
        - alert: HostformatNoController
          expr: |
            min by (provider) (hostformat_operations_without_controller) > 0
            or
            sum by (job) (up{job=~"(.+/)?hostformat-controller"}) == 0
          for: 10m
          labels: {severity: warning}
          annotations:
            summary: No controller processes an operation.
            description: "{{ if $labels.job }}No pod of the hostformat controller can be scraped{{ else }}No hostformat controller has the provider {{ $labels.provider | printf \"%q\" }}, which {{ $value }} operations need{{ end }}."
            runbook_url: https://unbounded-cloud.io/hostformat/docs/runbook#hostformatnocontroller

        # All replicas report the same operations.
        - alert: HostformatOperationWaiting
          expr: max by (reason) (hostformat_operations_waiting_seconds{reason!~"Suspended|NotItsTurn"}) > 20 * 60
          labels: {severity: warning}
          annotations:
            summary: The replacement of a host makes no progress.
            description: "An operation has been waiting for {{ $value | humanizeDuration }} ({{ $labels.reason }})."
            runbook_url: https://unbounded-cloud.io/hostformat/docs/runbook#hostformatoperationwaiting

        - alert: HostformatOperationFailed
          expr: sum(increase(hostformat_operations_finished_total{phase="Failed"}[15m])) > 0
          labels: {severity: warning}
          annotations:
            summary: A host was not replaced.
            description: An operation failed within the last 15 minutes. Its Node may be cordoned, or lost.
            runbook_url: https://unbounded-cloud.io/hostformat/docs/runbook#hostformatoperationfailed
