# Made from crds/ by hack/charts/generate.ts; edit it there.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: backups.quorate.dev
spec:
  group: quorate.dev
  scope: Namespaced
  names:
    kind: Backup
    listKind: BackupList
    plural: backups
    singular: backup
    shortNames: [qb]
    categories: [quorate]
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
          description: Whose it is.
        - name: Store
          type: string
          jsonPath: .spec.storeName
          description: Where it is.
        - name: Phase
          type: string
          jsonPath: .status.phase
          description: How far it is.
        - name: Reason
          type: string
          jsonPath: .status.conditions[?(@.type=="Ready")].reason
          priority: 1
          description: What it waits for, or why it failed.
        - name: Node
          type: string
          jsonPath: .status.nodeName
          priority: 1
          description: Where it is read.
        - name: Taken
          type: date
          jsonPath: .status.dataTime
          description: The age of its data.
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
      schema:
        openAPIV3Schema:
          title: Backup
          type: object
          description: >-
            One backup of a guest. Create it to make one. Each complete backup in a store has one, which is recreated if it is deleted.
          required: [spec]
          x-kubernetes-validations:
            - rule: self.spec.state != 'Discarded' || !has(self.status) || !has(self.status.origin)
              fieldPath: .spec.state
              message: another cluster made this backup (see status.origin); discard it there, or with restic forget
          properties:
            apiVersion:
              type: string
              description: Version of this schema, quorate.dev/v1alpha1.
            kind:
              type: string
              description: Always Backup.
            metadata:
              type: object
            spec:
              title: BackupSpec
              type: object
              required: [guestName, storeName]
              description: What is backed up. Only state can be changed.
              x-kubernetes-validations:
                - rule: >-
                    self.guestName == oldSelf.guestName && self.storeName == oldSelf.storeName &&
                    has(self.id) == has(oldSelf.id) && (!has(self.id) || self.id == oldSelf.id) &&
                    has(self.policyName) == has(oldSelf.policyName) && (!has(self.policyName) || self.policyName == oldSelf.policyName)
                  message: guestName, storeName, policyName and id cannot be changed; create another Backup
              properties:
                guestName:
                  type: string
                  maxLength: 63
                  description: The Guest.
                  x-kubernetes-validations:
                    - rule: self.matches('^[a-z0-9]([a-z0-9-]*[a-z0-9])?$')
                      message: not the name of a Guest; use lower-case letters, digits and inner hyphens
                storeName:
                  type: string
                  maxLength: 253
                  description: The BackupStore.
                  x-kubernetes-validations:
                    - rule: self.matches('^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$')
                      message: not the name of a BackupStore; use lower-case letters, digits and inner hyphens
                policyName:
                  type: string
                  maxLength: 253
                  description: 'The BackupPolicy whose retention applies. Default: none, so it stays until it is discarded.'
                  x-kubernetes-validations:
                    - rule: self.matches('^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$')
                      message: not the name of a BackupPolicy; use lower-case letters, digits and inner hyphens
                id:
                  type: string
                  maxLength: 64
                  description: 'Set by an agent for a backup that it found in the store. Default: a new backup is made.'
                  x-kubernetes-validations:
                    - rule: self.matches('^[0-9a-f]{8,64}$')
                      message: not the id of a backup; write it as kubectl quorate backup list -o yaml shows it
                bandwidth:
                  type: string
                  minLength: 1
                  maxLength: 24
                  description: 'Bytes that it may upload in a second, with the unit, for example 50M. Default: no limit.'
                  x-kubernetes-validations:
                    - rule: self.matches('^[0-9]+([kMGTP]|[KMGTP]i)?$') && isQuantity(self) && !quantity(self).isLessThan(quantity('100k'))
                      message: not a whole number of bytes in a second, at least 100k; write it as in 50M
                    - rule: '!self.matches(''^[0-9]+([kMGTP]|[KMGTP]i)?$'') || !isQuantity(self) || !quantity(self).isGreaterThan(quantity(''1T''))'
                      message: more than any network carries; write at most 1T, or leave it out for no limit
                state:
                  type: string
                  title: BackupState
                  enum: [Kept, Discarded]
                  default: Kept
                  description: Discarded removes it from the store permanently. Default Kept.
            status:
              title: BackupStatus
              type: object
              description: Written by the controllers and by the agent of nodeName, one at a time.
              properties:
                observedGeneration:
                  type: integer
                  format: int64
                  description: The metadata.generation of the spec that this status answers.
                phase:
                  type: string
                  title: BackupPhase
                  enum: [Pending, Snapshotting, Waiting, Running, Completed, Failed]
                  description: 'Snapshotting: on the guest''s node. Waiting: for a copy to have the snapshot. Running: it is read and uploaded.'
                nodeName:
                  type: string
                  maxLength: 253
                  description: The node that works on it.
                snapshotName:
                  type: string
                  maxLength: 255
                  description: The snapshot of the guest's volumes that it is read from.
                id:
                  type: string
                  maxLength: 64
                  description: Id of its snapshot in the restic repository.
                origin:
                  type: string
                  maxLength: 63
                  description: If another cluster made it, the namespace of that cluster.
                guestUid:
                  type: string
                  maxLength: 64
                  description: The uid of the Guest that was backed up, or its annotation quorate.dev/original-uid.
                clusterUid:
                  type: string
                  maxLength: 64
                  description: The same of its Cluster. The backups of older releases have none.
                damaged:
                  type: boolean
                  description: The store has lost some of its data, as of the last verification.
                dataTime:
                  type: string
                  format: date-time
                  description: It has what the guest wrote until this time.
                completionTime:
                  type: string
                  format: date-time
                  description: When it was completed or failed.
                diskBytes:
                  type: integer
                  format: int64
                  description: The size of its disks.
                readBytes:
                  type: integer
                  format: int64
                  description: How much of them was read.
                addedBytes:
                  type: integer
                  format: int64
                  description: By how much the repository grew.
                progress:
                  title: BackupProgress
                  type: object
                  description: How far it is. Refreshed every few seconds while it runs.
                  properties:
                    bytes:
                      type: integer
                      format: int64
                      description: Bytes done.
                    total:
                      type: integer
                      format: int64
                      description: Bytes in all.
                    bytesPerSecond:
                      type: integer
                      format: int64
                      description: Rate.
                    etaSeconds:
                      type: integer
                      format: int64
                      description: Seconds that it will still take at that rate.
                conditions:
                  type: array
                  maxItems: 32
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [type]
                  description: 'Ready: it is complete.'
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
