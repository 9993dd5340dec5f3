# Made from crds/ by hack/charts/generate.ts; edit it there.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: guestsnapshots.quorate.dev
spec:
  group: quorate.dev
  scope: Namespaced
  names:
    kind: GuestSnapshot
    listKind: GuestSnapshotList
    plural: guestsnapshots
    singular: guestsnapshot
    shortNames: [qsnap]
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
        - name: Guest
          type: string
          jsonPath: .spec.guestName
          description: Its guest.
        - name: Nodes
          type: string
          jsonPath: .status.nodeNames
          description: The nodes that have it.
        - name: Consistency
          type: string
          jsonPath: .status.consistency
          description: Frozen, Crash or Stopped.
        - name: Taken
          type: date
          jsonPath: .status.creationTime
          description: When it was taken.
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
      schema:
        openAPIV3Schema:
          title: GuestSnapshot
          type: object
          description: >-
            A snapshot of a guest's disks, UEFI variables, TPM state and definition. It is replicated with the guest. Deleting the object
            destroys the snapshot, unless its namespace, Cluster or Guest is deleted too. The agent recreates the object of a snapshot that
            has none.
          required: [spec]
          properties:
            apiVersion:
              type: string
              description: Version of this schema, quorate.dev/v1alpha1.
            kind:
              type: string
              description: Always GuestSnapshot.
            metadata:
              type: object
            spec:
              title: GuestSnapshotSpec
              type: object
              required: [guestName]
              description: Whose snapshot it is.
              properties:
                guestName:
                  type: string
                  maxLength: 40
                  description: The Guest. Cannot change.
                  x-kubernetes-validations:
                    - rule: self.matches('^[a-z0-9]([a-z0-9-]*[a-z0-9])?$')
                      message: not the name of a Guest; write it as kubectl get guests shows it
                    - rule: self == oldSelf
                      message: a snapshot stays with its guest; create another GuestSnapshot
                description:
                  type: string
                  maxLength: 256
                  description: "A note for people. Default: none."
                restoreRequest:
                  type: integer
                  format: int32
                  minimum: 0
                  description: >-
                    Raise it to restore the disks of the stopped guest once; status.restore has the answer. The value with which the object is created
                    restores nothing. Default 0.
                  x-kubernetes-validations:
                    - rule: self >= oldSelf
                      message: restoreRequest counts restores and cannot be lowered; leave it out, or raise it to restore again
            status:
              title: GuestSnapshotStatus
              type: object
              description: What was taken, and where it is. Written by the controllers and by the agent of the guest's node.
              properties:
                observedGeneration:
                  type: integer
                  format: int64
                  description: The metadata.generation of the spec that this status answers.
                nodeName:
                  type: string
                  maxLength: 63
                  description: The guest's node, whose agent takes, restores and destroys the snapshot.
                snapshotName:
                  type: string
                  maxLength: 255
                  description: Its name on the storages.
                creationTime:
                  type: string
                  format: date-time
                  description: When it was taken.
                consistency:
                  title: SnapshotConsistency
                  type: string
                  enum: [Frozen, Crash, Stopped]
                  description: >-
                    Frozen: the guest's agent had flushed and frozen its file systems. Crash: the disks are as after a power cut. Stopped: the guest
                    did not run. Absent: not known.
                volumes:
                  type: array
                  maxItems: 18
                  x-kubernetes-list-type: atomic
                  description: The volumes in it.
                  items:
                    title: SnapshotVolume
                    type: object
                    required: [name, storageName]
                    description: One volume.
                    properties:
                      name:
                        type: string
                        maxLength: 32
                        description: Name of the volume.
                      storageName:
                        type: string
                        maxLength: 40
                        description: The storage that it is on.
                definition:
                  type: object
                  x-kubernetes-preserve-unknown-fields: true
                  x-kubernetes-map-type: atomic
                  description: The Guest's spec when it was taken.
                nodeNames:
                  type: array
                  maxItems: 64
                  x-kubernetes-list-type: atomic
                  description: "The nodes that have it: the guest's node, and the targets of its ReplicationJobs that it has reached."
                  items:
                    type: string
                    maxLength: 63
                    description: One node.
                restore:
                  title: SnapshotRestore
                  type: object
                  required: [request, state]
                  x-kubernetes-map-type: atomic
                  description: The last restore.
                  properties:
                    request:
                      type: integer
                      format: int32
                      description: The spec.restoreRequest that this answers.
                    state:
                      title: SnapshotRestoreState
                      type: string
                      enum: [Running, Succeeded, Failed]
                      description: "Running: the guest cannot start until it has ended. Failed: no disk was changed, or the guest has left the node."
                    nodeName:
                      type: string
                      maxLength: 253
                      description: The node whose disks were restored.
                    message:
                      type: string
                      maxLength: 1024
                      description: What happened, and what to do.
                conditions:
                  type: array
                  maxItems: 32
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [type]
                  description: >-
                    Current conditions: Ready (it can be restored), Replicated (the targets of all
                    ReplicationJobs have it), DataUnwanted (the controllers allow agents to destroy it), DataRemoved.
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
