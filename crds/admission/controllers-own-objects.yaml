# The controllers work in all namespaces, and RBAC cannot limit their writes by the beginning of a name. This policy does. A stolen token
# of the controllers must not give further rights: it can write only Leases, ConfigMaps and Secrets of the controllers. Above all, it can
# write no Secret that Kubernetes would fill with the token of another service account.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: quorate-controllers-own-objects
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [coordination.k8s.io]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE, DELETE]
        resources: [leases]
      - apiGroups: [""]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE, DELETE]
        resources: [configmaps, secrets]
      - apiGroups: [quorate.dev]
        apiVersions: ["*"]
        operations: [CREATE, DELETE]
        resources: [guests]
      - apiGroups: [quorate.dev]
        apiVersions: ["*"]
        operations: [UPDATE]
        resources: [clusters, clusternodes, restores, diskinventories]
      - apiGroups: [quorate.dev]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        resources: [backups, backups/status]
  matchConditions:
    - name: controllers
      expression: request.userInfo.username == 'system:serviceaccount:quorate:quorate-controllers'
  variables:
    - name: kind
      expression: request.resource.resource
    - name: name
      expression: "(object == null ? oldObject : object).metadata.name"
    - name: atHome
      expression: request.namespace == request.userInfo.username.split(':')[2]
    # By which one replica leads in the whole Kubernetes cluster. The chart puts its setting in the place of the namespace.
    - name: isElection
      expression: request.namespace == 'kube-system' && variables.name == 'quorate-controllers'
  validations:
    - expression: >-
        variables.kind != 'leases' || variables.name.startsWith('quorate-agent-') ||
        (variables.isElection && request.operation != 'DELETE')
      reason: Forbidden
      messageExpression: >-
        'the controllers of Quorate may write the Leases "quorate-agent-<node>" and that of their leader, not "' + variables.name + '" in namespace "' + request.namespace + '"'
    - expression: variables.kind != 'configmaps' || variables.name in ['quorate-corosync', 'quorate-ca']
      reason: Forbidden
      messageExpression: >-
        'the controllers of Quorate may write the ConfigMaps "quorate-corosync" and "quorate-ca", not "' + variables.name + '"'
    - expression: >-
        variables.kind != 'guests' || [object == null ? oldObject : object].all(guest,
        has(guest.spec.source) && 'quorate.dev/failover-test' in guest.metadata.?labels.orValue({})) ||
        (request.operation == 'CREATE' && object.spec.?source.?backup.hasValue() &&
        'quorate.dev/restore' in object.metadata.?annotations.orValue({}) && object.spec.?runStrategy.orValue('') != 'Always') ||
        (request.operation == 'CREATE' && 'quorate.dev/mirror' in object.metadata.?annotations.orValue({}))
      reason: Forbidden
      messageExpression: >-
        'the controllers of Quorate may create and delete only the clones of drills, and create the stopped guests of Restores and the guests of Promotions, not Guest "' + variables.name + '"'
    - expression: >-
        variables.kind != 'clusternodes' ||
        object.metadata.?annotations[?'quorate.dev/reboot'] == oldObject.metadata.?annotations[?'quorate.dev/reboot']
      reason: Forbidden
      message: the controllers of Quorate may not reboot a host
    - expression: >-
        !(variables.kind in ['clusters', 'clusternodes', 'backups', 'restores']) || request.operation != 'UPDATE' ||
        object.?spec == oldObject.?spec
      reason: Forbidden
      messageExpression: >-
        'the controllers of Quorate may not change the spec of ' + request.kind.kind + ' "' + variables.name + '"'
    - expression: variables.kind != 'diskinventories' || !(object.?spec.?remove.hasValue() || object.?spec.?removeLeftovers.hasValue())
      reason: Forbidden
      message: the controllers of Quorate may only withdraw the removal of disks
    # An agent removes the snapshot status.id of a Backup that is Discarded.
    - expression: >-
        variables.kind != 'backups' || (request.operation == 'CREATE' ? object.spec.state == 'Kept' && !has(object.spec.id) :
        object.?status.?id == oldObject.?status.?id)
      reason: Forbidden
      message: the controllers of Quorate may not discard a backup, or say which snapshot it is
    # The controllers also delete the keys that older versions kept in the clusters' namespaces.
    - expression: >-
        variables.kind != 'secrets' || (variables.atHome && variables.name.startsWith('quorate-keys.')) ||
        (request.operation == 'DELETE' ? variables.name in ['quorate-corosync-key', 'quorate-ca'] :
        variables.atHome && variables.name in ['quorate-corosync-keys', 'quorate-authorities', 'quorate-qnetd'])
      reason: Forbidden
      messageExpression: >-
        'the controllers of Quorate may write the Secrets "quorate-corosync-keys", "quorate-authorities" and "quorate-qnetd" of their own namespace, and the hosts\' copies there, not "' + variables.name +
        '" in namespace "' + request.namespace + '"'
    - expression: >-
        variables.kind != 'secrets' || request.operation == 'DELETE' ||
        (object.?type.orValue('Opaque') in ['Opaque', 'kubernetes.io/tls'] &&
        !object.?metadata.?annotations.orValue({}).exists(key, key.startsWith('kubernetes.io/service-account.')))
      reason: Forbidden
      message: >-
        the controllers of Quorate may write Secrets of the types Opaque and kubernetes.io/tls only, and none for a service account
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: quorate-controllers-own-objects
spec:
  policyName: quorate-controllers-own-objects
  validationActions: [Deny]
