apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: hapolicies.quorate.dev
spec:
  group: quorate.dev
  scope: Namespaced
  names:
    kind: HAPolicy
    listKind: HAPolicyList
    plural: hapolicies
    singular: hapolicy
    shortNames: [qhap]
    categories: [quorate]
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - name: Ready
          type: string
          jsonPath: .status.conditions[?(@.type=="Ready")].status
          description: Whether every guest is in the requested state.
        - name: Guests
          type: integer
          jsonPath: .status.guests
          description: How many guests it has.
        - name: Guests-Ready
          type: integer
          jsonPath: .status.ready
          description: How many of them are in the requested state.
        - name: State
          type: string
          jsonPath: .spec.state
          description: The requested state.
        - name: Overlapping
          type: integer
          jsonPath: .status.overlapping
          priority: 1
          description: How many guests it leaves to other policies.
        - name: Reason
          type: string
          jsonPath: .status.conditions[?(@.type=="Ready")].reason
          priority: 1
          description: Why it is not ready.
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
      schema:
        openAPIV3Schema:
          title: HAPolicy
          type: object
          description: >-
            Puts all guests with certain labels under HA: it makes an HAResource for each. HAResources that were made by hand are not touched.
            A guest that has run and is stopped stays stopped. Deleting the policy takes its guests out of HA after a day, and does not touch them.
          required: [spec]
          x-kubernetes-validations:
            - rule: self.metadata.name.size() <= 63
              fieldPath: .metadata.name
              message: the name is the value of a label on all that the policy makes; use at most 63 characters
          properties:
            apiVersion:
              type: string
              description: Version of this schema, quorate.dev/v1alpha1.
            kind:
              type: string
              description: Always HAPolicy.
            metadata:
              type: object
              properties:
                name:
                  type: string
            spec:
              title: HAPolicySpec
              type: object
              required: [guestSelector]
              description: Which guests are under HA, and what is wanted of each. Most fields are those of an HAResource.
              properties:
                guestSelector:
                  title: LabelSelector
                  type: object
                  description: >-
                    Labels of the Guests that it is for. {} selects all of the namespace.
                  properties:
                    matchLabels:
                      type: object
                      maxProperties: 16
                      description: "Labels that it must have, each with its value, for example {tier: web}. Default: none."
                      x-kubernetes-validations:
                        - rule: self.all(key, key.matches('^([a-z0-9]([a-z0-9.-]*[a-z0-9])?/)?[A-Za-z0-9]([A-Za-z0-9_.-]*[A-Za-z0-9])?$'))
                          message: one of these is not the name of a label; write them as kubectl get --show-labels shows them, such as tier or topology.kubernetes.io/zone
                      additionalProperties:
                        type: string
                        maxLength: 63
                        description: One value.
                        x-kubernetes-validations:
                          - rule: self.matches('^([A-Za-z0-9]([A-Za-z0-9_.-]*[A-Za-z0-9])?)?$')
                            message: no label has such a value; use letters, digits and inner hyphens, dots and underscores
                    matchExpressions:
                      type: array
                      maxItems: 16
                      x-kubernetes-list-type: atomic
                      description: "More that must all be true of its labels. Default: nothing more."
                      items:
                        title: LabelRequirement
                        type: object
                        required: [key, operator]
                        description: One condition on a label.
                        x-kubernetes-validations:
                          - rule: "!(self.operator in ['In', 'NotIn']) || (has(self.values) && self.values.size() > 0)"
                            fieldPath: .values
                            message: In and NotIn compare the label with values; write at least one, or use Exists or DoesNotExist
                          - rule: "self.operator in ['In', 'NotIn'] || !has(self.values) || self.values.size() == 0"
                            fieldPath: .values
                            message: Exists and DoesNotExist do not look at values; leave them out, or use In or NotIn
                        properties:
                          key:
                            type: string
                            minLength: 1
                            maxLength: 317
                            description: Name of the label.
                            x-kubernetes-validations:
                              - rule: self.matches('^([a-z0-9]([a-z0-9.-]*[a-z0-9])?/)?[A-Za-z0-9]([A-Za-z0-9_.-]*[A-Za-z0-9])?$')
                                message: not the name of a label; write it as kubectl get --show-labels shows it, such as tier or topology.kubernetes.io/zone
                          operator:
                            title: LabelOperator
                            type: string
                            enum: [In, NotIn, Exists, DoesNotExist]
                            description: >-
                              In: the label has one of the values. NotIn: it has none of them, or there is no such label. Exists: there is such a label, whatever
                              its value. DoesNotExist: the label is absent.
                          values:
                            type: array
                            maxItems: 64
                            x-kubernetes-list-type: atomic
                            description: "The values. Default: none."
                            items:
                              type: string
                              maxLength: 63
                              description: One value.
                              x-kubernetes-validations:
                                - rule: self.matches('^([A-Za-z0-9]([A-Za-z0-9_.-]*[A-Za-z0-9])?)?$')
                                  message: no label has such a value; use letters, digits and inner hyphens, dots and underscores
                priority:
                  type: integer
                  format: int32
                  minimum: -1000
                  maximum: 1000
                  description: >-
                    Of several policies that select a guest, the one with the highest priority has it. Among equal ones, the stronger protection decides,
                    and then the first name. Default 0.
                removalDelaySeconds:
                  type: integer
                  format: int32
                  minimum: 0
                  maximum: 2592000
                  description: >-
                    How long a guest keeps its HAResource when no policy selects it any more, so that a mistake can be corrected. Default 86400, a day.
                state:
                  title: RequestedState
                  type: string
                  enum: [Started, Stopped, Disabled, Ignored]
                  default: Started
                  description: >-
                    Started: keep it running, somewhere. Stopped: keep it stopped, and move it off dead nodes. Disabled: stop it and leave it; also the way
                    out of the state Error. Ignored: as if it were not under HA. Default Started.
                groupName:
                  type: string
                  minLength: 1
                  maxLength: 63
                  description: "Name of an HAGroup with its preferred nodes. Default: none, all nodes are equal."
                  x-kubernetes-validations:
                    - rule: self.matches('^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$')
                      message: not the name of an HAGroup; write it as kubectl get hagroups shows it, such as fast-nodes
                maxRestarts:
                  type: integer
                  format: int32
                  minimum: 0
                  maximum: 100
                  default: 1
                  description: How often it is started again on the same node after a failed start or a crash. Default 1.
                maxRelocations:
                  type: integer
                  format: int32
                  minimum: 0
                  maximum: 100
                  default: 1
                  description: >-
                    To how many other nodes it is moved when it does not start, or keeps crashing. Default 1. Nodes that were tried are not tried again; the count
                    is reset after a successful start, or after crashes, when it has run for five minutes.
                recoveryPriority:
                  type: integer
                  format: int32
                  minimum: -1000
                  maximum: 1000
                  default: 0
                  description: >-
                    Who comes first when guests wait for each other: when a lost host's guests get new nodes, and when a host has more guests to start
                    or move than it does at once (ha.maxWorkers of the Cluster). The higher, the earlier; equal ones by name. Default 0.
                maxDataAgeSeconds:
                  type: integer
                  format: int64
                  minimum: 1
                  maximum: 31536000
                  description: >-
                    For a guest with local disks: how much of what it wrote last may be lost when its node is lost, in seconds. If all copies are older, it
                    waits for its node, or for your consent (kubectl quorate consent). Choose more than the time between two runs of its ReplicationJob.
                    If that job has a limit too, the lower one applies. Default: two periods of the job, and five minutes.
                failoverPolicy:
                  title: FailoverPolicy
                  type: string
                  enum: [PreferData, PreferAvailability]
                  description: >-
                    PreferData: without your consent, it loses writes only if it was running when its host vanished, and an active ReplicationJob has a recent
                    copy. PreferAvailability, for a disposable guest: it starts from the newest reachable disks, also after an orderly stop or a storage
                    failure, and only maxDataAgeSeconds limits their age. Default PreferData.
                failback:
                  title: Failback
                  type: string
                  enum: [Automatic, Never]
                  default: Automatic
                  description: Whether guests go back to a better node when one comes back. Default Automatic.
                stopTimeoutSeconds:
                  type: integer
                  format: int32
                  minimum: 0
                  maximum: 3600
                  default: 60
                  description: Seconds that the guest has to shut down before its power is cut. 0 cuts it at once. Default 60, which counts as unset, and defers to stopTimeoutSeconds of the Guest.
            status:
              title: HAPolicyStatus
              type: object
              default: { observedGeneration: -1 }
              description: How far it is. Written by the policy controller.
              properties:
                observedGeneration:
                  type: integer
                  format: int64
                  description: The metadata.generation of the spec that this status answers.
                guests:
                  type: integer
                  format: int32
                  description: Guests that it has.
                ready:
                  type: integer
                  format: int32
                  description: Those whose HAResource is Ready.
                overlapping:
                  type: integer
                  format: int32
                  description: Guests that it selects and that another policy has.
                conditions:
                  type: array
                  maxItems: 32
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [type]
                  description: >-
                    Current conditions: Ready (the HAResource of every guest is Ready).
                  items:
                    title: Condition
                    type: object
                    required: [type, status, reason, message, lastTransitionTime]
                    description: One condition.
                    properties:
                      type:
                        type: string
                        minLength: 1
                        maxLength: 63
                        description: Which condition.
                      status:
                        type: string
                        enum: ["True", "False", Unknown]
                        description: Whether it holds.
                      observedGeneration:
                        type: integer
                        format: int64
                        minimum: 0
                        description: The metadata.generation for which it was found.
                      lastTransitionTime:
                        type: string
                        format: date-time
                        description: When its status last changed.
                      reason:
                        type: string
                        minLength: 1
                        maxLength: 63
                        description: Machine-readable reason, in CamelCase.
                      message:
                        type: string
                        maxLength: 4096
                        description: Why, and what to do, for people.
