# The API server calls the webhook only for the writes that matchConditions select. All others cost
# little, and succeed while the webhook is down. Up to 512 characters have at most 2,048 bytes, the
# limit of an image, and are cheaper to count. Cc and Cf are invisible characters, Pi and Pf quotes.
#
# Objects get here before the schema is applied: a field of another type is left to the schema. With a
# list in place of an object, the first lines of a condition fail, and the last one makes it false.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata:
  name: hostformat
webhooks:
  - name: machines.mutate.hostformat.unbounded-cloud.io
    clientConfig:
      service: {namespace: hostformat-system, name: hostformat-webhook, path: /mutate}
    rules:
      - {apiGroups: [unbounded-cloud.io], apiVersions: [v1alpha3], resources: [machines], operations: [CREATE, UPDATE], scope: Cluster}
    matchConditions:
      - name: new-image-has-outer-whitespace
        expression: |-
          type(object.?spec.?host.?image.orValue(0)) == string &&
          object.spec.host.image != object.spec.host.image.trim() &&
          (oldObject == null || object.?spec.?host.?image != oldObject.?spec.?host.?image) &&
          type(object.spec) == map && type(object.spec.host) == map
    admissionReviewVersions: [v1]
    sideEffects: None
    reinvocationPolicy: IfNeeded
  - name: templates.mutate.hostformat.unbounded-cloud.io
    clientConfig:
      service: {namespace: hostformat-system, name: hostformat-webhook, path: /mutate}
    rules:
      - {apiGroups: [unbounded-cloud.io], apiVersions: [v1alpha3], resources: [machineconfigurations, machineconfigurationversions], operations: [CREATE, UPDATE], scope: Cluster}
    matchConditions:
      - name: new-image-has-outer-whitespace
        expression: |-
          type(object.?spec.?template.?host.?image.orValue(0)) == string &&
          object.spec.template.host.image != object.spec.template.host.image.trim() &&
          (oldObject == null || object.?spec.?template.?host.?image != oldObject.?spec.?template.?host.?image) &&
          type(object.spec) == map && type(object.spec.template) == map && type(object.spec.template.host) == map
    admissionReviewVersions: [v1]
    sideEffects: None
    reinvocationPolicy: IfNeeded
  - name: machineoperations-status.mutate.hostformat.unbounded-cloud.io
    clientConfig:
      service: {namespace: hostformat-system, name: hostformat-webhook, path: /mutate}
    rules:
      - {apiGroups: [unbounded-cloud.io], apiVersions: [v1alpha3], resources: [machineoperations/status], operations: [UPDATE], scope: Cluster}
    matchConditions:
      - name: image-has-outer-whitespace
        expression: |-
          type(object.?status.orValue(0)) == map &&
          type(object.status.?targets.orValue(0)) == list &&
          object.status.targets.exists(t,
            type(t) == map &&
            type(t.?input.orValue(0)) == map &&
            type(t.input.?hostImage.orValue(0)) == string &&
            t.input.hostImage != t.input.hostImage.trim())
    admissionReviewVersions: [v1]
    sideEffects: None
    reinvocationPolicy: IfNeeded
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: hostformat
webhooks:
  - name: machines.validate.hostformat.unbounded-cloud.io
    clientConfig:
      service: {namespace: hostformat-system, name: hostformat-webhook, path: /validate}
    rules:
      - {apiGroups: [unbounded-cloud.io], apiVersions: [v1alpha3], resources: [machines], operations: [CREATE, UPDATE], scope: Cluster}
    matchConditions:
      - name: new-image-or-format-is-wrong
        expression: |-
          (oldObject == null || object.metadata.generation != oldObject.metadata.generation) &&
          (object.?spec.?host.?image.orValue('').matches('[\\p{Cc}\\p{Cf}\\p{Pi}\\p{Pf}]') ||
            object.?spec.?host.?image.orValue('').size() > 512 ||
            (!(object.?spec.?host.?provisioningFormat.orValue('') in ['CloudInit', 'Ignition']) &&
              (object.?spec.?host.?provisioningFormat.orValue('') != '' ||
                (object.?status.?observedProvisioningFormat.orValue('') == 'Ignition' &&
                  object.?spec.?host.?image.orValue('') != ''))))
    admissionReviewVersions: [v1]
    sideEffects: None
  - name: templates.validate.hostformat.unbounded-cloud.io
    clientConfig:
      service: {namespace: hostformat-system, name: hostformat-webhook, path: /validate}
    rules:
      - {apiGroups: [unbounded-cloud.io], apiVersions: [v1alpha3], resources: [machineconfigurations, machineconfigurationversions], operations: [CREATE, UPDATE], scope: Cluster}
    matchConditions:
      - name: new-image-or-format-is-wrong
        expression: |-
          (oldObject == null || object.metadata.generation != oldObject.metadata.generation) &&
          (object.?spec.?template.?host.?image.orValue('').matches('[\\p{Cc}\\p{Cf}\\p{Pi}\\p{Pf}]') ||
            object.?spec.?template.?host.?image.orValue('').size() > 512 ||
            !(object.?spec.?template.?host.?provisioningFormat.orValue('') in ['', 'CloudInit', 'Ignition']))
    admissionReviewVersions: [v1]
    sideEffects: None
  - name: machineconfigurationversions.validate.hostformat.unbounded-cloud.io
    clientConfig:
      service: {namespace: hostformat-system, name: hostformat-webhook, path: /validate}
    rules:
      - {apiGroups: [unbounded-cloud.io], apiVersions: [v1alpha3], resources: [machineconfigurationversions, machineconfigurationversions/status], operations: [UPDATE], scope: Cluster}
    matchConditions:
      - name: deployed-version-changes
        expression: |-
          oldObject.?status.?deployed.orValue(false) &&
          (!object.?status.?deployed.orValue(false) ||
            object.metadata.generation != oldObject.metadata.generation ||
            object.metadata.?labels != oldObject.metadata.?labels)
    admissionReviewVersions: [v1]
    sideEffects: None
  - name: machineoperations.validate.hostformat.unbounded-cloud.io
    clientConfig:
      service: {namespace: hostformat-system, name: hostformat-webhook, path: /validate}
    rules:
      - {apiGroups: [unbounded-cloud.io], apiVersions: [v1alpha3], resources: [machineoperations], operations: [CREATE, UPDATE], scope: Cluster}
    matchConditions:
      - name: machines-are-wrong-or-change
        expression: |-
          oldObject == null ?
            object.?spec.?operationKind.orValue('') == 'HostReplace' &&
              (object.?spec.?machineRef.orValue('') == '' || has(object.spec.machineSelector)) :
            object.?spec.?operationKind != oldObject.?spec.?operationKind ||
              object.?spec.?machineRef != oldObject.?spec.?machineRef ||
              object.?spec.?machineSelector != oldObject.?spec.?machineSelector
    admissionReviewVersions: [v1]
    sideEffects: None
  - name: machineoperations-status.validate.hostformat.unbounded-cloud.io
    clientConfig:
      service: {namespace: hostformat-system, name: hostformat-webhook, path: /validate}
    rules:
      - {apiGroups: [unbounded-cloud.io], apiVersions: [v1alpha3], resources: [machineoperations/status], operations: [UPDATE], scope: Cluster}
    matchConditions:
      - name: pair-or-final-phase-changes
        expression: |-
          (oldObject.?status.?phase.orValue('') in ['Complete', 'Failed'] &&
            object.?status.?phase != oldObject.?status.?phase) ||
          object.?status.?targets.orValue([]).map(t, [t.?machineRef, t.?input]) !=
            oldObject.?status.?targets.orValue([]).map(t, [t.?machineRef, t.?input])
    admissionReviewVersions: [v1]
    sideEffects: None
