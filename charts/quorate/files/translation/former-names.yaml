# Made from crds/ by hack/charts/generate.ts; edit it there.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata:
  name: quorate-former-names-cluster
spec:
  failurePolicy: Fail
  reinvocationPolicy: Never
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
  matchConditions:
    - name: has-former-names
      expression: >-
        dyn(object)[?'spec'][?'quorumOverride'][?'expiresAt'].hasValue() || dyn(dyn(object)[?'spec'][?'storages'].orValue([])).exists(e,
        e[?'nodes'].hasValue()) || dyn(object)[?'spec'][?'ha'][?'watchdogSeconds'].hasValue() || (oldObject != null &&
        dyn(oldObject)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('"watchdogSeconds":') &&
        dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('') != '' &&
        !dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').matches('"(watchdogSeconds|watchdogTimeoutSeconds)":')
        && dyn(dyn(oldObject)[?'metadata'][?'managedFields'].orValue([])).exists(m,
        m[?'fieldsV1'][?'f:spec'][?'f:ha'][?'f:watchdogSeconds'].hasValue()) && dyn(object)[?'spec'][?'ha'][?'watchdogTimeoutSeconds'].hasValue())
  mutations:
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          (oldObject != null &&
          dyn(oldObject)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('"watchdogSeconds":')
          && dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('') != '' &&
          !dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').matches('"(watchdogSeconds|watchdogTimeoutSeconds)":')
          && dyn(dyn(oldObject)[?'metadata'][?'managedFields'].orValue([])).exists(m,
          m[?'fieldsV1'][?'f:spec'][?'f:ha'][?'f:watchdogSeconds'].hasValue()) && dyn(object)[?'spec'][?'ha'][?'watchdogTimeoutSeconds'].hasValue()) ?
          [JSONPatch{op: 'remove', path: '/spec/ha/watchdogTimeoutSeconds'}] : []
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          dyn(object)[?'spec'][?'quorumOverride'][?'expiresAt'].hasValue() ?
          dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).transformList(i, m, m.operation == 'Apply' &&
          m[?'fieldsV1'][?'f:spec'][?'f:quorumOverride'][?'f:expiresAt'].hasValue(), JSONPatch{op: 'copy', from: '/metadata/managedFields/' +
          string(i) + '/fieldsV1/f:spec/f:quorumOverride/f:expiresAt', path: '/metadata/managedFields/' + string(i) +
          '/fieldsV1/f:spec/f:quorumOverride/f:expirationTime'}) : []
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          dyn(object)[?'spec'][?'quorumOverride'][?'expiresAt'].hasValue() ? [JSONPatch{op: 'move', from: '/spec/quorumOverride/expiresAt', path:
          '/spec/quorumOverride/expirationTime'}] : []
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          dyn(dyn(object)[?'spec'][?'storages'].orValue([])).map(e, e[?'nodes'].hasValue() &&
          dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).transformList(i, m, m.operation == 'Apply' &&
          m[?'fieldsV1'][?'f:spec'][?'f:storages'][?('k:{"name":"' + e.name + '"}')][?'f:nodes'].hasValue(), i).size() > 0, JSONPatch{op: 'copy',
          from: '/metadata/managedFields/' + string(dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).transformList(i, m, m.operation ==
          'Apply' && m[?'fieldsV1'][?'f:spec'][?'f:storages'][?('k:{"name":"' + e.name + '"}')][?'f:nodes'].hasValue(), i)[0]) +
          '/fieldsV1/f:spec/f:storages/' + jsonpatch.escapeKey('k:{"name":"' + e.name + '"}') + '/f:nodes', path: '/metadata/managedFields/' +
          string(dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).transformList(i, m, m.operation == 'Apply' &&
          m[?'fieldsV1'][?'f:spec'][?'f:storages'][?('k:{"name":"' + e.name + '"}')][?'f:nodes'].hasValue(), i)[0]) + '/fieldsV1/f:spec/f:storages/' +
          jsonpatch.escapeKey('k:{"name":"' + e.name + '"}') + '/f:nodeNames'})
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          dyn(dyn(object)[?'spec'][?'storages'].orValue([])).transformList(i, e, e[?'nodes'].hasValue(), JSONPatch{op: 'move', from: '/spec/storages/'
          + string(i) + '/nodes', path: '/spec/storages/' + string(i) + '/nodeNames'})
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          dyn(object)[?'spec'][?'ha'][?'watchdogSeconds'].hasValue() ? dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).transformList(i, m,
          m.operation == 'Apply' && m[?'fieldsV1'][?'f:spec'][?'f:ha'][?'f:watchdogSeconds'].hasValue(), JSONPatch{op: 'copy', from:
          '/metadata/managedFields/' + string(i) + '/fieldsV1/f:spec/f:ha/f:watchdogSeconds', path: '/metadata/managedFields/' + string(i) +
          '/fieldsV1/f:spec/f:ha/f:watchdogTimeoutSeconds'}) : []
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          dyn(object)[?'spec'][?'ha'][?'watchdogSeconds'].hasValue() ? [JSONPatch{op: 'move', from: '/spec/ha/watchdogSeconds', path:
          '/spec/ha/watchdogTimeoutSeconds'}] : []
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: quorate-former-names-cluster
spec:
  policyName: quorate-former-names-cluster
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata:
  name: quorate-former-names-clusternode
spec:
  failurePolicy: Fail
  reinvocationPolicy: Never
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
  matchConditions:
    - name: has-former-names
      expression: >-
        dyn(object)[?'spec'][?'maintenance'].hasValue() || dyn(dyn(object)[?'spec'][?'fencing'][?'devices'].orValue([])).exists(e,
        e[?'secretRef'].hasValue()) || (oldObject != null &&
        dyn(oldObject)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('"maintenance":') &&
        dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('') != '' &&
        !dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').matches('"(maintenance|availability)":')
        && dyn(dyn(oldObject)[?'metadata'][?'managedFields'].orValue([])).exists(m, m[?'fieldsV1'][?'f:spec'][?'f:maintenance'].hasValue()) &&
        dyn(object)[?'spec'][?'availability'].hasValue())
  mutations:
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          (oldObject != null &&
          dyn(oldObject)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('"maintenance":') &&
          dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('') != '' &&
          !dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').matches('"(maintenance|availability)":')
          && dyn(dyn(oldObject)[?'metadata'][?'managedFields'].orValue([])).exists(m, m[?'fieldsV1'][?'f:spec'][?'f:maintenance'].hasValue()) &&
          dyn(object)[?'spec'][?'availability'].hasValue()) ? [JSONPatch{op: 'remove', path: '/spec/availability'}] : []
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          dyn(object)[?'spec'][?'maintenance'].hasValue() ? dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).transformList(i, m,
          m.operation == 'Apply' && m[?'fieldsV1'][?'f:spec'][?'f:maintenance'].hasValue(), JSONPatch{op: 'copy', from: '/metadata/managedFields/' +
          string(i) + '/fieldsV1/f:spec/f:maintenance', path: '/metadata/managedFields/' + string(i) + '/fieldsV1/f:spec/f:availability'}) : []
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          dyn(object)[?'spec'][?'maintenance'].hasValue() ? [JSONPatch{op: 'add', path: '/spec/availability', value:
          dyn(dyn(object)[?'spec'][?'maintenance'].value()) ? 'Maintenance' : 'Active'}, JSONPatch{op: 'remove', path: '/spec/maintenance'}] : []
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          dyn(dyn(object)[?'spec'][?'fencing'][?'devices'].orValue([])).transformList(i, e, e[?'secretRef'].hasValue(), JSONPatch{op: 'remove', path:
          '/spec/fencing/devices/' + string(i) + '/secretRef'})
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: quorate-former-names-clusternode
spec:
  policyName: quorate-former-names-clusternode
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata:
  name: quorate-former-names-guest
spec:
  failurePolicy: Fail
  reinvocationPolicy: Never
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
  matchConditions:
    - name: has-former-names
      expression: >-
        dyn(object)[?'spec'][?'nodeName'].hasValue() || dyn(dyn(object)[?'spec'][?'volumes'].orValue([])).exists(e, e[?'storage'].hasValue()) ||
        (oldObject != null &&
        dyn(oldObject)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('"nodeName":') &&
        dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('') != '' &&
        !dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').matches('"(nodeName|initialNodeName)":')
        && dyn(dyn(oldObject)[?'metadata'][?'managedFields'].orValue([])).exists(m, m[?'fieldsV1'][?'f:spec'][?'f:nodeName'].hasValue()) &&
        dyn(object)[?'spec'][?'initialNodeName'].hasValue())
  mutations:
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          (oldObject != null &&
          dyn(oldObject)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('"nodeName":') &&
          dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('') != '' &&
          !dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').matches('"(nodeName|initialNodeName)":')
          && dyn(dyn(oldObject)[?'metadata'][?'managedFields'].orValue([])).exists(m, m[?'fieldsV1'][?'f:spec'][?'f:nodeName'].hasValue()) &&
          dyn(object)[?'spec'][?'initialNodeName'].hasValue()) ? [JSONPatch{op: 'remove', path: '/spec/initialNodeName'}] : []
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          dyn(object)[?'spec'][?'nodeName'].hasValue() ? dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).transformList(i, m, m.operation
          == 'Apply' && m[?'fieldsV1'][?'f:spec'][?'f:nodeName'].hasValue(), JSONPatch{op: 'copy', from: '/metadata/managedFields/' + string(i) +
          '/fieldsV1/f:spec/f:nodeName', path: '/metadata/managedFields/' + string(i) + '/fieldsV1/f:spec/f:initialNodeName'}) : []
    - patchType: JSONPatch
      jsonPatch:
        expression: 'dyn(object)[?''spec''][?''nodeName''].hasValue() ? [JSONPatch{op: ''move'', from: ''/spec/nodeName'', path: ''/spec/initialNodeName''}] : []'
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          dyn(dyn(object)[?'spec'][?'volumes'].orValue([])).map(e, e[?'storage'].hasValue() &&
          dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).transformList(i, m, m.operation == 'Apply' &&
          m[?'fieldsV1'][?'f:spec'][?'f:volumes'][?('k:{"name":"' + e.name + '"}')][?'f:storage'].hasValue(), i).size() > 0, JSONPatch{op: 'copy',
          from: '/metadata/managedFields/' + string(dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).transformList(i, m, m.operation ==
          'Apply' && m[?'fieldsV1'][?'f:spec'][?'f:volumes'][?('k:{"name":"' + e.name + '"}')][?'f:storage'].hasValue(), i)[0]) +
          '/fieldsV1/f:spec/f:volumes/' + jsonpatch.escapeKey('k:{"name":"' + e.name + '"}') + '/f:storage', path: '/metadata/managedFields/' +
          string(dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).transformList(i, m, m.operation == 'Apply' &&
          m[?'fieldsV1'][?'f:spec'][?'f:volumes'][?('k:{"name":"' + e.name + '"}')][?'f:storage'].hasValue(), i)[0]) + '/fieldsV1/f:spec/f:volumes/' +
          jsonpatch.escapeKey('k:{"name":"' + e.name + '"}') + '/f:storageName'})
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          dyn(dyn(object)[?'spec'][?'volumes'].orValue([])).transformList(i, e, e[?'storage'].hasValue(), JSONPatch{op: 'move', from: '/spec/volumes/'
          + string(i) + '/storage', path: '/spec/volumes/' + string(i) + '/storageName'})
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: quorate-former-names-guest
spec:
  policyName: quorate-former-names-guest
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata:
  name: quorate-former-names-haresource
spec:
  failurePolicy: Fail
  reinvocationPolicy: Never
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
  matchConditions:
    - name: has-former-names
      expression: >-
        dyn(object)[?'spec'][?'group'].hasValue() || dyn(object)[?'spec'][?'maxRestart'].hasValue() || dyn(object)[?'spec'][?'maxRelocate'].hasValue()
        || type(dyn(object)[?'spec'][?'failback'].orValue('')) == bool || (oldObject != null &&
        dyn(oldObject)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('"group":') &&
        dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('') != '' &&
        !dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').matches('"(group|groupName)":') &&
        dyn(dyn(oldObject)[?'metadata'][?'managedFields'].orValue([])).exists(m, m[?'fieldsV1'][?'f:spec'][?'f:group'].hasValue()) &&
        dyn(object)[?'spec'][?'groupName'].hasValue()) || (oldObject != null &&
        dyn(oldObject)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('"maxRestart":') &&
        dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('') != '' &&
        !dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').matches('"(maxRestart|maxRestarts)":')
        && dyn(dyn(oldObject)[?'metadata'][?'managedFields'].orValue([])).exists(m, m[?'fieldsV1'][?'f:spec'][?'f:maxRestart'].hasValue()) &&
        dyn(object)[?'spec'][?'maxRestarts'].hasValue()) || (oldObject != null &&
        dyn(oldObject)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('"maxRelocate":') &&
        dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('') != '' &&
        !dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').matches('"(maxRelocate|maxRelocations)":')
        && dyn(dyn(oldObject)[?'metadata'][?'managedFields'].orValue([])).exists(m, m[?'fieldsV1'][?'f:spec'][?'f:maxRelocate'].hasValue()) &&
        dyn(object)[?'spec'][?'maxRelocations'].hasValue())
  mutations:
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          (oldObject != null &&
          dyn(oldObject)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('"group":') &&
          dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('') != '' &&
          !dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').matches('"(group|groupName)":')
          && dyn(dyn(oldObject)[?'metadata'][?'managedFields'].orValue([])).exists(m, m[?'fieldsV1'][?'f:spec'][?'f:group'].hasValue()) &&
          dyn(object)[?'spec'][?'groupName'].hasValue()) ? [JSONPatch{op: 'remove', path: '/spec/groupName'}] : []
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          (oldObject != null &&
          dyn(oldObject)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('"maxRestart":') &&
          dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('') != '' &&
          !dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').matches('"(maxRestart|maxRestarts)":')
          && dyn(dyn(oldObject)[?'metadata'][?'managedFields'].orValue([])).exists(m, m[?'fieldsV1'][?'f:spec'][?'f:maxRestart'].hasValue()) &&
          dyn(object)[?'spec'][?'maxRestarts'].hasValue()) ? [JSONPatch{op: 'remove', path: '/spec/maxRestarts'}] : []
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          (oldObject != null &&
          dyn(oldObject)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('"maxRelocate":') &&
          dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('') != '' &&
          !dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').matches('"(maxRelocate|maxRelocations)":')
          && dyn(dyn(oldObject)[?'metadata'][?'managedFields'].orValue([])).exists(m, m[?'fieldsV1'][?'f:spec'][?'f:maxRelocate'].hasValue()) &&
          dyn(object)[?'spec'][?'maxRelocations'].hasValue()) ? [JSONPatch{op: 'remove', path: '/spec/maxRelocations'}] : []
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          dyn(object)[?'spec'][?'group'].hasValue() ? dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).transformList(i, m, m.operation ==
          'Apply' && m[?'fieldsV1'][?'f:spec'][?'f:group'].hasValue(), JSONPatch{op: 'copy', from: '/metadata/managedFields/' + string(i) +
          '/fieldsV1/f:spec/f:group', path: '/metadata/managedFields/' + string(i) + '/fieldsV1/f:spec/f:groupName'}) : []
    - patchType: JSONPatch
      jsonPatch:
        expression: 'dyn(object)[?''spec''][?''group''].hasValue() ? [JSONPatch{op: ''move'', from: ''/spec/group'', path: ''/spec/groupName''}] : []'
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          dyn(object)[?'spec'][?'maxRestart'].hasValue() ? dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).transformList(i, m, m.operation
          == 'Apply' && m[?'fieldsV1'][?'f:spec'][?'f:maxRestart'].hasValue(), JSONPatch{op: 'copy', from: '/metadata/managedFields/' + string(i) +
          '/fieldsV1/f:spec/f:maxRestart', path: '/metadata/managedFields/' + string(i) + '/fieldsV1/f:spec/f:maxRestarts'}) : []
    - patchType: JSONPatch
      jsonPatch:
        expression: 'dyn(object)[?''spec''][?''maxRestart''].hasValue() ? [JSONPatch{op: ''move'', from: ''/spec/maxRestart'', path: ''/spec/maxRestarts''}] : []'
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          dyn(object)[?'spec'][?'maxRelocate'].hasValue() ? dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).transformList(i, m,
          m.operation == 'Apply' && m[?'fieldsV1'][?'f:spec'][?'f:maxRelocate'].hasValue(), JSONPatch{op: 'copy', from: '/metadata/managedFields/' +
          string(i) + '/fieldsV1/f:spec/f:maxRelocate', path: '/metadata/managedFields/' + string(i) + '/fieldsV1/f:spec/f:maxRelocations'}) : []
    - patchType: JSONPatch
      jsonPatch:
        expression: 'dyn(object)[?''spec''][?''maxRelocate''].hasValue() ? [JSONPatch{op: ''move'', from: ''/spec/maxRelocate'', path: ''/spec/maxRelocations''}] : []'
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          type(dyn(object)[?'spec'][?'failback'].orValue('')) == bool ? [JSONPatch{op: 'add', path: '/spec/failback', value:
          dyn(dyn(object)[?'spec'][?'failback'].value()) ? 'Automatic' : 'Never'}] : []
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: quorate-former-names-haresource
spec:
  policyName: quorate-former-names-haresource
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata:
  name: quorate-former-names-hagroup
spec:
  failurePolicy: Fail
  reinvocationPolicy: Never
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
  matchConditions:
    - name: has-former-names
      expression: >-
        dyn(object)[?'spec'][?'restricted'].hasValue() || type(dyn(object)[?'spec'][?'failback'].orValue('')) == bool || (oldObject != null &&
        dyn(oldObject)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('"restricted":') &&
        dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('') != '' &&
        !dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').matches('"(restricted|enforcement)":')
        && dyn(dyn(oldObject)[?'metadata'][?'managedFields'].orValue([])).exists(m, m[?'fieldsV1'][?'f:spec'][?'f:restricted'].hasValue()) &&
        dyn(object)[?'spec'][?'enforcement'].hasValue())
  mutations:
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          (oldObject != null &&
          dyn(oldObject)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('"restricted":') &&
          dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('') != '' &&
          !dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').matches('"(restricted|enforcement)":')
          && dyn(dyn(oldObject)[?'metadata'][?'managedFields'].orValue([])).exists(m, m[?'fieldsV1'][?'f:spec'][?'f:restricted'].hasValue()) &&
          dyn(object)[?'spec'][?'enforcement'].hasValue()) ? [JSONPatch{op: 'remove', path: '/spec/enforcement'}] : []
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          dyn(object)[?'spec'][?'restricted'].hasValue() ? dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).transformList(i, m, m.operation
          == 'Apply' && m[?'fieldsV1'][?'f:spec'][?'f:restricted'].hasValue(), JSONPatch{op: 'copy', from: '/metadata/managedFields/' + string(i) +
          '/fieldsV1/f:spec/f:restricted', path: '/metadata/managedFields/' + string(i) + '/fieldsV1/f:spec/f:enforcement'}) : []
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          dyn(object)[?'spec'][?'restricted'].hasValue() ? [JSONPatch{op: 'add', path: '/spec/enforcement', value:
          dyn(dyn(object)[?'spec'][?'restricted'].value()) ? 'Required' : 'Preferred'}, JSONPatch{op: 'remove', path: '/spec/restricted'}] : []
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          type(dyn(object)[?'spec'][?'failback'].orValue('')) == bool ? [JSONPatch{op: 'add', path: '/spec/failback', value:
          dyn(dyn(object)[?'spec'][?'failback'].value()) ? 'Automatic' : 'Never'}] : []
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: quorate-former-names-hagroup
spec:
  policyName: quorate-former-names-hagroup
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata:
  name: quorate-former-names-harule
spec:
  failurePolicy: Fail
  reinvocationPolicy: Never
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
  matchConditions:
    - name: has-former-names
      expression: >-
        dyn(object)[?'spec'][?'nodeAffinity'][?'resources'].hasValue() || dyn(object)[?'spec'][?'nodeAffinity'][?'strict'].hasValue() ||
        dyn(object)[?'spec'][?'resourceAffinity'][?'resources'].hasValue() || dyn(object)[?'spec'][?'resourceAffinity'].hasValue() || (oldObject !=
        null && dyn(oldObject)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('"resources":')
        && dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('') != '' &&
        !dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').matches('"(resources|guestNames)":')
        && dyn(dyn(oldObject)[?'metadata'][?'managedFields'].orValue([])).exists(m,
        m[?'fieldsV1'][?'f:spec'][?'f:nodeAffinity'][?'f:resources'].hasValue()) && dyn(object)[?'spec'][?'nodeAffinity'][?'guestNames'].hasValue())
        || (oldObject != null &&
        dyn(oldObject)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('"strict":') &&
        dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('') != '' &&
        !dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').matches('"(strict|enforcement)":')
        && dyn(dyn(oldObject)[?'metadata'][?'managedFields'].orValue([])).exists(m,
        m[?'fieldsV1'][?'f:spec'][?'f:nodeAffinity'][?'f:strict'].hasValue()) && dyn(object)[?'spec'][?'nodeAffinity'][?'enforcement'].hasValue()) ||
        (oldObject != null &&
        dyn(oldObject)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('"resourceAffinity":')
        && dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('') != '' &&
        !dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').matches('"(resourceAffinity|guestAffinity)":')
        && dyn(dyn(oldObject)[?'metadata'][?'managedFields'].orValue([])).exists(m, m[?'fieldsV1'][?'f:spec'][?'f:resourceAffinity'].hasValue()) &&
        dyn(object)[?'spec'][?'guestAffinity'].hasValue())
  mutations:
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          (oldObject != null &&
          dyn(oldObject)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('"resources":') &&
          dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('') != '' &&
          !dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').matches('"(resources|guestNames)":')
          && dyn(dyn(oldObject)[?'metadata'][?'managedFields'].orValue([])).exists(m,
          m[?'fieldsV1'][?'f:spec'][?'f:nodeAffinity'][?'f:resources'].hasValue()) && dyn(object)[?'spec'][?'nodeAffinity'][?'guestNames'].hasValue())
          ? [JSONPatch{op: 'remove', path: '/spec/nodeAffinity/guestNames'}] : []
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          (oldObject != null &&
          dyn(oldObject)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('"strict":') &&
          dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('') != '' &&
          !dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').matches('"(strict|enforcement)":')
          && dyn(dyn(oldObject)[?'metadata'][?'managedFields'].orValue([])).exists(m,
          m[?'fieldsV1'][?'f:spec'][?'f:nodeAffinity'][?'f:strict'].hasValue()) && dyn(object)[?'spec'][?'nodeAffinity'][?'enforcement'].hasValue()) ?
          [JSONPatch{op: 'remove', path: '/spec/nodeAffinity/enforcement'}] : []
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          (oldObject != null &&
          dyn(oldObject)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('"resourceAffinity":')
          && dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('') != '' &&
          !dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').matches('"(resourceAffinity|guestAffinity)":')
          && dyn(dyn(oldObject)[?'metadata'][?'managedFields'].orValue([])).exists(m, m[?'fieldsV1'][?'f:spec'][?'f:resourceAffinity'].hasValue()) &&
          dyn(object)[?'spec'][?'guestAffinity'].hasValue()) ? [JSONPatch{op: 'remove', path: '/spec/guestAffinity'}] : []
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          dyn(object)[?'spec'][?'nodeAffinity'][?'resources'].hasValue() ?
          dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).transformList(i, m, m.operation == 'Apply' &&
          m[?'fieldsV1'][?'f:spec'][?'f:nodeAffinity'][?'f:resources'].hasValue(), JSONPatch{op: 'copy', from: '/metadata/managedFields/' + string(i)
          + '/fieldsV1/f:spec/f:nodeAffinity/f:resources', path: '/metadata/managedFields/' + string(i) +
          '/fieldsV1/f:spec/f:nodeAffinity/f:guestNames'}) : []
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          dyn(object)[?'spec'][?'nodeAffinity'][?'resources'].hasValue() ? [JSONPatch{op: 'move', from: '/spec/nodeAffinity/resources', path:
          '/spec/nodeAffinity/guestNames'}] : []
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          dyn(object)[?'spec'][?'nodeAffinity'][?'strict'].hasValue() ? dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).transformList(i,
          m, m.operation == 'Apply' && m[?'fieldsV1'][?'f:spec'][?'f:nodeAffinity'][?'f:strict'].hasValue(), JSONPatch{op: 'copy', from:
          '/metadata/managedFields/' + string(i) + '/fieldsV1/f:spec/f:nodeAffinity/f:strict', path: '/metadata/managedFields/' + string(i) +
          '/fieldsV1/f:spec/f:nodeAffinity/f:enforcement'}) : []
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          dyn(object)[?'spec'][?'nodeAffinity'][?'strict'].hasValue() ? [JSONPatch{op: 'add', path: '/spec/nodeAffinity/enforcement', value:
          dyn(dyn(object)[?'spec'][?'nodeAffinity'][?'strict'].value()) ? 'Required' : 'Preferred'}, JSONPatch{op: 'remove', path:
          '/spec/nodeAffinity/strict'}] : []
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          dyn(object)[?'spec'][?'resourceAffinity'][?'resources'].hasValue() ?
          dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).transformList(i, m, m.operation == 'Apply' &&
          m[?'fieldsV1'][?'f:spec'][?'f:resourceAffinity'][?'f:resources'].hasValue(), JSONPatch{op: 'copy', from: '/metadata/managedFields/' +
          string(i) + '/fieldsV1/f:spec/f:resourceAffinity/f:resources', path: '/metadata/managedFields/' + string(i) +
          '/fieldsV1/f:spec/f:resourceAffinity/f:guestNames'}) : []
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          dyn(object)[?'spec'][?'resourceAffinity'][?'resources'].hasValue() ? [JSONPatch{op: 'move', from: '/spec/resourceAffinity/resources', path:
          '/spec/resourceAffinity/guestNames'}] : []
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          dyn(object)[?'spec'][?'resourceAffinity'].hasValue() ? dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).transformList(i, m,
          m.operation == 'Apply' && m[?'fieldsV1'][?'f:spec'][?'f:resourceAffinity'].hasValue(), JSONPatch{op: 'copy', from:
          '/metadata/managedFields/' + string(i) + '/fieldsV1/f:spec/f:resourceAffinity', path: '/metadata/managedFields/' + string(i) +
          '/fieldsV1/f:spec/f:guestAffinity'}) : []
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          dyn(object)[?'spec'][?'resourceAffinity'].hasValue() ? [JSONPatch{op: 'move', from: '/spec/resourceAffinity', path: '/spec/guestAffinity'}]
          : []
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: quorate-former-names-harule
spec:
  policyName: quorate-former-names-harule
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata:
  name: quorate-former-names-replicationjob
spec:
  failurePolicy: Fail
  reinvocationPolicy: Never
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
  matchConditions:
    - name: has-former-names
      expression: >-
        dyn(object)[?'spec'][?'guest'].hasValue() || dyn(object)[?'spec'][?'target'].hasValue() || dyn(object)[?'spec'][?'rateMBps'].hasValue() ||
        dyn(object)[?'spec'][?'number'].hasValue() || (oldObject != null &&
        dyn(oldObject)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('"rateMBps":') &&
        dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('') != '' &&
        !dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').matches('"(rateMBps|bandwidth)":')
        && dyn(dyn(oldObject)[?'metadata'][?'managedFields'].orValue([])).exists(m, m[?'fieldsV1'][?'f:spec'][?'f:rateMBps'].hasValue()) &&
        dyn(object)[?'spec'][?'bandwidth'].hasValue())
  mutations:
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          (oldObject != null &&
          dyn(oldObject)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('"rateMBps":') &&
          dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('') != '' &&
          !dyn(object)[?'metadata'][?'annotations'][?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').matches('"(rateMBps|bandwidth)":')
          && dyn(dyn(oldObject)[?'metadata'][?'managedFields'].orValue([])).exists(m, m[?'fieldsV1'][?'f:spec'][?'f:rateMBps'].hasValue()) &&
          dyn(object)[?'spec'][?'bandwidth'].hasValue()) ? [JSONPatch{op: 'remove', path: '/spec/bandwidth'}] : []
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          dyn(object)[?'spec'][?'guest'].hasValue() ? dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).transformList(i, m, m.operation ==
          'Apply' && m[?'fieldsV1'][?'f:spec'][?'f:guest'].hasValue(), JSONPatch{op: 'copy', from: '/metadata/managedFields/' + string(i) +
          '/fieldsV1/f:spec/f:guest', path: '/metadata/managedFields/' + string(i) + '/fieldsV1/f:spec/f:guestName'}) : []
    - patchType: JSONPatch
      jsonPatch:
        expression: 'dyn(object)[?''spec''][?''guest''].hasValue() ? [JSONPatch{op: ''move'', from: ''/spec/guest'', path: ''/spec/guestName''}] : []'
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          dyn(object)[?'spec'][?'target'].hasValue() ? dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).transformList(i, m, m.operation ==
          'Apply' && m[?'fieldsV1'][?'f:spec'][?'f:target'].hasValue(), JSONPatch{op: 'copy', from: '/metadata/managedFields/' + string(i) +
          '/fieldsV1/f:spec/f:target', path: '/metadata/managedFields/' + string(i) + '/fieldsV1/f:spec/f:targetNodeName'}) : []
    - patchType: JSONPatch
      jsonPatch:
        expression: 'dyn(object)[?''spec''][?''target''].hasValue() ? [JSONPatch{op: ''move'', from: ''/spec/target'', path: ''/spec/targetNodeName''}] : []'
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          dyn(object)[?'spec'][?'rateMBps'].hasValue() ? dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).transformList(i, m, m.operation
          == 'Apply' && m[?'fieldsV1'][?'f:spec'][?'f:rateMBps'].hasValue(), JSONPatch{op: 'copy', from: '/metadata/managedFields/' + string(i) +
          '/fieldsV1/f:spec/f:rateMBps', path: '/metadata/managedFields/' + string(i) + '/fieldsV1/f:spec/f:bandwidth'}) : []
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          dyn(object)[?'spec'][?'rateMBps'].hasValue() ? [JSONPatch{op: 'add', path: '/spec/bandwidth', value:
          string(dyn(dyn(object)[?'spec'][?'rateMBps'].value())) + 'M'}, JSONPatch{op: 'remove', path: '/spec/rateMBps'}] : []
    - patchType: JSONPatch
      jsonPatch:
        expression: 'dyn(object)[?''spec''][?''number''].hasValue() ? [JSONPatch{op: ''remove'', path: ''/spec/number''}] : []'
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: quorate-former-names-replicationjob
spec:
  policyName: quorate-former-names-replicationjob
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata:
  name: quorate-former-names-migration
spec:
  failurePolicy: Fail
  reinvocationPolicy: Never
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
  matchConditions:
    - name: has-former-names
      expression: dyn(object)[?'spec'][?'guest'].hasValue() || dyn(object)[?'spec'][?'target'].hasValue()
  mutations:
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          dyn(object)[?'spec'][?'guest'].hasValue() ? dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).transformList(i, m, m.operation ==
          'Apply' && m[?'fieldsV1'][?'f:spec'][?'f:guest'].hasValue(), JSONPatch{op: 'copy', from: '/metadata/managedFields/' + string(i) +
          '/fieldsV1/f:spec/f:guest', path: '/metadata/managedFields/' + string(i) + '/fieldsV1/f:spec/f:guestName'}) : []
    - patchType: JSONPatch
      jsonPatch:
        expression: 'dyn(object)[?''spec''][?''guest''].hasValue() ? [JSONPatch{op: ''move'', from: ''/spec/guest'', path: ''/spec/guestName''}] : []'
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          dyn(object)[?'spec'][?'target'].hasValue() ? dyn(dyn(object)[?'metadata'][?'managedFields'].orValue([])).transformList(i, m, m.operation ==
          'Apply' && m[?'fieldsV1'][?'f:spec'][?'f:target'].hasValue(), JSONPatch{op: 'copy', from: '/metadata/managedFields/' + string(i) +
          '/fieldsV1/f:spec/f:target', path: '/metadata/managedFields/' + string(i) + '/fieldsV1/f:spec/f:targetNodeName'}) : []
    - patchType: JSONPatch
      jsonPatch:
        expression: 'dyn(object)[?''spec''][?''target''].hasValue() ? [JSONPatch{op: ''move'', from: ''/spec/target'', path: ''/spec/targetNodeName''}] : []'
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: quorate-former-names-migration
spec:
  policyName: quorate-former-names-migration
