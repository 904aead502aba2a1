# Tests of rules.yaml, for promtool.
rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
  - name: nothing is wrong
    interval: 1m
    input_series:
      - {series: 'up{job="hostformat-system/hostformat-webhook", pod="a"}', values: 1x60}
      - {series: 'up{job="hostformat-system/hostformat-webhook", pod="b"}', values: 0x60}
      - {series: 'up{job="hostformat-system/hostformat-controller", pod="a"}', values: 1x60}
      - {series: 'up{job="hostformat-system/hostformat-controller", pod="b"}', values: 0x60}
      - {series: 'apiserver_admission_webhook_rejection_count{error_type="no_error", name="machines.validate.hostformat.unbounded-cloud.io"}', values: 0+10x60}
      - {series: 'apiserver_admission_webhook_rejection_count{error_type="calling_webhook_error", name="pods.example.com"}', values: 0+10x60}
      - {series: 'hostformat_certificate_expiration_timestamp_seconds{instance="a"}', values: 302400x60}
      # Two programs, each with a provider of its own.
      - {series: 'hostformat_operations_without_controller{provider="Metal3", pod="a"}', values: 0x60}
      - {series: 'hostformat_operations_without_controller{provider="Metal3", pod="b"}', values: 3x60}
      - {series: 'hostformat_operations_waiting_seconds{reason="Suspended"}', values: 0+60x60}
      - {series: 'hostformat_operations_waiting_seconds{reason="NotItsTurn"}', values: 0+60x60}
      - {series: 'hostformat_operations_waiting_seconds{reason="PodsTerminating"}', values: 0+60x19 0+60x19 0x20}
      - {series: 'hostformat_operations_finished_total{phase="Failed"}', values: 2x60}
      - {series: 'hostformat_operations_finished_total{phase="Complete"}', values: 0+1x60}
    alert_rule_test:
      - {alertname: HostformatWebhookDown, eval_time: 38m}
      - {alertname: HostformatCertificateExpiring, eval_time: 38m}
      - {alertname: HostformatNoController, eval_time: 38m}
      - {alertname: HostformatOperationWaiting, eval_time: 38m}
      - {alertname: HostformatOperationFailed, eval_time: 38m}

  - name: the webhook cannot be scraped, and the controller neither
    interval: 1m
    input_series:
      - {series: 'up{job="hostformat-system/hostformat-webhook"}', values: 0x20}
      - {series: 'up{job="hostformat-system/hostformat-controller"}', values: 0x20}
    alert_rule_test:
      - alertname: HostformatWebhookDown
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: The hostformat webhook does not answer.
              description: No pod of the webhook can be scraped. Requests that need the webhook are denied.
              runbook_url: https://unbounded-cloud.io/hostformat/docs/runbook#hostformatwebhookdown
      - alertname: HostformatNoController
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, job: hostformat-system/hostformat-controller}
            exp_annotations:
              summary: No controller processes an operation.
              description: No pod of the hostformat controller can be scraped.
              runbook_url: https://unbounded-cloud.io/hostformat/docs/runbook#hostformatnocontroller

  - name: everything else is wrong
    interval: 1m
    input_series:
      - {series: 'up{job="hostformat-webhook"}', values: 1x40}
      - {series: 'apiserver_admission_webhook_rejection_count{error_type="calling_webhook_error", name="machines.validate.hostformat.unbounded-cloud.io"}', values: 0+1x40}
      - {series: 'hostformat_certificate_expiration_timestamp_seconds{instance="a"}', values: 88200x40} # time begins at 0
      - {series: 'hostformat_operations_without_controller{provider="Rack", pod="a"}', values: 3x40}
      - {series: 'hostformat_operations_without_controller{provider="Rack", pod="b"}', values: 3x40}
      - {series: 'hostformat_operations_waiting_seconds{reason="DisruptionBudget", pod="a"}', values: 0+60x40}
      - {series: 'hostformat_operations_waiting_seconds{reason="DisruptionBudget", pod="b"}', values: 0+60x40}
      - {series: 'hostformat_operations_finished_total{phase="Failed"}', values: 0x20 1x20}
    alert_rule_test:
      - alertname: HostformatWebhookDown
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, name: machines.validate.hostformat.unbounded-cloud.io}
            exp_annotations:
              summary: The hostformat webhook does not answer.
              description: 10 calls of machines.validate.hostformat.unbounded-cloud.io failed within ten minutes. Requests that need the webhook are denied.
              runbook_url: https://unbounded-cloud.io/hostformat/docs/runbook#hostformatwebhookdown
      - alertname: HostformatCertificateExpiring
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations:
              summary: The certificate of the hostformat webhook was not renewed.
              description: The certificate of a expires in 1d 0h 0m 0s. After that, requests that need the webhook are denied.
              runbook_url: https://unbounded-cloud.io/hostformat/docs/runbook#hostformatcertificateexpiring
      - alertname: HostformatNoController
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, provider: Rack}
            exp_annotations:
              summary: No controller processes an operation.
              description: No hostformat controller has the provider "Rack", which 3 operations need.
              runbook_url: https://unbounded-cloud.io/hostformat/docs/runbook#hostformatnocontroller
      - alertname: HostformatOperationWaiting
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, reason: DisruptionBudget}
            exp_annotations:
              summary: The replacement of a host makes no progress.
              description: An operation has been waiting for 30m 0s (DisruptionBudget).
              runbook_url: https://unbounded-cloud.io/hostformat/docs/runbook#hostformatoperationwaiting
      - alertname: HostformatOperationFailed
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: A host was not replaced.
              description: An operation failed within the last 15 minutes. Its Node may be cordoned, or lost.
              runbook_url: https://unbounded-cloud.io/hostformat/docs/runbook#hostformatoperationfailed
