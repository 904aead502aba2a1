---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.22.0
  labels:
    app.kubernetes.io/part-of: hostformat
  name: machines.unbounded-cloud.io
spec:
  group: unbounded-cloud.io
  names:
    kind: Machine
    listKind: MachineList
    plural: machines
    shortNames:
    - mach
    singular: machine
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.host.image
      name: Image
      type: string
    - description: declared format of the image
      jsonPath: .spec.host.provisioningFormat
      name: Format
      type: string
    - description: format of the installed host
      jsonPath: .status.observedProvisioningFormat
      name: Observed
      type: string
    - jsonPath: .spec.host.external.provider
      name: Provider
      priority: 1
      type: string
    - jsonPath: .spec.configurationRef.name
      name: Configuration
      priority: 1
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha3
    schema:
      openAPIV3Schema:
        description: Machine is a host of the fleet.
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
            description: MachineSpec is the desired state of a host.
            properties:
              configurationRef:
                description: |-
                  ConfigurationRef names the configuration whose template supplies the
                  image if the Machine has no image.
                properties:
                  name:
                    description: Name of the MachineConfiguration.
                    maxLength: 253
                    minLength: 1
                    type: string
                  version:
                    description: |-
                      Version selects one version. The default is the highest version of the
                      configuration.
                    format: int32
                    maximum: 2147483647
                    type: integer
                required:
                - name
                type: object
              host:
                description: Host declares the image for a replacement of the host,
                  and the provider.
                properties:
                  external:
                    description: External names the provider that replaces this host.
                    properties:
                      provider:
                        description: Provider names the provider that replaces this
                          host.
                        maxLength: 253
                        minLength: 1
                        type: string
                      providerID:
                        description: ProviderID identifies the host at its provider.
                        maxLength: 1024
                        type: string
                    required:
                    - provider
                    type: object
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
              kubernetes:
                description: Kubernetes says which Node runs on the host.
                properties:
                  nodeRef:
                    description: NodeRef names the Node of the host. The default is
                      the name of the Machine.
                    properties:
                      name:
                        description: Name of the Node.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - name
                    type: object
                type: object
              provider:
                description: |-
                  Provider is the legacy form of host.external.provider. It is used only if
                  that is absent.
                maxLength: 253
                type: string
              providerID:
                description: |-
                  ProviderID is the legacy form of host.external.providerID. It is used only
                  if host.external.provider is absent.
                maxLength: 1024
                type: string
            type: object
          status:
            description: MachineStatus is the observed state of a host.
            properties:
              history:
                description: |-
                  History says what hostformat has installed on the host. It is a copy for people: no
                  decision depends on it.
                properties:
                  replacements:
                    description: Replacements are the last operations that have called
                      the provider, newest first.
                    items:
                      description: HostReplacement is an operation that has called
                        the provider for a host.
                      properties:
                        back:
                          description: Back reports whether the host came back.
                          type: boolean
                        calledAt:
                          description: |-
                            CalledAt is when the provider was called. For replacements by earlier releases, it is when
                            the operation was created.
                          format: date-time
                          type: string
                        image:
                          description: Image is the image of the operation. It is
                            empty if the host kept its image.
                          type: string
                        operation:
                          description: Operation is the name of the MachineOperation,
                            which may have been deleted since.
                          type: string
                        provisioningFormat:
                          description: ProvisioningFormat is the format of the image.
                            The first release did not record the pair.
                          enum:
                          - CloudInit
                          - Ignition
                          type: string
                      required:
                      - operation
                      type: object
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
              observedProvisioningFormat:
                description: |-
                  ObservedProvisioningFormat is the format that the host was installed
                  with, as reported by its agent. It is never inferred. Do not edit it:
                  declare a new format in spec.host instead.
                enum:
                - CloudInit
                - Ignition
                type: string
            type: object
        type: object
    served: true
    storage: true
    subresources:
      status: {}
