---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.22.0
  labels:
    app.kubernetes.io/part-of: hostformat
  name: machineconfigurationversions.unbounded-cloud.io
spec:
  group: unbounded-cloud.io
  names:
    kind: MachineConfigurationVersion
    listKind: MachineConfigurationVersionList
    plural: machineconfigurationversions
    shortNames:
    - mcv
    singular: machineconfigurationversion
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.version
      name: Version
      type: integer
    - jsonPath: .spec.template.host.image
      name: Image
      type: string
    - jsonPath: .spec.template.host.provisioningFormat
      name: Format
      type: string
    - jsonPath: .status.deployed
      name: Deployed
      type: boolean
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha3
    schema:
      openAPIV3Schema:
        description: |-
          MachineConfigurationVersion is one numbered version of a
          MachineConfiguration. It may be edited until it is deployed. Its name is
          "<configuration>-v<version>".
        properties:
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object.
              Servers should convert recognized schemas to the latest internal value, and
              may reject unrecognized values.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          kind:
            description: |-
              Kind is a string value representing the REST resource this object represents.
              Servers may infer this from the endpoint the client submits requests to.
              Cannot be updated.
              In CamelCase.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
            type: string
          metadata:
            type: object
          spec:
            description: MachineConfigurationVersionSpec is the content of one version.
            properties:
              template:
                description: Template is the common part of all Machines of this version.
                properties:
                  host:
                    description: |-
                      Host declares the image and its format for Machines without an image. A format without an
                      image is used only for hosts that keep their image, if neither the Machine nor an agent
                      names a format.
                    properties:
                      image:
                        description: |-
                          Image identifies the host image to the provider. It is opaque: hostformat
                          derives nothing from it. Admission removes surrounding whitespace. An image
                          that is only whitespace counts as absent.
                        maxLength: 2048
                        type: string
                      provisioningFormat:
                        description: |-
                          ProvisioningFormat declares whether the image boots with cloud-init or
                          with Ignition. Declare it whenever you set an image. It has no default.
                        enum:
                        - CloudInit
                        - Ignition
                        type: string
                    type: object
                type: object
              version:
                description: Version is the number of this version.
                format: int32
                maximum: 2147483647
                minimum: 1
                type: integer
            required:
            - version
            type: object
          status:
            description: MachineConfigurationVersionStatus is the observed state of
              a version.
            properties:
              deployed:
                description: |-
                  Deployed is set before a host is replaced with this version. From then on,
                  the spec is immutable, and this field stays true.
                type: boolean
            type: object
        type: object
        x-kubernetes-validations:
        - fieldPath: .spec.version
          message: may not change because this version is deployed; create the next
            version instead
          reason: FieldValueForbidden
          rule: '!oldSelf.?status.?deployed.orValue(false) || self.?spec.?version.orValue(0)
            in [oldSelf.?spec.?version.orValue(0)]'
        - fieldPath: .spec.template.host.image
          message: may not change because this version is deployed; create the next
            version instead
          reason: FieldValueForbidden
          rule: '!oldSelf.?status.?deployed.orValue(false) || self.?spec.?template.?host.?image.orValue("")
            in [oldSelf.?spec.?template.?host.?image.orValue("")]'
        - fieldPath: .spec.template.host.provisioningFormat
          message: may not change because this version is deployed; create the next
            version instead
          reason: FieldValueForbidden
          rule: '!oldSelf.?status.?deployed.orValue(false) || self.?spec.?template.?host.?provisioningFormat.orValue("")
            in [oldSelf.?spec.?template.?host.?provisioningFormat.orValue("")]'
        - fieldPath: .status.deployed
          message: may not change because this version is deployed; create the next
            version instead
          reason: FieldValueForbidden
          rule: '!oldSelf.?status.?deployed.orValue(false) || self.?status.?deployed.orValue(false)'
    served: true
    storage: true
    subresources:
      status: {}
