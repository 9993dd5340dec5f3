# Made from crds/ by hack/charts/generate.ts; edit it there.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: consolesessions.quorate.dev
spec:
  group: quorate.dev
  scope: Namespaced
  names:
    kind: ConsoleSession
    listKind: ConsoleSessionList
    plural: consolesessions
    singular: consolesession
    shortNames: [qsession]
    categories: [quorate]
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
      selectableFields:
        - jsonPath: .spec.nodeName
      additionalPrinterColumns:
        - name: Ready
          type: string
          jsonPath: .status.conditions[?(@.type=="Ready")].status
          description: Whether the agent has accepted it.
        - name: Type
          type: string
          jsonPath: .spec.type
          description: What it is for.
        - name: Target
          type: string
          jsonPath: .spec.targetName
          description: The Guest or GuestImage.
        - name: Node
          type: string
          jsonPath: .spec.nodeName
          description: Whose agent serves it.
        - name: User
          type: string
          jsonPath: .spec.user
          description: Who opened it.
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
      schema:
        openAPIV3Schema:
          title: ConsoleSession
          type: object
          description: >-
            One connection of a user to an agent, for a console, a log, an upload, a download or graphs. The plugin creates it, and the agent deletes it when the
            connection ends, after 12 hours at most. Deleting it ends the connection.
          required: [spec]
          properties:
            apiVersion:
              type: string
              description: Version of this schema, quorate.dev/v1alpha1.
            kind:
              type: string
              description: Always ConsoleSession.
            metadata:
              type: object
            spec:
              title: ConsoleSessionSpec
              type: object
              required: [type, targetName, nodeName, user, publicKey]
              description: Who asks for what. Cannot change.
              x-kubernetes-validations:
                - rule: self == oldSelf
                  reason: FieldValueForbidden
                  message: a ConsoleSession cannot change; delete it and open another
                - rule: self.type != 'Usage' || self.targetName == 'node.usage'
                  fieldPath: .targetName
                  message: a Usage session is about its whole node; write node.usage
                - rule: self.type != 'Export' || (self.targetName.matches('^[^.]+[.][^.]+$') && has(self.snapshotName))
                  fieldPath: .targetName
                  message: an Export session reads one volume of a snapshot; write GUEST.VOLUME, and set snapshotName
              properties:
                type:
                  title: ConsoleSessionType
                  type: string
                  enum: [Serial, VNC, Log, Upload, Exec, Usage, Export]
                  description: >-
                    Serial, VNC, Log: the serial console, the screen or the console's log of a Guest; these need the verb create on guests/console.
                    Exec: a command as root in a container; this needs the verb create on guests/exec.
                    Upload: the file of a GuestImage; this needs the verb create on guestimages.
                    Usage: the recent load of the node and its guests, and the space of its pools; this needs the verb get on the ClusterNode.
                    Export: a disk of a GuestSnapshot; this needs the verb create on guests/export.
                targetName:
                  type: string
                  maxLength: 253
                  description: Name of the Guest, or of the GuestImage for an upload. For Usage it is node.usage, and for Export GUEST.VOLUME.
                  x-kubernetes-validations:
                    - rule: self.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')
                      message: not the name of an object; use lower-case letters, digits, dots and hyphens
                nodeName:
                  type: string
                  maxLength: 63
                  description: Name of the ClusterNode whose agent serves it.
                  x-kubernetes-validations:
                    - rule: self.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')
                      message: not the name of an object; use lower-case letters, digits, dots and hyphens
                snapshotName:
                  type: string
                  maxLength: 253
                  description: For Export, the GuestSnapshot to read. Default none.
                  x-kubernetes-validations:
                    - rule: self.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')
                      message: not the name of an object; use lower-case letters, digits, dots and hyphens
                follow:
                  type: boolean
                  description: For Log, also send what the console prints later. Default false.
                replay:
                  type: boolean
                  description: For Serial, first send the end of the console's log. Default false.
                user:
                  type: string
                  maxLength: 512
                  description: Name of the user who creates it, as "kubectl auth whoami" prints it. Another name is refused.
                publicKey:
                  type: string
                  maxLength: 43
                  description: The user's X25519 key for this session, in base64url. Only who has its private half can connect.
            status:
              title: ConsoleSessionStatus
              type: object
              description: The answer of the agent.
              properties:
                publicKey:
                  type: string
                  maxLength: 43
                  description: The agent's X25519 key for this session, in base64url.
                relayNamespace:
                  type: string
                  maxLength: 63
                  description: Namespace of the Service quorate-relay, at which the agent waits.
                conditions:
                  type: array
                  maxItems: 32
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [type]
                  description: "Current conditions: Ready (the agent has reached the relay)."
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
