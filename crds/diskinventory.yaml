apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: diskinventories.quorate.dev
spec:
  group: quorate.dev
  scope: Namespaced
  names:
    kind: DiskInventory
    listKind: DiskInventoryList
    plural: diskinventories
    singular: diskinventory
    shortNames: [qdisks]
    categories: [quorate]
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - name: Summary
          type: string
          jsonPath: .status.summary
          description: What the node holds.
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
      schema:
        openAPIV3Schema:
          title: DiskInventory
          type: object
          description: >-
            The disks and copies that one node holds, as its agent reads them from its storages. It has the name of its ClusterNode. The agent
            creates it, and recreates it if it is deleted. Placement and recovery choose by these reports.
          required: [spec]
          properties:
            apiVersion:
              type: string
              description: Version of this schema, quorate.dev/v1alpha1.
            kind:
              type: string
              description: Always DiskInventory.
            metadata:
              type: object
            spec:
              title: DiskInventorySpec
              type: object
              description: What the agent is to remove.
              properties:
                remove:
                  type: array
                  maxItems: 256
                  x-kubernetes-list-type: atomic
                  description: >-
                    Guests whose disks, copies and recovery points on this node are destroyed, as soon as no Guest has their vmid. Written by kubectl quorate
                    remove. Default none.
                  items:
                    title: DiskRemoval
                    type: object
                    required: [vmid]
                    description: One guest.
                    properties:
                      vmid:
                        type: integer
                        format: int32
                        minimum: 1
                        maximum: 999999999
                        description: Its number.
                      uid:
                        type: string
                        maxLength: 64
                        description: "The uid that its volumes record. Default: only volumes that record none."
                removeLeftovers:
                  type: array
                  maxItems: 1024
                  x-kubernetes-list-type: atomic
                  description: >-
                    The entries of status.leftovers that are destroyed. An unknown ID has no effect. Written by kubectl quorate remove-disk. Default none.
                  items:
                    type: string
                    maxLength: 64
                    description: The id of one entry.
            status:
              title: DiskInventoryStatus
              type: object
              description: >-
                What the node holds. Written by its agent: at once when a disk changes its role or a node is lost, and at most once a minute for
                copies that only advance.
              properties:
                summary:
                  type: string
                  maxLength: 256
                  description: The number of disks, copies and recovery points.
                storages:
                  type: array
                  maxItems: 64
                  x-kubernetes-list-type: atomic
                  description: The local storages that the Cluster gives this node.
                  items:
                    title: StorageReport
                    type: object
                    required: [name, state]
                    description: One storage.
                    properties:
                      name:
                        type: string
                        maxLength: 40
                        description: Its name in the Cluster.
                      state:
                        title: StorageState
                        type: string
                        enum: [Available, Missing, Suspended, Full]
                        description: Guests use only a storage that is Available. Another state is reported when it has lasted for a minute.
                      failureTime:
                        type: string
                        format: date-time
                        description: Since when each check has found this state. Absent while it is Available, and if the check fails or hangs.
                disks:
                  type: array
                  maxItems: 4096
                  x-kubernetes-list-type: atomic
                  description: All volumes and recovery points on these storages, also those of no Guest.
                  items:
                    title: DiskReport
                    type: object
                    required: [vmid, volume, storageName, role]
                    description: One volume.
                    properties:
                      vmid:
                        type: integer
                        format: int32
                        description: Number of its guest.
                      volume:
                        type: string
                        maxLength: 63
                        description: Name of the volume.
                      storageName:
                        type: string
                        maxLength: 40
                        description: The storage that it is on.
                      uid:
                        type: string
                        maxLength: 64
                        description: Uid of the Guest object that it belongs to. Absent if the volume does not record one.
                      role:
                        title: DiskRole
                        type: string
                        enum: [Own, Copy, Incomplete, Branch, Missing]
                        description: >-
                          Own: the guest runs or ran with it here. Copy: replicated here, and part of a complete set. Incomplete: a copy that no guest can
                          start from. Branch: data of a RecoveryPoint. Missing: the guest last ran with it here, and it is gone.
                      run:
                        type: integer
                        format: int64
                        description: Internal. The run of the guest (Guest.status.run.number) that wrote these data. Absent if the volume does not record one.
                      sequence:
                        type: integer
                        format: int64
                        description: Internal. Orders the snapshots of one run.
                      final:
                        type: boolean
                        description: Internal. It has everything that this run wrote.
                      syncId:
                        type: string
                        maxLength: 64
                        description: Internal. The synchronous session (Guest.status.synchronous.id) that the node confirms for this copy.
                      ancestry:
                        type: string
                        maxLength: 160
                        description: Internal. The last branches of the guest's history that these data include. Absent if the stamp names none.
                      sessionId:
                        type: string
                        maxLength: 64
                        description: Internal. The synchronous session during which these data were current.
                      includedSessionIds:
                        type: array
                        maxItems: 4
                        x-kubernetes-list-type: atomic
                        items:
                          type: string
                          maxLength: 64
                          description: The id of a session.
                        description: Internal. The last synchronous sessions of which these data have every write. Data that include their own session are newer than its snapshots.
                      mirrorId:
                        type: string
                        maxLength: 64
                        description: Internal. The spec.id of its GuestMirror according to the host's ledger, if that differs from uid, as after a promotion.
                      mirrorEpoch:
                        type: integer
                        format: int64
                        description: Internal. The highest epoch in the snapshots of its mirror. Absent if it has none. Its guest may run at a second site.
                      snapshotName:
                        type: string
                        maxLength: 255
                        description: The snapshot from which the guest would continue with a copy.
                      dataTime:
                        type: string
                        format: date-time
                        description: It has everything that the guest wrote until this time.
                leftovers:
                  type: array
                  maxItems: 1024
                  x-kubernetes-list-type: atomic
                  description: The disks and copies of existing Guests that neither the guest nor a ReplicationJob uses.
                  items:
                    title: LeftoverDisk
                    type: object
                    required: [id, vmid, volume, storageName, cause]
                    description: One disk or copy.
                    properties:
                      id:
                        type: string
                        maxLength: 64
                        description: Names these data in one request. It changes with the data, after a refusal, and when the agent restarts.
                      vmid:
                        type: integer
                        format: int32
                        description: Number of its guest.
                      volume:
                        type: string
                        maxLength: 63
                        description: Name of the volume.
                      storageName:
                        type: string
                        maxLength: 40
                        description: The storage that it is on.
                      cause:
                        type: string
                        title: LeftoverCause
                        enum: [VolumeRemoved, NoJob]
                        description: "VolumeRemoved: the Guest's spec lacks the volume. NoJob: the guest is on another node, and no job updates this copy."
                      expiryTime:
                        type: string
                        format: date-time
                        description: From then on it becomes a RecoveryPoint, once the guest's node and its jobs' targets have newer data. Absent if it stays.
                      message:
                        type: string
                        maxLength: 1024
                        description: Why the last request to destroy it was refused.
                conditions:
                  type: array
                  maxItems: 32
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [type]
                  description: One condition, Ready. False while the agent cannot read a storage.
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
