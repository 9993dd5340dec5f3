# Made from crds/ by hack/charts/generate.ts; edit it there.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: migrations.quorate.dev
spec:
  group: quorate.dev
  scope: Namespaced
  names:
    kind: Migration
    listKind: MigrationList
    plural: migrations
    singular: migration
    shortNames:
      - qmig
      - mig
    categories:
      - quorate
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - name: Guest
          type: string
          jsonPath: .spec.guestName
          description: The guest that moves.
        - name: From
          type: string
          jsonPath: .status.sourceNodeName
          description: Where it was.
        - name: To
          type: string
          jsonPath: .spec.targetNodeName
          description: Where it goes.
        - name: State
          type: string
          jsonPath: .status.state
          description: How far it is.
        - name: Reason
          type: string
          jsonPath: .status.conditions[?(@.type=="Succeeded")].reason
          description: Why it waits or failed.
        - name: Mode
          type: string
          jsonPath: .status.mode
          priority: 1
          description: How it moves.
        - name: Downtime-ms
          type: integer
          jsonPath: .status.downtimeMilliseconds
          priority: 1
          description: Milliseconds for which the guest was paused.
        - name: Message
          type: string
          jsonPath: .status.conditions[?(@.type=="Succeeded")].message
          priority: 1
          description: What it waits for, or what went wrong and what to do.
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
      schema:
        openAPIV3Schema:
          title: Migration
          type: object
          description: >-
            Moves a guest to another node, once. It succeeds or fails once, and is removed an hour later. Make a new one for the next move. Each guest
            has one move at a time: further Migrations wait, the oldest first. Delete a Migration to cancel it: the guest stays on its node, or is
            started there again. Once it belongs to the target, it stays there.
          required:
            - spec
          properties:
            apiVersion:
              type: string
              description: Version of this schema, quorate.dev/v1alpha1.
            kind:
              type: string
              description: Always Migration.
            metadata:
              type: object
            spec:
              title: MigrationSpec
              type: object
              required:
                - guestName
                - targetNodeName
              description: Which guest goes where. Cannot change.
              x-kubernetes-validations:
                - rule: oldSelf.?guest.hasValue() || (oldSelf.?target.hasValue() || (self == oldSelf))
                  reason: FieldValueForbidden
                  message: a migration cannot change after it was created; delete it, and create another with a new name
                - rule: '!has(self.network) || has(self.type)'
                  fieldPath: .type
                  reason: FieldValueRequired
                  messageExpression: '''the network '' + self.network + '' needs a type; give Secure, or Insecure if nobody else can reach it'''
                  message: a network needs a type; give Secure, or Insecure if nobody else can reach it
                - rule: '!has(self.force) || self.mode != ''Live'''
                  fieldPath: .force
                  reason: FieldValueForbidden
                  message: a forced migration takes the guest from a dead node, where nothing can move live; remove force, or use mode Auto or Relocate
              properties:
                guestName:
                  type: string
                  minLength: 1
                  maxLength: 40
                  description: Name of the Guest.
                  x-kubernetes-validations:
                    - rule: self.matches('^[a-z0-9]([a-z0-9-]*[a-z0-9])?$')
                      message: not the name of a Guest; write it as kubectl get guests shows it, such as web1
                targetNodeName:
                  type: string
                  minLength: 1
                  maxLength: 63
                  description: Name of the ClusterNode it goes to.
                  x-kubernetes-validations:
                    - rule: self.matches('^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$')
                      message: not the name of a ClusterNode; write it as kubectl get clusternodes shows it, such as n1
                mode:
                  title: MigrationMode
                  type: string
                  enum:
                    - Auto
                    - Live
                    - Relocate
                  default: Auto
                  description: >-
                    Live: while it runs. Relocate: stop, move, start. Auto: according to the Guest's migrationPolicy, by default live if possible.
                    Default Auto.
                onLiveUnavailable:
                  title: OnLiveUnavailable
                  type: string
                  enum:
                    - Fail
                    - Relocate
                  default: Fail
                  description: >-
                    What mode Live does when the guest cannot move while it runs. Fail: nothing; the Migration fails (LiveUnavailable). Relocate: the
                    guest is stopped for the move, unless its migrationPolicy is LiveOnly. Default Fail.
                bandwidth:
                  type: string
                  minLength: 1
                  maxLength: 24
                  description: 'Bytes that a live migration may send in a second, with the unit, for example 50M. Default: the limits of the hosts and links.'
                  x-kubernetes-validations:
                    - rule: >-
                        self.matches('^[0-9]+([kMG]|[KMG]i)?$') && isQuantity(self) && !quantity(self).isLessThan(quantity('100k')) &&
                        !quantity(self).isGreaterThan(quantity('1T'))
                      message: not a whole number of bytes in a second, from 100k to 1000G; write it as in 50M
                maxDowntimeMilliseconds:
                  type: integer
                  format: int32
                  minimum: 1
                  maximum: 5000
                  description: 'A live migration pauses the guest when the rest can be sent within this time. Default: 100.'
                type:
                  title: TransferType
                  type: string
                  enum:
                    - Secure
                    - Insecure
                  description: >-
                    Secure: mutual TLS. Insecure: in the clear. Default: that of the job to the target, or Cluster.spec.migration.type. Required with
                    network.
                network:
                  type: string
                  maxLength: 49
                  description: >-
                    Network for the data as CIDR; both nodes need an address in it. Default: that of the job to the target, or
                    Cluster.spec.migration.network.
                  x-kubernetes-validations:
                    - rule: isCIDR(self)
                      message: not a network; write it as address and prefix length, such as 10.7.0.0/24
                    - rule: '!isCIDR(self) || cidr(self) == cidr(self).masked()'
                      message: this is the address of a host with its prefix length; write the network, with the bits after the prefix zero
                    - rule: '!self.matches(''/[0-7]$|[.][0-9]+/32$|/128$'')'
                      message: no network that hosts can share; write one with a prefix length from 8 to 31, or for IPv6 from 8 to 127
                    - rule: >-
                        self.matches('/[0-7]$|[.][0-9]+/32$|/128$') ||
                        !self.lowerAscii().matches('^((0|127|22[4-9]|2[3-5][0-9])[.]|(::|0+:|fe[89ab][0-9a-f]:|ff[0-9a-f]{2}:))')
                      message: >-
                        hosts do not reach each other by addresses in here (loopback, link-local, multicast or reserved); write the network that they
                        share, such as 10.6.0.0/24 or fd00:6::/64
                force:
                  title: MigrationForce
                  type: object
                  required:
                    - acceptDataAgeSeconds
                  description: >-
                    Take the guest from a node that is proven off, from its last replica on the target. Default: absent; then a migration needs its
                    source. What was written after that replica stays on the old node, as a RecoveryPoint. It also takes a guest that is not under HA,
                    and starts it. That needs "kubectl quorate confirm-off", or the confirmation of a fence device.
                  properties:
                    acceptDataAgeSeconds:
                      type: integer
                      format: int64
                      minimum: 0
                      maximum: 315360000
                      description: The oldest replica you accept, in seconds before this Migration was made; an older one is refused.
                ttlSecondsAfterFinished:
                  type: integer
                  format: int32
                  minimum: 0
                  maximum: 31536000
                  default: 3600
                  description: Seconds after its end when this object is removed. Default 3600.
                target:
                  type: string
                  minLength: 1
                  maxLength: 63
                  description: Deprecated; write targetNodeName.
                  x-kubernetes-validations:
                    - rule: oldSelf.hasValue()
                      optionalOldSelf: true
                      message: 'target is a former name; write targetNodeName, or run: kubectl quorate upgrade -f FILE'
                guest:
                  type: string
                  minLength: 1
                  maxLength: 40
                  description: Deprecated; write guestName.
                  x-kubernetes-validations:
                    - rule: oldSelf.hasValue()
                      optionalOldSelf: true
                      message: 'guest is a former name; write guestName, or run: kubectl quorate upgrade -f FILE'
            status:
              title: MigrationStatus
              type: object
              description: How far it is. Written by the controllers.
              properties:
                observedGeneration:
                  type: integer
                  format: int64
                  description: The metadata.generation of the spec that this status answers.
                state:
                  title: MigrationState
                  type: string
                  enum:
                    - Pending
                    - Running
                    - Succeeded
                    - Failed
                  description: >-
                    Pending: it waits. Running: the guest moves, or starts on the target. Succeeded: it is on the target as its HAResource wants it.
                    Failed: it is not. The condition Succeeded gives the cause.
                mode:
                  type: string
                  enum:
                    - Live
                    - Relocate
                  description: How it moves or moved.
                phase:
                  type: string
                  enum:
                    - Preparing
                    - Disks
                    - Memory
                    - Switchover
                    - HandedOver
                  description: Of a live migration that is under way. From HandedOver on, it cannot be cancelled.
                sourceNodeName:
                  type: string
                  maxLength: 63
                  description: The node the guest was on.
                startTime:
                  type: string
                  format: date-time
                  description: When it began to move.
                completionTime:
                  type: string
                  format: date-time
                  description: When it ended.
                downtimeMilliseconds:
                  type: integer
                  format: int64
                  description: Milliseconds for which the guest was paused in a live migration.
                ageOfDataSeconds:
                  type: integer
                  format: int64
                  description: With force, how old the replica on the target was when this Migration was made.
                progress:
                  title: TransferProgress
                  type: object
                  description: How far a transfer is.
                  properties:
                    bytes:
                      type: integer
                      format: int64
                      description: Bytes sent.
                    total:
                      type: integer
                      format: int64
                      description: Bytes to send as far as known.
                    bytesPerSecond:
                      type: integer
                      format: int64
                      description: Rate.
                    etaSeconds:
                      type: integer
                      format: int64
                      description: Seconds that the present volume will still take, where its total is known.
                conditions:
                  type: array
                  maxItems: 32
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - type
                  description: >-
                    Succeeded. Unknown: it waits or runs. True: the guest is on the target. False: it failed. Reason and message say why, and what to
                    do. Live, only as False: why a running machine is stopped for the move.
                  items:
                    title: Condition
                    type: object
                    required:
                      - type
                      - status
                      - reason
                      - message
                      - lastTransitionTime
                    description: One condition.
                    properties:
                      type:
                        type: string
                        minLength: 1
                        maxLength: 63
                        description: Which condition.
                      status:
                        type: string
                        enum:
                          - 'True'
                          - 'False'
                          - Unknown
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
                message:
                  type: string
                  description: 'Deprecated; remove it: it is not reported.'
                  x-kubernetes-validations:
                    - rule: oldSelf.hasValue()
                      optionalOldSelf: true
                      message: 'message is a former name; remove it: it is not reported, or run: kubectl quorate upgrade -f FILE'
                reason:
                  type: string
                  description: 'Deprecated; remove it: it is not reported.'
                  x-kubernetes-validations:
                    - rule: oldSelf.hasValue()
                      optionalOldSelf: true
                      message: 'reason is a former name; remove it: it is not reported, or run: kubectl quorate upgrade -f FILE'
                finishedAt:
                  type: string
                  format: date-time
                  description: Deprecated; write completionTime.
                  x-kubernetes-validations:
                    - rule: oldSelf.hasValue()
                      optionalOldSelf: true
                      message: 'finishedAt is a former name; write completionTime, or run: kubectl quorate upgrade -f FILE'
                startedAt:
                  type: string
                  format: date-time
                  description: Deprecated; write startTime.
                  x-kubernetes-validations:
                    - rule: oldSelf.hasValue()
                      optionalOldSelf: true
                      message: 'startedAt is a former name; write startTime, or run: kubectl quorate upgrade -f FILE'
                source:
                  type: string
                  maxLength: 63
                  description: Deprecated; write sourceNodeName.
                  x-kubernetes-validations:
                    - rule: oldSelf.hasValue()
                      optionalOldSelf: true
                      message: 'source is a former name; write sourceNodeName, or run: kubectl quorate upgrade -f FILE'
