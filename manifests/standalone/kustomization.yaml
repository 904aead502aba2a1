# The webhook with cert-manager, and the controller of HostReplace operations.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../webhook-only
  - controller.yaml
  - deletion.yaml
  - legacy.yaml
  - networkpolicy.yaml
  - rbac.yaml
  - user-data-namespace.yaml
# An overlay replaces the template with a generator of this name and behavior: replace. The
# name of the ConfigMap depends on its content, so that each change restarts the controller.
configMapGenerator:
  - name: hostformat-user-data
    namespace: hostformat-system
    files: [user-data.yaml]
