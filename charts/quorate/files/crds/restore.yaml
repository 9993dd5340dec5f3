# Made from crds/ by hack/charts/generate.ts; edit it there.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: restores.quorate.dev
spec:
  group: quorate.dev
  scope: Namespaced
  names:
    kind: Restore
    listKind: RestoreList
    plural: restores
    singular: restore
    shortNames: [qrestore]
    categories: [quorate]
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - name: Backup
          type: string
          jsonPath: .spec.backupName
          description: What is restored.
        - name: Guest
          type: string
          jsonPath: .status.guestName
          description: Into which guest.
        - name: Phase
          type: string
          jsonPath: .status.phase
          description: How far it is.
        - name: Reason
          type: string
          jsonPath: .status.conditions[?(@.type=="Ready")].reason
          description: What it waits for, or why it failed.
        - name: Node
          type: string
          jsonPath: .status.nodeName
          priority: 1
          description: Where.
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
      schema:
        openAPIV3Schema:
          title: Restore
          type: object
          description: 'Brings a backup back, once: as a new Guest, or into a stopped one.'
          required: [spec]
          properties:
            apiVersion:
              type: string
              description: Version of this schema, quorate.dev/v1alpha1.
            kind:
              type: string
              description: Always Restore.
            metadata:
              type: object
            spec:
              title: RestoreSpec
              type: object
              required: [backupName]
              description: It cannot be changed.
              x-kubernetes-validations:
                - rule: self == oldSelf
                  message: a Restore cannot be changed; create another one
                - rule: '!self.inPlace || !(has(self.nodeName) || has(self.storageName))'
                  message: a guest that is restored in place stays on its node and storages; leave out nodeName and storageName
              properties:
                backupName:
                  type: string
                  maxLength: 253
                  description: The Backup.
                  x-kubernetes-validations:
                    - rule: self.matches('^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$')
                      message: not the name of a Backup; use lower-case letters, digits and inner hyphens
                guestName:
                  type: string
                  maxLength: 40
                  description: 'The Guest. Default: the one that was backed up.'
                  x-kubernetes-validations:
                    - rule: self.matches('^[a-z0-9]([a-z0-9-]*[a-z0-9])?$')
                      message: not the name of a Guest; use lower-case letters, digits and inner hyphens
                inPlace:
                  type: boolean
                  default: false
                  description: >-
                    Replaces the disks of an existing Guest, and keeps the present ones as RecoveryPoints. Without it, the Guest must not exist. Default
                    false.
                nodeName:
                  type: string
                  maxLength: 253
                  description: 'Node of a new Guest. Default: as for any new guest.'
                  x-kubernetes-validations:
                    - rule: self.matches('^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$')
                      message: not the name of a ClusterNode; use lower-case letters, digits and inner hyphens
                storageName:
                  type: string
                  maxLength: 40
                  description: 'Storage of all volumes of a new Guest. Default: those that they had.'
                  x-kubernetes-validations:
                    - rule: self.matches('^[a-z0-9]([a-z0-9-]*[a-z0-9])?$')
                      message: not the name of a storage; use lower-case letters, digits and inner hyphens
            status:
              title: RestoreStatus
              type: object
              description: Written by the controllers and by the agent of nodeName, one at a time.
              properties:
                observedGeneration:
                  type: integer
                  format: int64
                  description: The metadata.generation of the spec that this status answers.
                phase:
                  type: string
                  title: RestorePhase
                  enum: [Pending, Preparing, Running, Completed, Failed]
                  description: 'Preparing: the guest''s definition is read from the store.'
                guestName:
                  type: string
                  maxLength: 63
                  description: The Guest that gets the disks.
                nodeName:
                  type: string
                  maxLength: 253
                  description: The node that works on it.
                definition:
                  type: string
                  maxLength: 262144
                  description: The Guest as the backup has it, in JSON.
                completionTime:
                  type: string
                  format: date-time
                  description: When it was completed or failed.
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
                  description: 'Ready: the guest has the disks of the backup.'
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
