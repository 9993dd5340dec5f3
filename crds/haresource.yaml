apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: haresources.quorate.dev
spec:
  group: quorate.dev
  scope: Namespaced
  names:
    kind: HAResource
    listKind: HAResourceList
    plural: haresources
    singular: haresource
    shortNames: [qhr]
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
          description: Whether it is in the requested state.
        - name: State
          type: string
          jsonPath: .status.state
          description: The state it is in.
        - name: Node
          type: string
          jsonPath: .status.nodeName
          description: The node it is on.
        - name: Since
          type: date
          jsonPath: .status.lastTransitionTime
          description: How long it has been in this state.
        - name: Requested
          type: string
          jsonPath: .spec.state
          priority: 1
          description: The requested state.
        - name: Target
          type: string
          jsonPath: .status.targetNodeName
          priority: 1
          description: The node it is moving to.
        - name: Group
          type: string
          jsonPath: .spec.groupName
          priority: 1
          description: Its group.
        - name: Message
          type: string
          jsonPath: .status.message
          priority: 1
          description: What it waits for.
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
      schema:
        openAPIV3Schema:
          title: HAResource
          type: object
          description: >-
            Puts the guest of the same name under HA: it is kept in the requested state, and started elsewhere when its node dies. Deleting it
            takes the guest out of HA and does not touch it. For many guests, use an HAPolicy.
          x-kubernetes-validations:
            - rule: self.metadata.name.matches('^[a-z0-9]([a-z0-9-]*[a-z0-9])?$') && self.metadata.name.size() <= 40
              fieldPath: .metadata.name
              message: an HAResource has the name of its guest; use at most 40 lower-case letters, digits and inner hyphens
          properties:
            apiVersion:
              type: string
              description: Version of this schema, quorate.dev/v1alpha1.
            kind:
              type: string
              description: Always HAResource.
            metadata:
              type: object
              properties:
                name:
                  type: string
            spec:
              title: HAResourceSpec
              type: object
              default: {}
              description: What is wanted of the guest. Every field has a default, so it can be left out.
              properties:
                state:
                  title: RequestedState
                  type: string
                  enum: [Started, Stopped, Disabled, Ignored]
                  default: Started
                  description: >-
                    Started: keep it running, somewhere. Stopped: keep it stopped, and move it off dead nodes. Disabled: stop it and leave it; also the way
                    out of the state Error. Ignored: as if it were not under HA. Default Started.
                groupName:
                  type: string
                  minLength: 1
                  maxLength: 63
                  description: "Name of an HAGroup with its preferred nodes. Default: none, all nodes are equal."
                  x-kubernetes-validations:
                    - rule: self.matches('^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$')
                      message: not the name of an HAGroup; write it as kubectl get hagroups shows it, such as fast-nodes
                maxRestarts:
                  type: integer
                  format: int32
                  minimum: 0
                  maximum: 100
                  default: 1
                  description: How often it is started again on the same node after a failed start or a crash. Default 1.
                maxRelocations:
                  type: integer
                  format: int32
                  minimum: 0
                  maximum: 100
                  default: 1
                  description: >-
                    To how many other nodes it is moved when it does not start, or keeps crashing. Default 1. Nodes that were tried are not tried again;
                    the count is reset after a successful start, or after crashes, when it has run for five minutes.
                recoveryPriority:
                  type: integer
                  format: int32
                  minimum: -1000
                  maximum: 1000
                  default: 0
                  description: >-
                    Who comes first when guests wait for each other: when a lost host's guests get new nodes, and when a host has more guests to start
                    or move than it does at once (ha.maxWorkers of the Cluster). The higher, the earlier; equal ones by name. Default 0.
                maxDataAgeSeconds:
                  type: integer
                  format: int64
                  minimum: 1
                  maximum: 31536000
                  description: >-
                    For a guest with local disks: how much of what it wrote last may be lost when its node is lost, in seconds. If all copies are older, it
                    waits for its node, or for your consent (kubectl quorate consent). Choose more than the time between two runs of its ReplicationJob.
                    If that job has a limit too, the lower one applies. Default: two periods of the job, and five minutes.
                failoverPolicy:
                  title: FailoverPolicy
                  type: string
                  enum: [PreferData, PreferAvailability]
                  description: >-
                    PreferData: without your consent, it loses writes only if it was running when its host vanished, and an active ReplicationJob has a recent
                    copy. PreferAvailability, for a disposable guest: it starts from the newest reachable disks, also after an orderly stop or a storage
                    failure, and only maxDataAgeSeconds limits their age. Default PreferData.
                failback:
                  title: Failback
                  type: string
                  enum: [Automatic, Never]
                  default: Automatic
                  description: Whether guests go back to a better node when one comes back. Default Automatic.
                stopTimeoutSeconds:
                  type: integer
                  format: int32
                  minimum: 0
                  maximum: 3600
                  default: 60
                  description: Seconds that the guest has to shut down before its power is cut. 0 cuts it at once. Default 60, which counts as unset, and defers to stopTimeoutSeconds of the Guest.
            status:
              title: HAResourceStatus
              type: object
              default: { observedGeneration: -1 }
              description: What HA does with the guest. Written by the controllers, except result, which the agent of its node writes.
              properties:
                observedGeneration:
                  type: integer
                  format: int64
                  description: The metadata.generation of the spec that this status answers.
                state:
                  title: HAState
                  type: string
                  enum:
                    [
                      Queued,
                      RequestStart,
                      RequestStartBalance,
                      Starting,
                      Started,
                      RequestStop,
                      Stopping,
                      Stopped,
                      Fence,
                      Recovery,
                      Freeze,
                      Migrate,
                      Relocate,
                      Error,
                      Ignored,
                      Disabled,
                    ]
                  description: >-
                    Queued: not processed yet. RequestStart: to be started. RequestStartBalance: to be started, its node is being chosen. Starting,
                    Stopping: under way. Started, Stopped: done and kept so. RequestStop: to be stopped. Fence: its node is lost, and HA waits for the
                    proof that it is off. Recovery: a new node is being chosen. Freeze: left as it is. Migrate: moving while it runs. Relocate:
                    stopped, moved, started. Error: retries exhausted; see message. Ignored: not under HA. Disabled: stopped and left.
                nodeName:
                  type: string
                  maxLength: 63
                  description: The node it belongs to now.
                targetNodeName:
                  type: string
                  maxLength: 63
                  description: The node it is moving to.
                moveBlockedBy:
                  type: string
                  maxLength: 1000
                  description: Why it cannot migrate live, while it should move and the migrationPolicy of its Guest is LiveOnly.
                homeNodeName:
                  type: string
                  maxLength: 63
                  description: The node it left because of maintenance and goes back to when that ends.
                guarded:
                  type: boolean
                  description: >-
                    Whether an armed watchdog guards the guest, as its agent has answered. Only then can it be recovered after a fence by waiting.
                    Otherwise it stays on a lost node until that node is back.
                lastTransitionTime:
                  type: string
                  format: date-time
                  description: Since when it has this state.
                message:
                  type: string
                  maxLength: 1024
                  description: What it waits for, or what is wrong and what to do.
                requestId:
                  type: string
                  maxLength: 80
                  description: Internal. The last value of the Guest's annotation quorate.dev/request that was accepted.
                command:
                  title: HACommand
                  type: object
                  required: [uid, action]
                  description: Internal. The command for the agent of its node. It is carried out once.
                  properties:
                    uid:
                      type: string
                      maxLength: 127
                      description: Identity of the command; the result echoes it.
                    action:
                      title: HAAction
                      type: string
                      enum: [None, Start, Stop, Migrate, Relocate, Freeze, Error]
                      description: "What to do. None and Freeze: leave it. Error: leave it; retries are exhausted."
                    targetNodeName:
                      type: string
                      maxLength: 63
                      description: Where to move it.
                    timeoutSeconds:
                      type: integer
                      format: int32
                      minimum: 0
                      description: Seconds to stop it in; 0 switches it off at once.
                    migrationUid:
                      type: string
                      maxLength: 63
                      description: "The metadata.uid of the Migration that it carries out. Absent: HA decided it itself."
                    data:
                      title: ChosenData
                      type: object
                      x-kubernetes-map-type: atomic
                      description: The data that a start was chosen for, or the copy that a Relocate forwards during a failover. The agent refuses older ones. Absent if the guest has no local disks.
                      properties:
                        newest:
                          type: boolean
                          description: Nothing that the guest wrote may be missing.
                        run:
                          type: integer
                          format: int64
                          description: The run of the chosen copy, as the DiskInventory reports it.
                        sequence:
                          type: integer
                          format: int64
                          description: Its position in that run.
                        ancestry:
                          type: string
                          maxLength: 160
                          description: Its branches, as the DiskInventory reports them.
                        final:
                          type: boolean
                          description: It has everything that this run wrote.
                        dataTime:
                          type: string
                          format: date-time
                          description: It has everything that the guest wrote until this time.
                result:
                  title: HAResult
                  type: object
                  required: [uid, outcome]
                  x-kubernetes-map-type: atomic
                  description: Internal. The result of the last command. Written by the agent.
                  properties:
                    uid:
                      type: string
                      maxLength: 127
                      description: The command it answers.
                    nodeName:
                      type: string
                      maxLength: 63
                      description: The node whose agent answers. Only the answer of the node that got the command counts.
                    armed:
                      type: boolean
                      description: The watchdog of that node was armed when its agent answered. Only then is the guest guarded.
                    outcome:
                      title: HAOutcome
                      type: string
                      enum: [Ok, Failed, WrongNode, TryAgain, Locked, AlreadyRunning, WrongData]
                      description: >-
                        Ok: done. Failed: not done, see message. WrongNode: the guest does not belong to this node. TryAgain: not now. Locked: something
                        else holds the guest. AlreadyRunning: it was to be started on another node and runs on this one, so it stays here. WrongData: this
                        node lacks the chosen data, so the guest is placed again.
                    message:
                      type: string
                      maxLength: 1024
                      description: The last lines of what failed.
                    exitCode:
                      type: integer
                      format: int32
                      description: Exit status of the command that failed.
                    restarts:
                      type: integer
                      format: int32
                      description: Starts that failed on this node since the last success.
                    completionTime:
                      type: string
                      format: date-time
                      description: When it was done.
                attempts:
                  title: HAAttempts
                  type: object
                  description: Failed starts so far. Cleared by a success.
                  properties:
                    restarts:
                      type: integer
                      format: int32
                      description: Failed starts on the present node.
                    relocations:
                      type: integer
                      format: int32
                      description: Moves to another node because of them.
                    avoided:
                      title: HAAvoidedNodes
                      type: object
                      description: "Where it has failed recently. Rules do not move it back there for five minutes, doubled with each further failure. A success does not clear this."
                      properties:
                        failures:
                          type: integer
                          format: int32
                          description: Failures in a row. The retries of one start count as one.
                        nodeNames:
                          type: array
                          maxItems: 64
                          x-kubernetes-list-type: atomic
                          description: The nodes of those failures.
                          items:
                            type: string
                            maxLength: 63
                            description: Name of a node.
                    crashed:
                      type: boolean
                      description: It failed after it had started. So the attempts are cleared only when it has run for five minutes.
                    triedNodeNames:
                      type: array
                      maxItems: 64
                      x-kubernetes-list-type: atomic
                      description: "Nodes on which it did not start, in order."
                      items:
                        type: string
                        maxLength: 63
                        description: Name of a node.
                lastFailover:
                  title: Failover
                  type: object
                  description: The last time it was started elsewhere because its node was lost.
                  properties:
                    sourceNodeName:
                      type: string
                      maxLength: 63
                      description: The node that was lost.
                    targetNodeName:
                      type: string
                      maxLength: 63
                      description: The node that took it.
                    reason:
                      type: string
                      maxLength: 512
                      description: Why the node counted as lost.
                    cutTime:
                      type: string
                      format: date-time
                      description: Until when the guest may have written on the lost node.
                    fenceTime:
                      type: string
                      format: date-time
                      description: When it was proven off.
                    startTime:
                      type: string
                      format: date-time
                      description: When the guest ran again.
                    lossless:
                      type: boolean
                      description: True if its replicated volumes have every write that it saw completed. Final once startTime is set.
                    ageOfDataSeconds:
                      type: integer
                      format: int64
                      description: How old the replica was that it was started from, in seconds; 0 on shared storage.
                conditions:
                  type: array
                  maxItems: 32
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [type]
                  description: >-
                    Current conditions: Ready (it is in the requested state), Error (retries are exhausted; the message has the remedy), Fresh (if its node is lost, another one can take it over, from data that is new enough; absent for a guest without local disks).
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
