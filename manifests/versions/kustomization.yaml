# Changes nothing, and stays for overlays of the first release: manifests/standalone creates
# versions by itself.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: []
