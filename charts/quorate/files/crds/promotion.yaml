# Made from crds/ by hack/charts/generate.ts; edit it there.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: promotions.quorate.dev
spec:
  group: quorate.dev
  scope: Namespaced
  names:
    kind: Promotion
    listKind: PromotionList
    plural: promotions
    singular: promotion
    shortNames: [qpromote]
    categories: [quorate]
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - name: Type
          type: string
          jsonPath: .spec.type
          description: Planned or Unplanned.
        - name: Phase
          type: string
          jsonPath: .status.phase
          description: How far it is.
        - name: Reason
          type: string
          jsonPath: .status.conditions[?(@.type=="Ready")].reason
          description: Why.
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
      schema:
        openAPIV3Schema:
          title: Promotion
          type: object
          description: Makes this site the primary of mirrored guests, and starts them here in their start order. It is carried out once.
          required: [spec]
          x-kubernetes-validations:
            - rule: self.metadata.name.matches('^[a-z0-9]([a-z0-9-]*[a-z0-9])?$') && self.metadata.name.size() <= 63
              fieldPath: .metadata.name
              message: not a name for a Promotion; use at most 63 lower-case letters, digits and inner hyphens
          properties:
            apiVersion:
              type: string
              description: Version of this schema, quorate.dev/v1alpha1.
            kind:
              type: string
              description: Always Promotion.
            metadata:
              type: object
              properties:
                name:
                  type: string
            spec:
              title: PromotionSpec
              type: object
              x-kubernetes-validations:
                - rule: self == oldSelf
                  message: a Promotion cannot be changed; create another one
                - rule: has(self.guestNames) != has(self.mirrorName)
                  message: say which guests, with either guestNames or mirrorName
                - rule: self.type != 'Unplanned' || (has(self.confirmPeerIsOff) && has(self.acceptDataAgeSeconds))
                  message: an unplanned promotion loses the last writes, and runs guests twice if the peer is on; give confirmPeerIsOff and acceptDataAgeSeconds
                - rule: self.type == 'Unplanned' || !(has(self.confirmPeerIsOff) || has(self.acceptDataAgeSeconds))
                  message: a planned promotion loses nothing; leave out confirmPeerIsOff and acceptDataAgeSeconds, or set type Unplanned
              description: It cannot be changed.
              properties:
                guestNames:
                  type: array
                  maxItems: 1024
                  minItems: 1
                  x-kubernetes-list-type: set
                  description: 'The guests. Default: those of mirrorName.'
                  items:
                    type: string
                    maxLength: 40
                    description: One Guest.
                    x-kubernetes-validations:
                      - rule: self.matches('^[a-z0-9]([a-z0-9-]*[a-z0-9])?$')
                        message: not the name of a Guest; use lower-case letters, digits and inner hyphens
                mirrorName:
                  type: string
                  maxLength: 40
                  description: 'All guests of this Mirror, which may be at the peer. Default: those of guestNames.'
                  x-kubernetes-validations:
                    - rule: self.matches('^[a-z0-9]([a-z0-9-]*[a-z0-9])?$')
                      message: not the name of a Mirror; use lower-case letters, digits and inner hyphens
                type:
                  title: PromotionType
                  type: string
                  enum: [Planned, Unplanned]
                  default: Planned
                  description: >-
                    Planned: the peer stops the guests, sends the rest and hands them over. Unplanned: the peer is not asked, and what it wrote since its last run
                    is missing. Default Planned.
                confirmPeerIsOff:
                  type: string
                  maxLength: 40
                  description: 'For Unplanned: the name of the ClusterPeer, to confirm that its hosts are off. If that is not true, the guests run twice. No default.'
                  x-kubernetes-validations:
                    - rule: self.matches('^[a-z0-9]([a-z0-9-]*[a-z0-9])?$')
                      message: not the name of a ClusterPeer; use lower-case letters, digits and inner hyphens
                acceptDataAgeSeconds:
                  type: integer
                  format: int32
                  minimum: 1
                  description: 'For Unplanned: a guest whose copy is older is not promoted. No default.'
            status:
              title: PromotionStatus
              type: object
              description: Written by the controllers.
              properties:
                observedGeneration:
                  type: integer
                  format: int64
                  description: The metadata.generation of the spec that this status answers.
                phase:
                  title: PromotionPhase
                  type: string
                  enum: [Running, Completed, Failed]
                  description: 'Failed: at least one guest was not promoted, or did not start.'
                startTime:
                  type: string
                  format: date-time
                  description: When it began.
                handoverTime:
                  type: string
                  format: date-time
                  description: 'Of a planned one: when the peer began to stop the guests. They wait for each other for ten minutes from then.'
                completionTime:
                  type: string
                  format: date-time
                  description: When it was completed or failed.
                guests:
                  type: array
                  maxItems: 1024
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [name]
                  description: Its guests, in their start order.
                  items:
                    title: PromotedGuest
                    type: object
                    required: [name, phase]
                    description: One guest.
                    properties:
                      name:
                        type: string
                        maxLength: 40
                        description: The guest.
                      phase:
                        title: GuestPromotionPhase
                        type: string
                        enum: [Waiting, Preparing, Starting, Completed, Failed]
                        description: 'Waiting: for the peer. Preparing: its disks and its Guest are prepared, or it is queued.'
                      fromEpoch:
                        type: integer
                        format: int32
                        minimum: 0
                        maximum: 1000000000
                        description: The epoch of its GuestMirror when the Promotion began.
                      dataTime:
                        type: string
                        format: date-time
                        description: It continues with all that it wrote until then.
                      startTime:
                        type: string
                        format: date-time
                        description: When it was seen to run here.
                      reason:
                        type: string
                        maxLength: 63
                        description: What it waits for, or why it failed. One CamelCase word.
                      message:
                        type: string
                        maxLength: 1024
                        description: Why, and what to do.
                conditions:
                  type: array
                  maxItems: 32
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [type]
                  description: 'One condition, Ready: all guests are promoted.'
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
