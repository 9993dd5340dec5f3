apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: backuppolicies.quorate.dev
spec:
  group: quorate.dev
  scope: Namespaced
  names:
    kind: BackupPolicy
    listKind: BackupPolicyList
    plural: backuppolicies
    singular: backuppolicy
    shortNames: [qbp]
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
          description: Whether the last backup of every guest succeeded.
        - name: Store
          type: string
          jsonPath: .spec.storeName
          description: Where the backups go.
        - name: Schedule
          type: string
          jsonPath: .spec.schedule
          description: When it runs.
        - name: Guests
          type: integer
          jsonPath: .status.guests
          description: How many guests it selects.
        - name: Next
          type: string
          jsonPath: .status.nextScheduleTime
          description: When it runs next.
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
      schema:
        openAPIV3Schema:
          title: BackupPolicy
          type: object
          description: Backs up all guests with certain labels by a schedule, and removes its old backups. Deleting it removes none.
          required: [spec]
          x-kubernetes-validations:
            - rule: self.metadata.name.size() <= 63
              fieldPath: .metadata.name
              message: the name is part of the names of backups; use at most 63 characters
          properties:
            apiVersion:
              type: string
              description: Version of this schema, quorate.dev/v1alpha1.
            kind:
              type: string
              description: Always BackupPolicy.
            metadata:
              type: object
              properties:
                name:
                  type: string
            spec:
              title: BackupPolicySpec
              type: object
              required: [guestSelector, storeName]
              description: Which guests are backed up, where and when.
              properties:
                guestSelector:
                  title: LabelSelector
                  type: object
                  description: Labels of the Guests that it is for. {} selects all of the namespace. Several policies may select one guest.
                  properties:
                    matchLabels:
                      type: object
                      maxProperties: 16
                      description: 'Labels that it must have, each with its value, for example {tier: web}. Default: none.'
                      x-kubernetes-validations:
                        - rule: self.all(key, key.matches('^([a-z0-9]([a-z0-9.-]*[a-z0-9])?/)?[A-Za-z0-9]([A-Za-z0-9_.-]*[A-Za-z0-9])?$'))
                          message: >-
                            one of these is not the name of a label; write them as kubectl get --show-labels shows them, such as tier or topology.kubernetes.io/zone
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
                      description: 'More that must all be true of its labels. Default: nothing more.'
                      items:
                        title: LabelRequirement
                        type: object
                        required: [key, operator]
                        description: One condition on a label.
                        x-kubernetes-validations:
                          - rule: '!(self.operator in [''In'', ''NotIn'']) || (has(self.values) && self.values.size() > 0)'
                            fieldPath: .values
                            message: In and NotIn compare the label with values; write at least one, or use Exists or DoesNotExist
                          - rule: self.operator in ['In', 'NotIn'] || !has(self.values) || self.values.size() == 0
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
                              In: the label has one of the values. NotIn: it has none of them, or there is no such label. Exists: there is such a label,
                              whatever its value. DoesNotExist: the label is absent.
                          values:
                            type: array
                            maxItems: 64
                            x-kubernetes-list-type: atomic
                            description: 'The values. Default: none.'
                            items:
                              type: string
                              maxLength: 63
                              description: One value.
                              x-kubernetes-validations:
                                - rule: self.matches('^([A-Za-z0-9]([A-Za-z0-9_.-]*[A-Za-z0-9])?)?$')
                                  message: no label has such a value; use letters, digits and inner hyphens, dots and underscores
                storeName:
                  type: string
                  maxLength: 253
                  description: The BackupStore.
                  x-kubernetes-validations:
                    - rule: self.matches('^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$')
                      message: not the name of a BackupStore; use lower-case letters, digits and inner hyphens
                schedule:
                  type: string
                  minLength: 1
                  default: "02:00"
                  maxLength: 128
                  description: >-
                    When it runs, a calendar event such as "02:00", "sat 03:00" or "*-*-01 04:00". Missed runs are made up for by one. Default 02:00.
                timeZone:
                  type: string
                  minLength: 1
                  maxLength: 64
                  default: UTC
                  description: Time zone of the schedule, for example Europe/Berlin. Default UTC.
                  x-kubernetes-validations:
                    - rule: self.matches('^(UTC|GMT|[A-Za-z]+(/[A-Za-z0-9_+-]+)+)$')
                      message: not a time zone; write its name, such as UTC or Europe/Berlin
                retention:
                  title: BackupRetention
                  type: object
                  minProperties: 1
                  x-kubernetes-validations:
                    - rule: >-
                        (has(self.last) && self.last > 0) ||
                        (has(self.daily) && self.daily > 0) ||
                        (has(self.weekly) && self.weekly > 0) ||
                        (has(self.monthly) && self.monthly > 0) ||
                        (has(self.yearly) && self.yearly > 0)
                      message: all numbers are 0, which would keep nothing; set at least one above 0, or omit retention to keep all
                  description: 'What any rule keeps stays, and so does the newest backup of each guest. Default: all are kept.'
                  properties:
                    last:
                      type: integer
                      format: int32
                      minimum: 0
                      maximum: 1000
                      description: 'The newest so many. Default: none.'
                    daily:
                      type: integer
                      format: int32
                      minimum: 0
                      maximum: 1000
                      description: 'The newest of each of so many days that have one. Default: none.'
                    weekly:
                      type: integer
                      format: int32
                      minimum: 0
                      maximum: 1000
                      description: 'The same for weeks. Default: none.'
                    monthly:
                      type: integer
                      format: int32
                      minimum: 0
                      maximum: 1000
                      description: 'The same for months. Default: none.'
                    yearly:
                      type: integer
                      format: int32
                      minimum: 0
                      maximum: 1000
                      description: 'The same for years. Default: none.'
                bandwidth:
                  type: string
                  minLength: 1
                  maxLength: 24
                  description: 'Bytes that each backup may upload in a second, with the unit, for example 50M. Default: no limit.'
                  x-kubernetes-validations:
                    - rule: self.matches('^[0-9]+([kMGTP]|[KMGTP]i)?$') && isQuantity(self) && !quantity(self).isLessThan(quantity('100k'))
                      message: not a whole number of bytes in a second, at least 100k; write it as in 50M
                    - rule: '!self.matches(''^[0-9]+([kMGTP]|[KMGTP]i)?$'') || !isQuantity(self) || !quantity(self).isGreaterThan(quantity(''1T''))'
                      message: more than any network carries; write at most 1T, or leave it out for no limit
                suspend:
                  type: boolean
                  default: false
                  description: No backups are begun. Default false.
            status:
              title: BackupPolicyStatus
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
                  description: How many guests it selects.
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
                  description: When it was last due.
                nextScheduleTime:
                  type: string
                  format: date-time
                  description: When it is due next.
                conditions:
                  type: array
                  maxItems: 32
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [type]
                  description: 'Ready: it can run, and the last backup of each guest succeeded. Fresh: no backup is six hours overdue. RemovalPending, if present: a shorter retention waits.'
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
                        enum: ['True', 'False', Unknown]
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
