# Forbids every guess of a format. To see before what would be denied, run
# kubectl hostformat audit --require-format.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: conditions.yaml
  - target: {kind: Deployment, name: hostformat-(webhook|controller)}
    patch: |
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: --require-format}
