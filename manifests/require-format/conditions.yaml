# The conditions of ../base/webhook.yaml, which here also select every image without a format. They
# replace those, since one more webhook would add to the cost of each write.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: hostformat
webhooks:
  - name: machines.validate.hostformat.unbounded-cloud.io
    matchConditions:
      - name: new-image-or-format-is-wrong
        expression: |-
          (oldObject == null || object.metadata.generation != oldObject.metadata.generation) &&
          (object.?spec.?host.?image.orValue('').matches('[\\p{Cc}\\p{Cf}\\p{Pi}\\p{Pf}]') ||
            object.?spec.?host.?image.orValue('').size() > 512 ||
            (!(object.?spec.?host.?provisioningFormat.orValue('') in ['CloudInit', 'Ignition']) &&
              (object.?spec.?host.?provisioningFormat.orValue('') != '' ||
                object.?spec.?host.?image.orValue('') != '')))
  - name: templates.validate.hostformat.unbounded-cloud.io
    matchConditions:
      - name: new-image-or-format-is-wrong
        expression: |-
          (oldObject == null || object.metadata.generation != oldObject.metadata.generation) &&
          (object.?spec.?template.?host.?image.orValue('').matches('[\\p{Cc}\\p{Cf}\\p{Pi}\\p{Pf}]') ||
            object.?spec.?template.?host.?image.orValue('').size() > 512 ||
            (!(object.?spec.?template.?host.?provisioningFormat.orValue('') in ['CloudInit', 'Ignition']) &&
              (object.?spec.?template.?host.?provisioningFormat.orValue('') != '' ||
                object.?spec.?template.?host.?image.orValue('') != '')))
