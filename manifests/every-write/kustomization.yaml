# Removes the matchConditions: the API server sends every write of our kinds to the webhook, and
# all of them fail while it is down. List it after manifests/require-format.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: {kind: MutatingWebhookConfiguration, name: hostformat}
    patch: |
      - {op: remove, path: /webhooks/0/matchConditions}
      - {op: remove, path: /webhooks/1/matchConditions}
      - {op: remove, path: /webhooks/2/matchConditions}
  - target: {kind: ValidatingWebhookConfiguration, name: hostformat}
    patch: |
      - {op: remove, path: /webhooks/0/matchConditions}
      - {op: remove, path: /webhooks/1/matchConditions}
      - {op: remove, path: /webhooks/2/matchConditions}
      - {op: remove, path: /webhooks/3/matchConditions}
      - {op: remove, path: /webhooks/4/matchConditions}
