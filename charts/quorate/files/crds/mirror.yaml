# Made from crds/ by hack/charts/generate.ts; edit it there.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: mirrors.quorate.dev
spec:
  group: quorate.dev
  scope: Namespaced
  names:
    kind: Mirror
    listKind: MirrorList
    plural: mirrors
    singular: mirror
    shortNames: [qmirror]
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
        - name: Reason
          type: string
          jsonPath: .status.conditions[?(@.type=="Ready")].reason
          description: Why.
        - name: Peer
          type: string
          jsonPath: .spec.peerName
          description: Where the guests go.
        - name: Guests
          type: integer
          jsonPath: .status.guests
          description: How many guests it has.
        - name: Data
          type: date
          jsonPath: .status.oldestDataTime
          description: Age of the oldest copy.
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
      schema:
        openAPIV3Schema:
          title: Mirror
          type: object
          description: >-
            Mirrors guests to a ClusterPeer, with their definitions and HA settings. Each guest gets a GuestMirror at both sites. Deleting it stops the sending,
            and removes no data.
          required: [spec]
          x-kubernetes-validations:
            - rule: self.metadata.name.matches('^[a-z0-9]([a-z0-9-]*[a-z0-9])?$') && self.metadata.name.size() <= 40
              fieldPath: .metadata.name
              message: not a name for a Mirror; use at most 40 lower-case letters, digits and inner hyphens
          properties:
            apiVersion:
              type: string
              description: Version of this schema, quorate.dev/v1alpha1.
            kind:
              type: string
              description: Always Mirror.
            metadata:
              type: object
              properties:
                name:
                  type: string
            spec:
              title: MirrorSpec
              type: object
              required: [peerName]
              x-kubernetes-validations:
                - rule: has(self.guestNames) != has(self.guestSelector)
                  message: say which guests, with either guestNames or guestSelector
                - rule: self.peerName == oldSelf.peerName
                  fieldPath: .peerName
                  reason: FieldValueForbidden
                  message: the peer of a Mirror cannot change; make a Mirror for the other peer and delete this one
              description: Which guests are mirrored, where and when.
              properties:
                peerName:
                  type: string
                  maxLength: 40
                  description: The ClusterPeer. Cannot change.
                  x-kubernetes-validations:
                    - rule: self.matches('^[a-z0-9]([a-z0-9-]*[a-z0-9])?$')
                      message: not the name of a ClusterPeer; use lower-case letters, digits and inner hyphens
                guestNames:
                  type: array
                  maxItems: 1024
                  minItems: 1
                  x-kubernetes-list-type: set
                  description: 'The Guests. Default: those of guestSelector.'
                  items:
                    type: string
                    maxLength: 40
                    description: One Guest.
                    x-kubernetes-validations:
                      - rule: self.matches('^[a-z0-9]([a-z0-9-]*[a-z0-9])?$')
                        message: not the name of a Guest; use lower-case letters, digits and inner hyphens
                guestSelector:
                  title: LabelSelector
                  type: object
                  description: Labels of the Guests, in place of guestNames. {} selects all of the namespace.
                  properties:
                    matchLabels:
                      type: object
                      maxProperties: 16
                      description: 'Labels that it must have, each with its value, for example {tier: web}. Default: none.'
                      x-kubernetes-validations:
                        - rule: self.all(key, key.matches('^([a-z0-9]([a-z0-9.-]*[a-z0-9])?/)?[A-Za-z0-9]([A-Za-z0-9_.-]*[A-Za-z0-9])?$'))
                          message: >-
                            one of these is not the name of a label; write them as kubectl get --show-labels shows them, such as tier or
                            topology.kubernetes.io/zone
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
                priority:
                  type: integer
                  format: int32
                  minimum: -1000
                  maximum: 1000
                  description: >-
                    Of several Mirrors that select a guest, the one with the highest priority has it. Among equal ones, the shorter period decides,
                    and then the first name. Default 0.
                schedule:
                  type: string
                  minLength: 1
                  maxLength: 128
                  default: '*/15'
                  description: When the guests are sent, in the format of a ReplicationJob, such as "*/5" or "22:30". Default */15, every 15 minutes.
                  x-kubernetes-validations:
                    - rule: >-
                        !self.matches('^ *$') && self.lowerAscii().matches('^
                        *((minute|hour|dai|week|month|quarter|semi-?annual|year|annual)ly|((sun|mon|tue|wed|thu|fri|sat)[a-z.,]*)?( *[0-9*/][0-9*:,./-]*)*)(
                        +utc)? *$')
                      messageExpression: >-
                        self.lowerAscii().matches('(mon|tue|wed|thu|fri|sat|sun)[a-z]*-[a-z]') ? 'days are not joined by a hyphen; write two dots, as in
                        "mon..fri"' : self.lowerAscii().matches(' [a-z]+/[a-z]| [a-z]{1,2}[ecsdm]t *$') ? 'a time zone does not belong into the schedule; remove
                        it, and set timeZone, such as Europe/Berlin' : self.lowerAscii().matches('ly +[0-9*]') ? 'a word such as daily stands alone; write
                        "3:30" for every day at that time, or "mon 3:30" for every week' : 'not a schedule; write days and times, such as "*/15" for every 15
                        minutes, "22:30" or "mon..fri 8..17:0/15"'
                      message: not a schedule; write days and times, such as "*/15" for every 15 minutes, "22:30" or "mon..fri 8..17:0/15"
                    - rule: '!self.matches(''/(6[1-9]|[7-9][0-9]|[1-9][0-9]{2,})[^-]*$'')'
                      message: >-
                        a repetition restarts with each hour or day, so it is at most 60; write "*/30", "*/2:00" for every two hours, or a list such as
                        "0,8,16:30"
                    - rule: '!self.matches(''^ *([^ ]+ +){4,}[^ ]+ *$'')'
                      message: too many words, as in a line of cron; write days and times, such as "3:00" for every day at three, "*/15" or "mon..fri 8..17:0/15"
                    - rule: '!self.matches(''(^|[ .,])(2[4-9]|[3-9][0-9]|[0-9]{3,}):'') && !self.matches('':([6-9][0-9]|[0-9]{3,})'')'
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
                intervalSeconds:
                  type: integer
                  format: int32
                  minimum: 5
                  maximum: 3600
                  description: 'Seconds from one run to the next, in place of the schedule. Default: none, so the schedule counts.'
                bandwidth:
                  type: string
                  minLength: 1
                  maxLength: 24
                  description: 'Bytes that each guest may send in a second, with the unit, for example 50M. Default: no limit.'
                  x-kubernetes-validations:
                    - rule: self.matches('^[0-9]+([kMGTP]|[KMGTP]i)?$') && isQuantity(self) && !quantity(self).isLessThan(quantity('100k'))
                      message: not a whole number of bytes in a second, at least 100k; write it as in 50M
                    - rule: '!self.matches(''^[0-9]+([kMGTP]|[KMGTP]i)?$'') || !isQuantity(self) || !quantity(self).isGreaterThan(quantity(''1T''))'
                      message: more than any network carries; write at most 1T, or leave it out for no limit
                retention:
                  title: Retention
                  type: object
                  default: {}
                  description: 'Snapshots that are kept beyond the one that the next run needs. Default: none.'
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
                            Intervals in which one snapshot each is kept, joined by |, for example 24x1h|7x1d|4x1w. Default: none. 7x1d keeps the first snapshot
                            of each of the last 7 days (UTC) that have one.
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
                            Intervals in which one snapshot each is kept, joined by |, for example 24x1h|7x1d|4x1w. Default: none. 7x1d keeps the first snapshot
                            of each of the last 7 days (UTC) that have one.
                          x-kubernetes-validations:
                            - rule: self.matches('^[1-9][0-9]{0,3}x[1-9][0-9]{0,3}[mhdw]([|][1-9][0-9]{0,3}x[1-9][0-9]{0,3}[mhdw])*$')
                              message: not a grid; write count x interval joined by |, such as 24x1h|7x1d
                suspend:
                  type: boolean
                  default: false
                  description: Do not run by schedule. Default false. A run that is under way is finished.
                runNow:
                  type: string
                  maxLength: 64
                  description: 'Any new value starts a run at once, for example the present time. Default: none.'
                setAside:
                  type: boolean
                  default: false
                  description: Consent to start over. A copy at the peer that no difference fits becomes a RecoveryPoint there, and all is sent again. Default false.
                afterRestart:
                  title: AfterSiteRestart
                  type: string
                  enum: [WaitForPeer, Start]
                  default: WaitForPeer
                  description: >-
                    What a guest does after all hosts of its site were off. WaitForPeer: it starts when the peer or a person confirms that it was not promoted
                    meanwhile. Start: it starts, and may then run at both sites. Default WaitForPeer.
            status:
              title: MirrorStatus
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
                  description: How many guests it has.
                oldestDataTime:
                  type: string
                  format: date-time
                  description: Each copy has all that its guest wrote until then. Absent while a guest has no copy.
                conditions:
                  type: array
                  maxItems: 32
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [type]
                  description: 'One condition, Ready: all its GuestMirrors are.'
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
