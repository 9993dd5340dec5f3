# Made from crds/ by hack/charts/generate.ts; edit it there.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: quorate-deprecated-cluster
spec:
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
      - apiGroups:
          - quorate.dev
        apiVersions:
          - '*'
        operations:
          - CREATE
          - UPDATE
        resources:
          - clusters
  validations:
    - expression: >-
        !(dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).exists(m,
        m[?'fieldsV1'][?'f:spec'][?'f:quorumOverride'][?'f:expiresAt'].hasValue() && (oldObject == null || (m.manager ==
        dyn(request).?options.?fieldManager.orValue('') && (m.operation == 'Apply' || (dyn(request).?options.?fieldManager.orValue('') ==
        'kubectl-client-side-apply' &&
        dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('"expiresAt":')))))))
      message: spec.quorumOverride.expiresAt is deprecated; write expirationTime
    - expression: >-
        !(dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).exists(m, dyn(m[?'fieldsV1'][?'f:spec'][?'f:storages'].orValue({})).exists(k, e,
        e[?'f:nodes'].hasValue()) && (oldObject == null || (m.manager == dyn(request).?options.?fieldManager.orValue('') && (m.operation == 'Apply' ||
        (dyn(request).?options.?fieldManager.orValue('') == 'kubectl-client-side-apply' &&
        dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('"nodes":')))))))
      message: spec.storages[].nodes is deprecated; write nodeNames
    - expression: >-
        !(dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).exists(m, m[?'fieldsV1'][?'f:spec'][?'f:ha'][?'f:watchdogSeconds'].hasValue() &&
        (oldObject == null || (m.manager == dyn(request).?options.?fieldManager.orValue('') && (m.operation == 'Apply' ||
        (dyn(request).?options.?fieldManager.orValue('') == 'kubectl-client-side-apply' &&
        dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('"watchdogSeconds":')))))))
      message: spec.ha.watchdogSeconds is deprecated; write watchdogTimeoutSeconds
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: quorate-deprecated-cluster
spec:
  policyName: quorate-deprecated-cluster
  validationActions:
    - Warn
    - Audit
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: quorate-unconverted-cluster
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups:
          - quorate.dev
        apiVersions:
          - '*'
        operations:
          - UPDATE
        resources:
          - clusters
          - clusters/status
  matchConditions:
    - name: stored-with-former-names
      expression: >-
        dyn(oldObject)[?'spec'][?'quorumOverride'][?'expiresAt'].hasValue() || dyn(dyn(oldObject)[?'spec'][?'storages'].orValue([])).exists(e,
        e[?'nodes'].hasValue()) || dyn(oldObject)[?'spec'][?'ha'][?'watchdogSeconds'].hasValue() ||
        dyn(oldObject)[?'status'][?'rollout'][?'node'].hasValue() || dyn(oldObject)[?'status'][?'rollout'][?'startedAt'].hasValue() ||
        dyn(dyn(oldObject)[?'metadata'][?'managedFields'].orValue([])).exists(m, m.?manager.orValue('') == 'quorate-upgrade')
  validations:
    - expression: dyn(request).?options.?fieldManager.orValue('') == 'quorate-upgrade'
      messageExpression: '''Cluster "'' + request.name + ''" is stored with former names; run: kubectl quorate upgrade -n '' + request.namespace'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: quorate-unconverted-cluster
spec:
  policyName: quorate-unconverted-cluster
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: quorate-deprecated-clusternode
spec:
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
      - apiGroups:
          - quorate.dev
        apiVersions:
          - '*'
        operations:
          - CREATE
          - UPDATE
        resources:
          - clusternodes
  validations:
    - expression: >-
        !(dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).exists(m, m[?'fieldsV1'][?'f:spec'][?'f:maintenance'].hasValue() && (oldObject
        == null || (m.manager == dyn(request).?options.?fieldManager.orValue('') && (m.operation == 'Apply' ||
        (dyn(request).?options.?fieldManager.orValue('') == 'kubectl-client-side-apply' &&
        dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('"maintenance":')))))))
      message: 'spec.maintenance is deprecated; write availability: Maintenance for true, and availability: Active for false'
    - expression: >-
        !(dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).exists(m,
        dyn(m[?'fieldsV1'][?'f:spec'][?'f:fencing'][?'f:devices'].orValue({})).exists(k, e, e[?'f:secretRef'].hasValue()) && (oldObject == null ||
        (m.manager == dyn(request).?options.?fieldManager.orValue('') && (m.operation == 'Apply' || (dyn(request).?options.?fieldManager.orValue('')
        == 'kubectl-client-side-apply' &&
        dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('"secretRef":')))))))
      message: 'spec.fencing.devices[].secretRef is deprecated; remove it: passwords belong in the Secret quorate-fence-devices'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: quorate-deprecated-clusternode
spec:
  policyName: quorate-deprecated-clusternode
  validationActions:
    - Warn
    - Audit
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: quorate-unconverted-clusternode
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups:
          - quorate.dev
        apiVersions:
          - '*'
        operations:
          - UPDATE
        resources:
          - clusternodes
          - clusternodes/status
  matchConditions:
    - name: stored-with-former-names
      expression: >-
        dyn(oldObject)[?'spec'][?'maintenance'].hasValue() || dyn(dyn(oldObject)[?'spec'][?'fencing'][?'devices'].orValue([])).exists(e,
        e[?'secretRef'].hasValue()) || dyn(oldObject)[?'status'][?'stateSince'].hasValue() ||
        dyn(oldObject)[?'status'][?'usage'][?'measuredAt'].hasValue() || dyn(oldObject)[?'status'][?'lrm'][?'since'].hasValue() ||
        dyn(oldObject)[?'status'][?'corosync'][?'lastLoad'][?'at'].hasValue() || dyn(oldObject)[?'status'][?'agent'][?'lastSeen'].hasValue() ||
        dyn(oldObject)[?'status'][?'fence'][?'lastFence'][?'at'].hasValue() ||
        dyn(dyn(oldObject)[?'metadata'][?'managedFields'].orValue([])).exists(m, m.?manager.orValue('') == 'quorate-upgrade')
  validations:
    - expression: dyn(request).?options.?fieldManager.orValue('') == 'quorate-upgrade'
      messageExpression: '''ClusterNode "'' + request.name + ''" is stored with former names; run: kubectl quorate upgrade -n '' + request.namespace'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: quorate-unconverted-clusternode
spec:
  policyName: quorate-unconverted-clusternode
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: quorate-deprecated-guest
spec:
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
      - apiGroups:
          - quorate.dev
        apiVersions:
          - '*'
        operations:
          - CREATE
          - UPDATE
        resources:
          - guests
  validations:
    - expression: >-
        !(dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).exists(m, m[?'fieldsV1'][?'f:spec'][?'f:nodeName'].hasValue() && (oldObject ==
        null || (m.manager == dyn(request).?options.?fieldManager.orValue('') && (m.operation == 'Apply' ||
        (dyn(request).?options.?fieldManager.orValue('') == 'kubectl-client-side-apply' &&
        dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('"nodeName":')))))))
      message: spec.nodeName is deprecated; write initialNodeName
    - expression: >-
        !(dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).exists(m, dyn(m[?'fieldsV1'][?'f:spec'][?'f:volumes'].orValue({})).exists(k, e,
        e[?'f:storage'].hasValue()) && (oldObject == null || (m.manager == dyn(request).?options.?fieldManager.orValue('') && (m.operation == 'Apply'
        || (dyn(request).?options.?fieldManager.orValue('') == 'kubectl-client-side-apply' &&
        dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('"storage":')))))))
      message: spec.volumes[].storage is deprecated; write storageName
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: quorate-deprecated-guest
spec:
  policyName: quorate-deprecated-guest
  validationActions:
    - Warn
    - Audit
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: quorate-unconverted-guest
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups:
          - quorate.dev
        apiVersions:
          - '*'
        operations:
          - UPDATE
        resources:
          - guests
          - guests/status
  matchConditions:
    - name: stored-with-former-names
      expression: >-
        dyn(oldObject)[?'spec'][?'nodeName'].hasValue() || dyn(dyn(oldObject)[?'spec'][?'volumes'].orValue([])).exists(e, e[?'storage'].hasValue()) ||
        dyn(oldObject)[?'status'][?'node'].hasValue() || dyn(oldObject)[?'status'][?'startedAt'].hasValue() ||
        dyn(oldObject)[?'status'][?'usage'].hasValue() || dyn(dyn(oldObject)[?'status'][?'volumes'].orValue([])).exists(e, e[?'dataset'].hasValue())
        || dyn(dyn(oldObject)[?'status'][?'volumes'].orValue([])).exists(e, e[?'guid'].hasValue()) ||
        dyn(dyn(oldObject)[?'status'][?'volumes'].orValue([])).exists(e, e[?'sizeBytes'].hasValue()) ||
        dyn(dyn(oldObject)[?'metadata'][?'managedFields'].orValue([])).exists(m, m.?manager.orValue('') == 'quorate-upgrade')
  validations:
    - expression: dyn(request).?options.?fieldManager.orValue('') == 'quorate-upgrade'
      messageExpression: '''Guest "'' + request.name + ''" is stored with former names; run: kubectl quorate upgrade -n '' + request.namespace'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: quorate-unconverted-guest
spec:
  policyName: quorate-unconverted-guest
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: quorate-deprecated-haresource
spec:
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
      - apiGroups:
          - quorate.dev
        apiVersions:
          - '*'
        operations:
          - CREATE
          - UPDATE
        resources:
          - haresources
  validations:
    - expression: >-
        !(dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).exists(m, m[?'fieldsV1'][?'f:spec'][?'f:group'].hasValue() && (oldObject == null
        || (m.manager == dyn(request).?options.?fieldManager.orValue('') && (m.operation == 'Apply' ||
        (dyn(request).?options.?fieldManager.orValue('') == 'kubectl-client-side-apply' &&
        dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('"group":')))))))
      message: spec.group is deprecated; write groupName
    - expression: >-
        !(dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).exists(m, m[?'fieldsV1'][?'f:spec'][?'f:maxRestart'].hasValue() && (oldObject ==
        null || (m.manager == dyn(request).?options.?fieldManager.orValue('') && (m.operation == 'Apply' ||
        (dyn(request).?options.?fieldManager.orValue('') == 'kubectl-client-side-apply' &&
        dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('"maxRestart":')))))))
      message: spec.maxRestart is deprecated; write maxRestarts
    - expression: >-
        !(dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).exists(m, m[?'fieldsV1'][?'f:spec'][?'f:maxRelocate'].hasValue() && (oldObject
        == null || (m.manager == dyn(request).?options.?fieldManager.orValue('') && (m.operation == 'Apply' ||
        (dyn(request).?options.?fieldManager.orValue('') == 'kubectl-client-side-apply' &&
        dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('"maxRelocate":')))))))
      message: spec.maxRelocate is deprecated; write maxRelocations
    - expression: >-
        !(dyn(request).?options.?fieldManager.orValue('') == 'kubectl-client-side-apply' &&
        dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').matches('"failback":(true|false)'))
      message: 'spec.failback as a boolean is deprecated; write failback: Automatic for true, and failback: Never for false'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: quorate-deprecated-haresource
spec:
  policyName: quorate-deprecated-haresource
  validationActions:
    - Warn
    - Audit
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: quorate-unconverted-haresource
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups:
          - quorate.dev
        apiVersions:
          - '*'
        operations:
          - UPDATE
        resources:
          - haresources
          - haresources/status
  matchConditions:
    - name: stored-with-former-names
      expression: >-
        dyn(oldObject)[?'spec'][?'group'].hasValue() || dyn(oldObject)[?'spec'][?'maxRestart'].hasValue() ||
        dyn(oldObject)[?'spec'][?'maxRelocate'].hasValue() || type(dyn(oldObject)[?'spec'][?'failback'].orValue('')) == bool ||
        dyn(oldObject)[?'status'][?'node'].hasValue() || dyn(oldObject)[?'status'][?'target'].hasValue() ||
        dyn(oldObject)[?'status'][?'home'].hasValue() || dyn(oldObject)[?'status'][?'since'].hasValue() ||
        dyn(oldObject)[?'status'][?'command'][?'target'].hasValue() || dyn(oldObject)[?'status'][?'result'][?'finishedAt'].hasValue() ||
        dyn(oldObject)[?'status'][?'attempts'][?'triedNodes'].hasValue() || dyn(oldObject)[?'status'][?'lastFailover'][?'from'].hasValue() ||
        dyn(oldObject)[?'status'][?'lastFailover'][?'to'].hasValue() || dyn(oldObject)[?'status'][?'lastFailover'][?'cutAt'].hasValue() ||
        dyn(oldObject)[?'status'][?'lastFailover'][?'fencedAt'].hasValue() || dyn(oldObject)[?'status'][?'lastFailover'][?'startedAt'].hasValue() ||
        dyn(dyn(oldObject)[?'metadata'][?'managedFields'].orValue([])).exists(m, m.?manager.orValue('') == 'quorate-upgrade')
  validations:
    - expression: dyn(request).?options.?fieldManager.orValue('') == 'quorate-upgrade'
      messageExpression: '''HAResource "'' + request.name + ''" is stored with former names; run: kubectl quorate upgrade -n '' + request.namespace'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: quorate-unconverted-haresource
spec:
  policyName: quorate-unconverted-haresource
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: quorate-deprecated-hagroup
spec:
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
      - apiGroups:
          - quorate.dev
        apiVersions:
          - '*'
        operations:
          - CREATE
          - UPDATE
        resources:
          - hagroups
  validations:
    - expression: >-
        !(dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).exists(m, m[?'fieldsV1'][?'f:spec'][?'f:restricted'].hasValue() && (oldObject ==
        null || (m.manager == dyn(request).?options.?fieldManager.orValue('') && (m.operation == 'Apply' ||
        (dyn(request).?options.?fieldManager.orValue('') == 'kubectl-client-side-apply' &&
        dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('"restricted":')))))))
      message: 'spec.restricted is deprecated; write enforcement: Required for true, and enforcement: Preferred for false'
    - expression: >-
        !(dyn(request).?options.?fieldManager.orValue('') == 'kubectl-client-side-apply' &&
        dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').matches('"failback":(true|false)'))
      message: 'spec.failback as a boolean is deprecated; write failback: Automatic for true, and failback: Never for false'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: quorate-deprecated-hagroup
spec:
  policyName: quorate-deprecated-hagroup
  validationActions:
    - Warn
    - Audit
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: quorate-unconverted-hagroup
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups:
          - quorate.dev
        apiVersions:
          - '*'
        operations:
          - UPDATE
        resources:
          - hagroups
          - hagroups/status
  matchConditions:
    - name: stored-with-former-names
      expression: >-
        dyn(oldObject)[?'spec'][?'restricted'].hasValue() || type(dyn(oldObject)[?'spec'][?'failback'].orValue('')) == bool ||
        dyn(oldObject)[?'status'][?'resources'].hasValue() || dyn(dyn(oldObject)[?'metadata'][?'managedFields'].orValue([])).exists(m,
        m.?manager.orValue('') == 'quorate-upgrade')
  validations:
    - expression: dyn(request).?options.?fieldManager.orValue('') == 'quorate-upgrade'
      messageExpression: '''HAGroup "'' + request.name + ''" is stored with former names; run: kubectl quorate upgrade -n '' + request.namespace'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: quorate-unconverted-hagroup
spec:
  policyName: quorate-unconverted-hagroup
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: quorate-deprecated-harule
spec:
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
      - apiGroups:
          - quorate.dev
        apiVersions:
          - '*'
        operations:
          - CREATE
          - UPDATE
        resources:
          - harules
  validations:
    - expression: >-
        !(dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).exists(m,
        m[?'fieldsV1'][?'f:spec'][?'f:nodeAffinity'][?'f:resources'].hasValue() && (oldObject == null || (m.manager ==
        dyn(request).?options.?fieldManager.orValue('') && (m.operation == 'Apply' || (dyn(request).?options.?fieldManager.orValue('') ==
        'kubectl-client-side-apply' &&
        dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('"resources":')))))))
      message: spec.nodeAffinity.resources is deprecated; write guestNames
    - expression: >-
        !(dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).exists(m, m[?'fieldsV1'][?'f:spec'][?'f:nodeAffinity'][?'f:strict'].hasValue()
        && (oldObject == null || (m.manager == dyn(request).?options.?fieldManager.orValue('') && (m.operation == 'Apply' ||
        (dyn(request).?options.?fieldManager.orValue('') == 'kubectl-client-side-apply' &&
        dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('"strict":')))))))
      message: 'spec.nodeAffinity.strict is deprecated; write enforcement: Required for true, and enforcement: Preferred for false'
    - expression: >-
        !(dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).exists(m,
        m[?'fieldsV1'][?'f:spec'][?'f:resourceAffinity'][?'f:resources'].hasValue() && (oldObject == null || (m.manager ==
        dyn(request).?options.?fieldManager.orValue('') && (m.operation == 'Apply' || (dyn(request).?options.?fieldManager.orValue('') ==
        'kubectl-client-side-apply' &&
        dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('"resources":')))))))
      message: spec.resourceAffinity.resources is deprecated; write guestNames
    - expression: >-
        !(dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).exists(m, m[?'fieldsV1'][?'f:spec'][?'f:resourceAffinity'].hasValue() &&
        (oldObject == null || (m.manager == dyn(request).?options.?fieldManager.orValue('') && (m.operation == 'Apply' ||
        (dyn(request).?options.?fieldManager.orValue('') == 'kubectl-client-side-apply' &&
        dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('"resourceAffinity":')))))))
      message: spec.resourceAffinity is deprecated; write guestAffinity
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: quorate-deprecated-harule
spec:
  policyName: quorate-deprecated-harule
  validationActions:
    - Warn
    - Audit
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: quorate-unconverted-harule
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups:
          - quorate.dev
        apiVersions:
          - '*'
        operations:
          - UPDATE
        resources:
          - harules
          - harules/status
  matchConditions:
    - name: stored-with-former-names
      expression: >-
        dyn(oldObject)[?'spec'][?'nodeAffinity'][?'resources'].hasValue() || dyn(oldObject)[?'spec'][?'nodeAffinity'][?'strict'].hasValue() ||
        dyn(oldObject)[?'spec'][?'resourceAffinity'][?'resources'].hasValue() || dyn(oldObject)[?'spec'][?'resourceAffinity'].hasValue() ||
        dyn(dyn(oldObject)[?'metadata'][?'managedFields'].orValue([])).exists(m, m.?manager.orValue('') == 'quorate-upgrade')
  validations:
    - expression: dyn(request).?options.?fieldManager.orValue('') == 'quorate-upgrade'
      messageExpression: '''HARule "'' + request.name + ''" is stored with former names; run: kubectl quorate upgrade -n '' + request.namespace'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: quorate-unconverted-harule
spec:
  policyName: quorate-unconverted-harule
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: quorate-deprecated-replicationjob
spec:
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
      - apiGroups:
          - quorate.dev
        apiVersions:
          - '*'
        operations:
          - CREATE
          - UPDATE
        resources:
          - replicationjobs
  validations:
    - expression: >-
        !(dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).exists(m, m[?'fieldsV1'][?'f:spec'][?'f:guest'].hasValue() && (oldObject == null
        || (m.manager == dyn(request).?options.?fieldManager.orValue('') && (m.operation == 'Apply' ||
        (dyn(request).?options.?fieldManager.orValue('') == 'kubectl-client-side-apply' &&
        dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('"guest":')))))))
      message: spec.guest is deprecated; write guestName
    - expression: >-
        !(dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).exists(m, m[?'fieldsV1'][?'f:spec'][?'f:target'].hasValue() && (oldObject ==
        null || (m.manager == dyn(request).?options.?fieldManager.orValue('') && (m.operation == 'Apply' ||
        (dyn(request).?options.?fieldManager.orValue('') == 'kubectl-client-side-apply' &&
        dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('"target":')))))))
      message: spec.target is deprecated; write targetNodeName
    - expression: >-
        !(dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).exists(m, m[?'fieldsV1'][?'f:spec'][?'f:rateMBps'].hasValue() && (oldObject ==
        null || (m.manager == dyn(request).?options.?fieldManager.orValue('') && (m.operation == 'Apply' ||
        (dyn(request).?options.?fieldManager.orValue('') == 'kubectl-client-side-apply' &&
        dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('"rateMBps":')))))))
      message: spec.rateMBps is deprecated; write bandwidth, with the unit M after the number
    - expression: >-
        !(dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).exists(m, m[?'fieldsV1'][?'f:spec'][?'f:number'].hasValue() && (oldObject ==
        null || (m.manager == dyn(request).?options.?fieldManager.orValue('') && (m.operation == 'Apply' ||
        (dyn(request).?options.?fieldManager.orValue('') == 'kubectl-client-side-apply' &&
        dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('"number":')))))))
      message: 'spec.number is deprecated; remove it: the id of a job follows from its guest and target'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: quorate-deprecated-replicationjob
spec:
  policyName: quorate-deprecated-replicationjob
  validationActions:
    - Warn
    - Audit
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: quorate-unconverted-replicationjob
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups:
          - quorate.dev
        apiVersions:
          - '*'
        operations:
          - UPDATE
        resources:
          - replicationjobs
          - replicationjobs/status
  matchConditions:
    - name: stored-with-former-names
      expression: >-
        dyn(oldObject)[?'spec'][?'guest'].hasValue() || dyn(oldObject)[?'spec'][?'target'].hasValue() ||
        dyn(oldObject)[?'spec'][?'rateMBps'].hasValue() || dyn(oldObject)[?'spec'][?'number'].hasValue() ||
        dyn(oldObject)[?'status'][?'source'].hasValue() || dyn(oldObject)[?'status'][?'target'].hasValue() ||
        dyn(oldObject)[?'status'][?'lastTry'].hasValue() || dyn(oldObject)[?'status'][?'lastSync'].hasValue() ||
        dyn(oldObject)[?'status'][?'nextSync'].hasValue() || dyn(oldObject)[?'status'][?'lastRun'][?'startedAt'].hasValue() ||
        dyn(oldObject)[?'status'][?'lastRun'][?'finishedAt'].hasValue() || dyn(oldObject)[?'status'][?'snapshot'][?'time'].hasValue() ||
        dyn(dyn(oldObject)[?'status'][?'copies'].orValue([])).exists(e, e[?'node'].hasValue()) ||
        dyn(dyn(oldObject)[?'status'][?'copies'].orValue([])).exists(e, e[?'snapshot'].hasValue()) ||
        dyn(dyn(oldObject)[?'status'][?'copies'].orValue([])).exists(e, e[?'time'].hasValue()) ||
        dyn(dyn(oldObject)[?'metadata'][?'managedFields'].orValue([])).exists(m, m.?manager.orValue('') == 'quorate-upgrade')
  validations:
    - expression: dyn(request).?options.?fieldManager.orValue('') == 'quorate-upgrade'
      messageExpression: '''ReplicationJob "'' + request.name + ''" is stored with former names; run: kubectl quorate upgrade -n '' + request.namespace'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: quorate-unconverted-replicationjob
spec:
  policyName: quorate-unconverted-replicationjob
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: quorate-deprecated-migration
spec:
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
      - apiGroups:
          - quorate.dev
        apiVersions:
          - '*'
        operations:
          - CREATE
          - UPDATE
        resources:
          - migrations
  validations:
    - expression: >-
        !(dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).exists(m, m[?'fieldsV1'][?'f:spec'][?'f:guest'].hasValue() && (oldObject == null
        || (m.manager == dyn(request).?options.?fieldManager.orValue('') && (m.operation == 'Apply' ||
        (dyn(request).?options.?fieldManager.orValue('') == 'kubectl-client-side-apply' &&
        dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('"guest":')))))))
      message: spec.guest is deprecated; write guestName
    - expression: >-
        !(dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).exists(m, m[?'fieldsV1'][?'f:spec'][?'f:target'].hasValue() && (oldObject ==
        null || (m.manager == dyn(request).?options.?fieldManager.orValue('') && (m.operation == 'Apply' ||
        (dyn(request).?options.?fieldManager.orValue('') == 'kubectl-client-side-apply' &&
        dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('"target":')))))))
      message: spec.target is deprecated; write targetNodeName
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: quorate-deprecated-migration
spec:
  policyName: quorate-deprecated-migration
  validationActions:
    - Warn
    - Audit
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: quorate-unconverted-migration
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups:
          - quorate.dev
        apiVersions:
          - '*'
        operations:
          - UPDATE
        resources:
          - migrations
          - migrations/status
  matchConditions:
    - name: stored-with-former-names
      expression: >-
        dyn(oldObject)[?'spec'][?'guest'].hasValue() || dyn(oldObject)[?'spec'][?'target'].hasValue() ||
        dyn(oldObject)[?'status'][?'source'].hasValue() || dyn(oldObject)[?'status'][?'startedAt'].hasValue() ||
        dyn(oldObject)[?'status'][?'finishedAt'].hasValue() || dyn(oldObject)[?'status'][?'reason'].hasValue() ||
        dyn(oldObject)[?'status'][?'message'].hasValue() || dyn(dyn(oldObject)[?'metadata'][?'managedFields'].orValue([])).exists(m,
        m.?manager.orValue('') == 'quorate-upgrade')
  validations:
    - expression: dyn(request).?options.?fieldManager.orValue('') == 'quorate-upgrade'
      messageExpression: '''Migration "'' + request.name + ''" is stored with former names; run: kubectl quorate upgrade -n '' + request.namespace'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: quorate-unconverted-migration
spec:
  policyName: quorate-unconverted-migration
  validationActions:
    - Deny
