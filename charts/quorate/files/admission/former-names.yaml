# Made from crds/ by hack/charts/generate.ts; edit it there.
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
