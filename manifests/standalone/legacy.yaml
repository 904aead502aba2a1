# The first release bound a policy under this name that would block every operation now. kubectl
# apply deletes nothing, so this replaces that binding. The API server ignores a binding whose
# policy does not exist.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: hostformat-controller
spec:
  policyName: hostformat-none
  validationActions: [Audit]
