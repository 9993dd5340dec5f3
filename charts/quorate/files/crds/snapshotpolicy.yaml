# Made from crds/ by hack/charts/generate.ts; edit it there.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: snapshotpolicies.quorate.dev
spec:
  group: quorate.dev
  scope: Namespaced
  names:
    kind: SnapshotPolicy
    listKind: SnapshotPolicyList
    plural: snapshotpolicies
    singular: snapshotpolicy
    shortNames: [qsp]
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
          description: The summary of all conditions.
        - name: Schedule
          type: string
          jsonPath: .spec.schedule
          description: When it takes snapshots.
        - name: Guests
          type: integer
          jsonPath: .status.guests
          description: Guests that it selects.
        - name: Last
          type: date
          jsonPath: .status.lastScheduleTime
          description: When it took snapshots last.
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
      schema:
        openAPIV3Schema:
          title: SnapshotPolicy
          type: object
          description: >-
            Takes GuestSnapshots of all guests with certain labels by a schedule, and deletes the old ones. Its snapshots have the label
            quorate.dev/policy; remove that to keep one permanently. They stay when the policy is deleted.
          required: [spec]
          x-kubernetes-validations:
            - rule: self.metadata.name.matches('^[a-z0-9]([a-z0-9-]*[a-z0-9])?$') && self.metadata.name.size() <= 40
              fieldPath: .metadata.name
              message: not a name for a SnapshotPolicy; use at most 40 lower-case letters, digits and inner hyphens
          properties:
            apiVersion:
              type: string
              description: Version of this schema, quorate.dev/v1alpha1.
            kind:
              type: string
              description: Always SnapshotPolicy.
            metadata:
              type: object
              properties:
                name:
                  type: string
            spec:
              title: SnapshotPolicySpec
              type: object
              required: [guestSelector, schedule, retention]
              description: Which guests, when, and how many snapshots stay.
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
                schedule:
                  type: string
                  maxLength: 200
                  minLength: 1
                  description: When snapshots are taken, in the format of a ReplicationJob, for example hourly, 02:00 or monthly.
                timeZone:
                  type: string
                  maxLength: 64
                  default: UTC
                  description: Time zone of the schedule, for example Europe/Berlin. Default UTC.
                  x-kubernetes-validations:
                    - rule: self.matches('^(UTC|GMT|[A-Za-z]+(/[A-Za-z0-9_+-]+)+)$')
                      message: not a time zone; write its name, such as UTC or Europe/Berlin
                suspend:
                  type: boolean
                  default: false
                  description: Take and delete no snapshots. Default false.
                retention:
                  title: SnapshotRetention
                  type: object
                  minProperties: 1
                  x-kubernetes-validations:
                    - rule: >-
                        (has(self.last) && self.last > 0) ||
                        (has(self.hourly) && self.hourly > 0) ||
                        (has(self.daily) && self.daily > 0) ||
                        (has(self.weekly) && self.weekly > 0) ||
                        (has(self.monthly) && self.monthly > 0) ||
                        (has(self.yearly) && self.yearly > 0)
                      message: all numbers are 0, which would keep nothing; set at least one above 0
                  description: Which snapshots of each guest stay. What any rule keeps stays, and so does the newest.
                  properties:
                    last:
                      type: integer
                      format: int32
                      minimum: 0
                      maximum: 1000
                      description: The newest so many. Default 0.
                    hourly:
                      type: integer
                      format: int32
                      minimum: 0
                      maximum: 1000
                      description: The newest of each of so many hours that have one. Default 0.
                    daily:
                      type: integer
                      format: int32
                      minimum: 0
                      maximum: 1000
                      description: The newest of each of so many days that have one. Default 0.
                    weekly:
                      type: integer
                      format: int32
                      minimum: 0
                      maximum: 1000
                      description: The newest of each of so many weeks that have one. Default 0.
                    monthly:
                      type: integer
                      format: int32
                      minimum: 0
                      maximum: 1000
                      description: The newest of each of so many months that have one. Default 0.
                    yearly:
                      type: integer
                      format: int32
                      minimum: 0
                      maximum: 1000
                      description: The newest of each of so many years that have one. Default 0.
            status:
              title: SnapshotPolicyStatus
              type: object
              default: { observedGeneration: -1 }
              description: Written by the controllers.
              properties:
                observedGeneration:
                  type: integer
                  format: int64
                  description: The metadata.generation of the spec that this status answers.
                guests:
                  type: integer
                  format: int32
                  description: Guests that it selects, without those that have no disks yet.
                observedRetention:
                  type: string
                  maxLength: 1024
                  description: The retention, schedule and time zone that the controller saw last, as JSON.
                retentionChangeTime:
                  type: string
                  format: date-time
                  description: When the retention last became shorter. For a day, it removes nothing that was made before.
                lastScheduleTime:
                  type: string
                  format: date-time
                  description: When it last requested snapshots.
                nextScheduleTime:
                  type: string
                  format: date-time
                  description: When it does so next.
                conditions:
                  type: array
                  maxItems: 32
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [type]
                  description: >-
                    Current conditions: Ready (the schedule is valid, and no snapshot has failed), RemovalPending (a shorter retention waits; absent otherwise).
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
