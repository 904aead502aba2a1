# Tells whoever deletes an operation what becomes of its host. The policy only warns: it never
# blocks a deletion, which is the emergency stop.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: hostformat-deletion
spec:
  failurePolicy: Ignore
  matchConstraints:
    # These three are the defaults. Without them, kubectl apply would report a change each time.
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - apiGroups: [unbounded-cloud.io]
        apiVersions: [v1alpha3]
        scope: Cluster
        operations: [DELETE]
        resources: [machineoperations]
  matchConditions:
    - name: replacement-in-progress
      expression: oldObject.spec.operationKind == 'HostReplace' && oldObject.?status.?phase.orValue('') == 'InProgress'
  variables:
    - name: stage
      expression: oldObject.status.?targets[?0].?stage.orValue('')
  validations:
    - expression: variables.stage != 'Calling'
      message: The provider was called, so the host may be wiped. Its Node stays cordoned until another operation brings the host back.
    - expression: variables.stage != 'Installing'
      message: The provider is still installing the host, and the deletion waits until it is done. The Node stays cordoned until another operation brings the host back.
    - expression: variables.stage != 'Returning'
      message: The host was installed and is not back. The operation ends now, and the next one can start. The Node stays cordoned until that one brings the host back.
    - expression: oldObject.status.?summary.?active.orValue(0) == 0
      message: No further host is replaced. Installations that a provider has accepted are finished, and their Nodes stay cordoned until another operation brings them back.
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: hostformat-deletion
spec:
  policyName: hostformat-deletion
  validationActions: [Warn]
