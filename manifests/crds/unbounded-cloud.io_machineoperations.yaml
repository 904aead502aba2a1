---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.22.0
  labels:
    app.kubernetes.io/part-of: hostformat
  name: machineoperations.unbounded-cloud.io
spec:
  group: unbounded-cloud.io
  names:
    kind: MachineOperation
    listKind: MachineOperationList
    plural: machineoperations
    shortNames:
    - mop
    singular: machineoperation
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.machineRef
      name: Machine
      type: string
    - description: image that is installed; empty keeps the current one
      jsonPath: .status.targets[0].input.hostImage
      name: Image
      type: string
    - jsonPath: .status.targets[0].input.provisioningFormat
      name: Format
      type: string
    - jsonPath: .status.phase
      name: Phase
      type: string
    - jsonPath: .status.targets[0].stage
      name: Stage
      type: string
    - description: hosts that were replaced by an operation with a machineSelector
      jsonPath: .status.summary.complete
      name: Done
      type: integer
    - jsonPath: .status.summary.total
      name: Total
      type: integer
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .status.message
      name: Message
      priority: 1
      type: string
    name: v1alpha3
    schema:
      openAPIV3Schema:
        description: |-
          MachineOperation is an action on one Machine, or on all that a selector matches. It runs
          once.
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
            description: |-
              MachineOperationSpec is the action and its Machines. Exactly one of machineRef
              and machineSelector must be set.
            properties:
              machineRef:
                description: MachineRef names the Machine to act on.
                maxLength: 253
                type: string
                x-kubernetes-validations:
                - message: may not change; create a new MachineOperation instead
                  rule: self == oldSelf
              machineSelector:
                description: |-
                  MachineSelector selects the Machines to act on by their labels. For a
                  HostReplace it must not be empty, because an empty selector selects the
                  whole fleet. An operation is created for each Machine that matches.
                properties:
                  matchExpressions:
                    description: matchExpressions is a list of label selector requirements.
                      The requirements are ANDed.
                    items:
                      description: |-
                        A label selector requirement is a selector that contains values, a key, and an operator that
                        relates the key and values.
                      properties:
                        key:
                          description: key is the label key that the selector applies
                            to.
                          type: string
                        operator:
                          description: |-
                            operator represents a key's relationship to a set of values.
                            Valid operators are In, NotIn, Exists and DoesNotExist.
                          type: string
                        values:
                          description: |-
                            values is an array of string values. If the operator is In or NotIn,
                            the values array must be non-empty. If the operator is Exists or DoesNotExist,
                            the values array must be empty. This array is replaced during a strategic
                            merge patch.
                          items:
                            type: string
                          type: array
                          x-kubernetes-list-type: atomic
                      required:
                      - key
                      - operator
                      type: object
                    type: array
                    x-kubernetes-list-type: atomic
                  matchLabels:
                    additionalProperties:
                      type: string
                    description: |-
                      matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                      map is equivalent to an element of matchExpressions, whose key field is "key", the
                      operator is "In", and the values array contains only "value". The requirements are ANDed.
                    type: object
                type: object
                x-kubernetes-map-type: atomic
                x-kubernetes-validations:
                - message: may not change; create a new MachineOperation instead
                  rule: 'self.?matchLabels.orValue({}) in [oldSelf.?matchLabels.orValue({})]
                    && (has(self.matchExpressions) ? self.matchExpressions : []).map(e,
                    has(e.values) && e.values.size() > 0 ? dyn([e]) : dyn([e.key,
                    e.operator])) in [(has(oldSelf.matchExpressions) ? oldSelf.matchExpressions
                    : []).map(e, has(e.values) && e.values.size() > 0 ? dyn([e]) :
                    dyn([e.key, e.operator]))]'
              operationKind:
                description: OperationKind is the action. hostformat executes only
                  HostReplace.
                enum:
                - NodeReboot
                - AgentUpgrade
                - AgentReset
                - HostReboot
                - HostHardReboot
                - HostSoftReboot
                - HostPowerOff
                - HostPowerOn
                - HostReplace
                - HostAllocate
                - HostRelease
                type: string
                x-kubernetes-validations:
                - message: may not change; create a new MachineOperation instead
                  rule: self == oldSelf
              parameters:
                additionalProperties:
                  type: string
                description: |-
                  Parameters are arguments of the operation kind. A HostReplace reads startTimeout,
                  nodeTimeout, node, controlPlane and reinstall, and refuses unknown keys.
                  docs/reference.md describes them.
                type: object
              rollout:
                description: |-
                  Rollout says how the hosts of a machineSelector are replaced. It can be changed
                  while the operation runs.
                properties:
                  maxConcurrent:
                    anyOf:
                    - type: integer
                    - type: string
                    description: |-
                      MaxConcurrent is how many hosts may be replaced at the same time, as a number or as a
                      percentage of all hosts (rounded down, but at least one). The default is 1. Until the
                      first host is back, it is always 1.
                    pattern: ^([1-9][0-9]?|100)%$
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: must be at least 1; set spec.suspend to true to pause
                      rule: type(self) == string || self >= 1
                  maxFailures:
                    description: |-
                      MaxFailures is the number of failed hosts that stops a rollout with onFailure
                      Continue. If not set, the rollout continues after any number of failures.
                    format: int32
                    maximum: 2147483647
                    minimum: 1
                    type: integer
                  onFailure:
                    description: |-
                      OnFailure says whether further hosts are replaced after one has failed: Stop, the
                      default, or Continue.
                    enum:
                    - Stop
                    - Continue
                    type: string
                type: object
              suspend:
                description: |-
                  Suspend pauses a HostReplace. It has no effect on a host after the provider has
                  accepted the request. The status of a suspended operation shows what it would
                  install. Set this field to false to approve it.
                type: boolean
              ttlSecondsAfterFinished:
                description: |-
                  TTLSecondsAfterFinished is the time in seconds after which a HostReplace that is
                  Complete is deleted. Without this field, it is kept. An operation that has Failed is
                  always kept.
                format: int32
                maximum: 2147483647
                minimum: 0
                type: integer
            required:
            - operationKind
            type: object
            x-kubernetes-validations:
            - message: exactly one of machineRef and machineSelector must be set
              rule: has(self.machineRef) != has(self.machineSelector)
            - message: machineRef and machineSelector may not change; create a new
                MachineOperation instead
              rule: has(self.machineRef) == has(oldSelf.machineRef)
          status:
            description: MachineOperationStatus is the progress of the operation.
            properties:
              completedAt:
                description: CompletedAt is when the operation reached a final phase.
                format: date-time
                type: string
              conditions:
                description: Conditions are the latest observations of the operation's
                  state.
                items:
                  description: Condition contains details for one aspect of the current
                    state of this API Resource.
                  properties:
                    lastTransitionTime:
                      description: |-
                        lastTransitionTime is the last time the condition transitioned from one status to another.
                        This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: |-
                        message is a human readable message indicating details about the transition.
                        This may be an empty string.
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      description: |-
                        observedGeneration represents the .metadata.generation that the condition was set based upon.
                        For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date
                        with respect to the current state of the instance.
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      description: |-
                        reason contains a programmatic identifier indicating the reason for the condition's last transition.
                        Producers of specific condition types may define expected values and meanings for this field,
                        and whether the values are considered a guaranteed API.
                        The value should be a CamelCase string.
                        This field may not be empty.
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      maxLength: 316
                      pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              message:
                description: Message explains the phase in one sentence.
                type: string
              phase:
                description: Phase is the progress of the operation. Complete and
                  Failed are final.
                enum:
                - Pending
                - InProgress
                - Complete
                - Failed
                type: string
              startedAt:
                description: |-
                  StartedAt is when the operation started. An operation with a machineRef that was
                  suspended starts again when it is resumed.
                format: date-time
                type: string
              summary:
                description: Summary counts the hosts of an operation with a machineSelector.
                properties:
                  active:
                    description: Active is the number of hosts that are being replaced.
                    format: int32
                    type: integer
                  activeMachines:
                    description: |-
                      ActiveMachines names the Machines whose hosts are being replaced, first those for which
                      the provider was called.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                  complete:
                    description: Complete is the number of hosts that were replaced.
                    format: int32
                    type: integer
                  deleted:
                    description: Deleted is the number of hosts whose operation does
                      not exist any more.
                    format: int32
                    type: integer
                  failed:
                    description: Failed is the number of hosts that could not be replaced.
                    format: int32
                    type: integer
                  failedMachines:
                    description: FailedMachines names the Machines whose hosts have
                      failed, at most ten.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                  held:
                    description: Held is the number of hosts whose turn has not come.
                    format: int32
                    type: integer
                  lost:
                    description: Lost is the number of failed hosts that were replaced,
                      and then not ready for nodeTimeout.
                    format: int32
                    type: integer
                  skipped:
                    description: Skipped is the number of hosts that did not have
                      to be replaced, or were spared.
                    format: int32
                    type: integer
                  total:
                    description: |-
                      Total is the number of Machines that matched. It is set when each of them has an
                      operation of its own, and does not change any more.
                    format: int32
                    type: integer
                  turn:
                    description: |-
                      Turn names the Machine whose turn came last. Hosts are replaced in the order of the
                      names of their Machines.
                    type: string
                  unready:
                    description: |-
                      Unready is the number of complete hosts whose Node is not ready any more. Each takes one
                      place of maxConcurrent.
                    format: int32
                    type: integer
                type: object
              targets:
                description: |-
                  Targets holds the record of the Machine that the operation replaces. It is empty in
                  an operation with a machineSelector.
                items:
                  description: |-
                    OperationTarget is the record of the Machine in an operation. Only the webhook can
                    prevent that it is removed.
                  properties:
                    attempts:
                      description: Attempts counts the calls to the provider, including
                        unanswered ones.
                      format: int32
                      type: integer
                    bootID:
                      description: |-
                        BootID identifies the last known boot of the old system. The host is back
                        when the Node is ready with another one.
                      type: string
                    completedAt:
                      description: CompletedAt is when this target reached a final
                        phase.
                      format: date-time
                      type: string
                    formatSource:
                      description: |-
                        FormatSource says where the frozen format comes from: machine, template, observation or
                        legacy fallback.
                      type: string
                    input:
                      description: |-
                        Input is what the host is replaced with. Its image and format are frozen together
                        before any destructive step.
                      properties:
                        hostImage:
                          description: HostImage is the image to install. An empty
                            image keeps the current one.
                          maxLength: 2048
                          type: string
                        machineUID:
                          description: MachineUID is the UID of the Machine when the
                            pair was frozen.
                          type: string
                        nodeName:
                          description: |-
                            NodeName is the name of the Node that is drained and has to come back. It is empty
                            if there is none.
                          type: string
                        provider:
                          description: Provider is the provider of the host when the
                            pair was frozen.
                          type: string
                        providerID:
                          description: |-
                            ProviderID is the identifier of the host at its provider when the pair was
                            frozen.
                          type: string
                        providerRef:
                          description: ProviderRef is kept for other clients. hostformat
                            does not use it.
                          properties:
                            apiGroup:
                              description: APIGroup is the group of the object's kind.
                              type: string
                            generation:
                              description: Generation is the generation of the object.
                              format: int64
                              minimum: 1
                              type: integer
                            kind:
                              description: Kind is the kind of the object.
                              type: string
                            name:
                              description: Name is the name of the object.
                              type: string
                            uid:
                              description: UID distinguishes the object from others
                                that had its name.
                              type: string
                          required:
                          - apiGroup
                          - generation
                          - kind
                          - name
                          - uid
                          type: object
                        provisioningFormat:
                          description: ProvisioningFormat is the format of the image.
                          enum:
                          - CloudInit
                          - Ignition
                          type: string
                          x-kubernetes-validations:
                          - message: is immutable once set
                            rule: self == oldSelf
                      type: object
                      x-kubernetes-validations:
                      - message: 'input.provisioningFormat is immutable once set;
                          a client that drops it is older than the field: upgrade
                          it'
                        rule: has(self.provisioningFormat) || !has(oldSelf.provisioningFormat)
                      - fieldPath: .hostImage
                        message: is immutable once set
                        rule: self.?hostImage.orValue("") in [oldSelf.?hostImage.orValue("")]
                          || !has(oldSelf.hostImage) && !has(oldSelf.provisioningFormat)
                    lastAttemptAt:
                      description: LastAttemptAt is when the last call to the provider
                        started.
                      format: date-time
                      type: string
                    machineRef:
                      description: MachineRef names the Machine.
                      type: string
                    message:
                      description: Message explains the stage in one sentence.
                      type: string
                    node:
                      description: Node is what the operation remembers of the Node,
                        from the drain until it is complete.
                      properties:
                        backAt:
                          description: BackAt is when the Node was first seen ready
                            after the installation.
                          format: date-time
                          type: string
                        cordoned:
                          description: Cordoned reports whether somebody else had
                            cordoned the Node.
                          type: boolean
                        daemonSets:
                          description: DaemonSets had a ready pod on the Node, as
                            NAMESPACE/NAME.
                          items:
                            type: string
                          type: array
                          x-kubernetes-list-type: atomic
                        down:
                          description: Down reports whether the cluster was told that
                            the old system does not run any more.
                          type: boolean
                        labels:
                          additionalProperties:
                            type: string
                          description: Labels are the labels that the Node had, without
                            those that describe the old system.
                          type: object
                        newestPodAt:
                          description: |-
                            NewestPodAt is the creation time of the newest pod at the start of the drain. Later pods
                            that tolerate the cordon are not evicted.
                          format: date-time
                          type: string
                        taints:
                          description: Taints are the taints that the Node had, as
                            KEY=VALUE:EFFECT.
                          items:
                            type: string
                          type: array
                          x-kubernetes-list-type: atomic
                        uid:
                          description: |-
                            UID is the UID of the Node. A Node with another one gets the labels, the taints and the
                            cordon back.
                          type: string
                      type: object
                    phase:
                      description: Phase is the progress of this target, with the
                        same values as status.phase.
                      type: string
                    providerOperation:
                      description: ProviderOperation is the provider's own record
                        of the call.
                      properties:
                        operationID:
                          description: OperationID identifies the call at its provider.
                          type: string
                        provider:
                          description: Provider is the provider that was called.
                          type: string
                        resumeToken:
                          description: ResumeToken is kept for other clients. hostformat
                            does not use it.
                          type: string
                      required:
                      - operationID
                      - provider
                      type: object
                    stage:
                      description: |-
                        Stage is the current step (Frozen, Draining, Calling, Installing, Returning or
                        Done), the reason of a failure, or Skipped if the host was left as it is.
                      type: string
                      x-kubernetes-validations:
                      - message: the controller of the first release may not begin
                          a host because it ignores spec.suspend; upgrade it
                        rule: self != 'CallingProvider' || oldSelf == 'CallingProvider'
                    startedAt:
                      description: StartedAt is when work on the host began.
                      format: date-time
                      type: string
                  required:
                  - machineRef
                  type: object
                  x-kubernetes-validations:
                  - fieldPath: .input
                    message: 'input may not be removed; a client that drops it is
                      older than the field: upgrade it'
                    rule: '!has(oldSelf.input) || has(self.input)'
                maxItems: 6000
                type: array
                x-kubernetes-list-map-keys:
                - machineRef
                x-kubernetes-list-type: map
            type: object
        type: object
    served: true
    storage: true
    subresources:
      status: {}
