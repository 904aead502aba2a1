# Installs hostformat into another namespace. The namespace is part of certificates and
# annotations, which the field "namespace" of Kustomize does not change. An overlay names it in a
# ConfigMap that is not applied. This component must be the last one:
#
#   resources: [hostformat/manifests/standalone]
#   components: [hostformat/manifests/namespace]
#   configMapGenerator:
#     - name: hostformat-namespace
#       literals: [name=platform-hosts]
#       options: {annotations: {config.kubernetes.io/local-config: "true"}}
#
# Everything in hostformat-system is moved. The namespaces of user data and agents stay.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
replacements:
  - source: {kind: ConfigMap, name: hostformat-namespace, fieldPath: data.name}
    # Kustomize before 5.8 selects nothing for a regular expression, and does not say so.
    targets:
      - select: {kind: Namespace, name: hostformat-system}
        fieldPaths: [metadata.name]
      - select: {kind: RoleBinding}
        fieldPaths: ["subjects.[namespace=hostformat-system].namespace"]
      - select: {kind: ClusterRoleBinding}
        reject: [{name: hostformat-agent}, {name: hostformat-agent-nodes}, {name: hostformat-agent-pods}] # for groups
        fieldPaths: ["subjects.[namespace=hostformat-system].namespace"]
      - select: {group: admissionregistration.k8s.io, name: hostformat}
        fieldPaths: [webhooks.*.clientConfig.service.namespace]
      - select: {group: admissionregistration.k8s.io, name: hostformat}
        fieldPaths: ["metadata.annotations.[cert-manager.io/inject-ca-from]"]
        options: {delimiter: /, index: 0}
      - select: {kind: Certificate, name: hostformat-webhook}
        fieldPaths: [spec.dnsNames.*]
        options: {delimiter: ., index: 1}
      - select: {kind: ValidatingAdmissionPolicy, name: hostformat-metal3-secrets}
        fieldPaths: ["spec.matchConditions.[name=controller].expression"]
        options: {delimiter: ":", index: 2}
      - select: {kind: ValidatingAdmissionPolicy, name: hostformat-metal3-hosts}
        fieldPaths: ["spec.matchConditions.[name=controller].expression"]
        options: {delimiter: ":", index: 2}
      - select: {namespace: hostformat-system}
        fieldPaths: [metadata.namespace]
