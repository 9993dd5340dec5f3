apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: replicationpolicies.quorate.dev
spec:
  group: quorate.dev
  scope: Namespaced
  names:
    kind: ReplicationPolicy
    listKind: ReplicationPolicyList
    plural: replicationpolicies
    singular: replicationpolicy
    shortNames: [qrp]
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
          description: Whether every guest has its copies.
        - name: Guests
          type: integer
          jsonPath: .status.guests
          description: How many guests it has.
        - name: Covered
          type: integer
          jsonPath: .status.covered
          description: How many of them have all their copies.
        - name: Stale
          type: integer
          jsonPath: .status.stale
          description: How many of them have a copy that is too old.
        - name: Schedule
          type: string
          jsonPath: .spec.schedule
          priority: 1
          description: When it copies.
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
          title: ReplicationPolicy
          type: object
          description: >-
            Replicates all guests with certain labels: it chooses the target nodes, and makes a ReplicationJob for each guest and target. Jobs that
            were made by hand are not touched.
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
              description: Always ReplicationPolicy.
            metadata:
              type: object
              properties:
                name:
                  type: string
            spec:
              title: ReplicationPolicySpec
              type: object
              required: [guestSelector]
              description: Which guests are copied, where and when.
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
                targets:
                  title: ReplicationTargets
                  type: object
                  default: {}
                  description: >-
                    Which nodes get the copies. Default: one other node for each guest. They are chosen for each guest so that the guests of one node have their copies on many others, and stay as long as
                    they fit.
                  properties:
                    count:
                      type: integer
                      format: int32
                      minimum: 1
                      maximum: 8
                      default: 1
                      description: On how many other nodes each guest has a copy. Default 1. Jobs that were made by hand count.
                    topologyKey:
                      type: string
                      minLength: 1
                      maxLength: 317
                      description: >-
                        Label of the ClusterNodes that locates a node, for example topology.kubernetes.io/zone. The guest and its copies are spread over its
                        values as far as there are nodes. Nodes without the label count as one place. Default: none, every node is a place of its own.
                      x-kubernetes-validations:
                        - rule: self.matches('^([a-z0-9]([a-z0-9.-]*[a-z0-9])?/)?[A-Za-z0-9]([A-Za-z0-9_.-]*[A-Za-z0-9])?$')
                          message: not the name of a label; write it as kubectl get --show-labels shows it, such as tier or topology.kubernetes.io/zone
                    nodeSelector:
                      title: LabelSelector
                      type: object
                      description: "Labels of the ClusterNodes that may get copies. Default: all nodes."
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
                  minLength: 1
                  maxLength: 128
                  default: "*/15"
                  description: >-
                    When it runs, a calendar event: days and times, where a bare number is minutes. Default */15, every 15 minutes. Others: "*/5",
                    "22:30", "mon..fri 8..17:0/15", "sat 3:00", hourly, daily, weekly. Missed runs are made up for by one. "quorate schedule" prints
                    what a schedule means. A job begins up to 5 minutes later, always by the same delay, so that not all jobs begin at once.
                  x-kubernetes-validations:
                    # Words and signs of a schedule, in their order. What the grammar refuses beyond that is told by the condition Ready.
                    - rule: >-
                        !self.matches('^ *$') &&
                        self.lowerAscii().matches('^ *((minute|hour|dai|week|month|quarter|semi-?annual|year|annual)ly|((sun|mon|tue|wed|thu|fri|sat)[a-z.,]*)?( *[0-9*/][0-9*:,./-]*)*)( +utc)? *$')
                      messageExpression: >-
                        self.lowerAscii().matches('(mon|tue|wed|thu|fri|sat|sun)[a-z]*-[a-z]') ?
                        'days are not joined by a hyphen; write two dots, as in "mon..fri"' :
                        self.lowerAscii().matches(' [a-z]+/[a-z]| [a-z]{1,2}[ecsdm]t *$') ?
                        'a time zone does not belong into the schedule; remove it, and set timeZone, such as Europe/Berlin' :
                        self.lowerAscii().matches('ly +[0-9*]') ?
                        'a word such as daily stands alone; write "3:30" for every day at that time, or "mon 3:30" for every week' :
                        'not a schedule; write days and times, such as "*/15" for every 15 minutes, "22:30" or "mon..fri 8..17:0/15"'
                      message: not a schedule; write days and times, such as "*/15" for every 15 minutes, "22:30" or "mon..fri 8..17:0/15"
                    - rule: "!self.matches('/(6[1-9]|[7-9][0-9]|[1-9][0-9]{2,})[^-]*$')"
                      message: >-
                        a repetition restarts with each hour or day, so it is at most 60; write "*/30", "*/2:00" for every two hours, or a list such as "0,8,16:30"
                    - rule: "!self.matches('^ *([^ ]+ +){4,}[^ ]+ *$')"
                      message: >-
                        too many words, as in a line of cron; write days and times, such as "3:00" for every day at three, "*/15" or
                        "mon..fri 8..17:0/15"
                    - rule: "!self.matches('(^|[ .,])(2[4-9]|[3-9][0-9]|[0-9]{3,}):') && !self.matches(':([6-9][0-9]|[0-9]{3,})')"
                      message: no clock shows this; hours go from 0 to 23 and minutes from 0 to 59, as in "22:30"
                timeZone:
                  type: string
                  minLength: 1
                  maxLength: 64
                  default: UTC
                  description: Time zone of the schedule, for example Europe/Berlin. Default UTC.
                  x-kubernetes-validations:
                    - rule: self.matches('^(UTC|GMT|[A-Za-z]+(/[A-Za-z0-9_+-]+)+)$')
                      message: not a time zone; write its name, such as UTC or Europe/Berlin
                bandwidth:
                  type: string
                  minLength: 1
                  maxLength: 24
                  description: "Bytes that the job may send in a second, with the unit, for example 50M. Default: no limit."
                  x-kubernetes-validations:
                    - rule: self.matches('^[0-9]+([kMGTP]|[KMGTP]i)?$') && isQuantity(self) && !quantity(self).isLessThan(quantity('100k'))
                      message: not a whole number of bytes in a second, at least 100k; write it as in 50M
                    - rule: "!self.matches('^[0-9]+([kMGTP]|[KMGTP]i)?$') || !isQuantity(self) || !quantity(self).isGreaterThan(quantity('1T'))"
                      message: more than any network carries; write at most 1T, or leave it out for no limit
                intervalSeconds:
                  type: integer
                  format: int32
                  minimum: 5
                  maximum: 3600
                  description: >-
                    Seconds from one run to the next, in place of the schedule. A run is skipped when nothing was written, and the copy still counts as current.
                    The status is written once a minute. Default: none, so the schedule counts.
                mode:
                  type: string
                  enum: [Asynchronous, Synchronous]
                  description: >-
                    Synchronous: besides the runs, each write completes only when the target has it too. For one target of a machine with the driver
                    QEMU; see the job's condition InSync. Default Asynchronous.
                onTargetFailure:
                  type: string
                  enum: [Continue, Pause]
                  description: >-
                    What a guest does when its synchronous target fails. Continue: it writes alone, once that is recorded. Pause: it waits until the
                    target is in sync again, and a failover that would lose writes needs consent. Default Continue.
                suspend:
                  type: boolean
                  default: false
                  description: Do not run by schedule, or synchronously. Default false. A run that is under way is finished.
                existingSnapshots:
                  type: string
                  enum: [Skip, Send, Refuse]
                  description: >-
                    What a first copy does with the snapshots that a volume has already. Skip: they stay on the source. Send: the target gets them
                    too. Refuse: no first copy is made while a volume has snapshots that no job made. Default Skip.
                emptySnapshotsOfOthers:
                  type: string
                  enum: [Keep, Remove]
                  description: >-
                    What happens to a snapshot that another tool makes of the copy, and that equals the last replicated one. Keep: it stays, and the
                    log names it. Remove: the next run destroys it; that needs ZFS in the kernel. Default Keep.
                retention:
                  title: Retention
                  type: object
                  default: {}
                  description: "Snapshots that are kept beyond the one that the next run needs. Default: none."
                  properties:
                    source:
                      title: RetentionPolicy
                      type: object
                      default: {}
                      description: On the node that sends.
                      properties:
                        last:
                          type: integer
                          format: int32
                          minimum: 0
                          maximum: 1000
                          default: 0
                          description: How many of the newest are kept. Default 0.
                        grid:
                          type: string
                          maxLength: 128
                          description: >-
                            Intervals in which one snapshot each is kept, joined by |, for example 24x1h|7x1d|4x1w. Default: none.
                            7x1d keeps the first snapshot of each of the last 7 days (UTC) that have one.
                          x-kubernetes-validations:
                            - rule: self.matches('^[1-9][0-9]{0,3}x[1-9][0-9]{0,3}[mhdw]([|][1-9][0-9]{0,3}x[1-9][0-9]{0,3}[mhdw])*$')
                              message: not a grid; write count x interval joined by |, such as 24x1h|7x1d
                    target:
                      title: RetentionPolicy
                      type: object
                      default: {}
                      description: On the node that receives.
                      properties:
                        last:
                          type: integer
                          format: int32
                          minimum: 0
                          maximum: 1000
                          default: 0
                          description: How many of the newest are kept. Default 0.
                        grid:
                          type: string
                          maxLength: 128
                          description: >-
                            Intervals in which one snapshot each is kept, joined by |, for example 24x1h|7x1d|4x1w. Default: none.
                            7x1d keeps the first snapshot of each of the last 7 days (UTC) that have one.
                          x-kubernetes-validations:
                            - rule: self.matches('^[1-9][0-9]{0,3}x[1-9][0-9]{0,3}[mhdw]([|][1-9][0-9]{0,3}x[1-9][0-9]{0,3}[mhdw])*$')
                              message: not a grid; write count x interval joined by |, such as 24x1h|7x1d
                maxDataAgeSeconds:
                  type: integer
                  format: int32
                  minimum: 60
                  maximum: 31536000
                  description: >-
                    How old a copy may be, in seconds. A failover to an older one waits for the lost node, or for your consent (kubectl quorate consent),
                    and the condition Fresh and an alert report it. Choose more than the time between two runs. Default: failovers accept two periods
                    and five minutes.
                removalDelaySeconds:
                  type: integer
                  format: int32
                  minimum: 0
                  maximum: 2592000
                  default: 86400
                  description: >-
                    How long a job keeps running when no policy selects its guest any more, or the policy asks for fewer or other copies. Then it is deleted
                    with its copy. So a mistake can be corrected before anything is lost. Default 86400, a day.
            status:
              title: ReplicationPolicyStatus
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
                  description: Guests that it has. Guests without a volume that can be replicated do not count.
                covered:
                  type: integer
                  format: int32
                  description: Those that have complete copies on as many nodes as requested.
                stale:
                  type: integer
                  format: int32
                  description: Those with a copy that is older than spec.maxDataAgeSeconds, or missing for that long.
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
                    Current conditions: Ready (every guest has its copies), Fresh (no copy is older than
                    spec.maxDataAgeSeconds), RemovalPending (jobs that no policy asks for any more will be deleted; the message has the time).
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
