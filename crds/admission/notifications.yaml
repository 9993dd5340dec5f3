# The controllers read the Secrets that spec.notifications names, and use them. So only somebody who may read one may name it.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: quorate-notification-secrets
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [quorate.dev]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        resources: [clusters]
  matchConditions:
    - name: with-notifications
      expression: object.?spec.?notifications.hasValue()
  variables:
    - name: named
      expression: >-
        object.spec.?notifications.?receivers.orValue([]).map(r, r.secretName) +
        (object.spec.?notifications.?heartbeat.hasValue() ? [object.spec.notifications.heartbeat.secretName] : [])
    - name: before
      expression: >-
        oldObject == null ? [] : oldObject.spec.?notifications.?receivers.orValue([]).map(r, r.secretName) +
        (oldObject.spec.?notifications.?heartbeat.hasValue() ? [oldObject.spec.notifications.heartbeat.secretName] : [])
    - name: added
      expression: variables.named.filter(name, !(name in variables.before))
    - name: refusal
      expression: >-
        ['Cluster "' + object.metadata.name + '" names Secret "',
        '" for notifications, which you may not read; ask for the right to get it, or let somebody who has that right apply the Cluster']
  validations:
    - expression: "!variables.added.exists(name, name.startsWith('quorate-keys.') || name in ['quorate-fence-devices', 'quorate-corosync-keys', 'quorate-corosync-key', 'quorate-authorities', 'quorate-qnetd', 'quorate-ca'])"
      reason: Forbidden
      message: spec.notifications names a Secret with keys or passwords of Quorate; give the receiver a Secret of its own
    # An expression may ask the authorizer twice at most. So each of four receivers and the heartbeat has its own.
    - expression: >-
        variables.added.size() <= 0 ||
        authorizer.group('').resource('secrets').namespace(request.namespace).name(variables.added[0]).check('get').allowed()
      reason: Forbidden
      messageExpression: variables.refusal[0] + variables.added[0] + variables.refusal[1]
    - expression: >-
        variables.added.size() <= 1 ||
        authorizer.group('').resource('secrets').namespace(request.namespace).name(variables.added[1]).check('get').allowed()
      reason: Forbidden
      messageExpression: variables.refusal[0] + variables.added[1] + variables.refusal[1]
    - expression: >-
        variables.added.size() <= 2 ||
        authorizer.group('').resource('secrets').namespace(request.namespace).name(variables.added[2]).check('get').allowed()
      reason: Forbidden
      messageExpression: variables.refusal[0] + variables.added[2] + variables.refusal[1]
    - expression: >-
        variables.added.size() <= 3 ||
        authorizer.group('').resource('secrets').namespace(request.namespace).name(variables.added[3]).check('get').allowed()
      reason: Forbidden
      messageExpression: variables.refusal[0] + variables.added[3] + variables.refusal[1]
    - expression: >-
        variables.added.size() <= 4 ||
        authorizer.group('').resource('secrets').namespace(request.namespace).name(variables.added[4]).check('get').allowed()
      reason: Forbidden
      messageExpression: variables.refusal[0] + variables.added[4] + variables.refusal[1]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: quorate-notification-secrets
spec:
  policyName: quorate-notification-secrets
  validationActions: [Deny]
---
# The controllers may escalate and bind the Role quorate-notifications. It grants only "get" of the Secrets that the Cluster of its
# namespace names, and they cannot change a Cluster's spec. So a stolen token reads no other Secret through it.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: quorate-notifications-role
spec:
  failurePolicy: Fail
  paramKind: {apiVersion: quorate.dev/v1alpha1, kind: Cluster}
  matchConstraints:
    resourceRules:
      - apiGroups: [rbac.authorization.k8s.io]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        resources: [roles, rolebindings]
        resourceNames: [quorate-notifications]
  variables:
    - name: written
      expression: dyn(object)
    - name: named
      expression: >-
        params.spec.?notifications.?receivers.orValue([]).map(r, r.secretName) +
        (params.spec.?notifications.?heartbeat.hasValue() ? [params.spec.notifications.heartbeat.secretName] : [])
  validations:
    - expression: >-
        request.resource.resource != 'roles' || !has(variables.written.rules) || variables.written.rules == null || variables.written.rules.all(r,
        r.apiGroups == [''] && r.verbs == ['get'] && r.resources == ['secrets'] && has(r.resourceNames) &&
        r.resourceNames.size() > 0 && r.resourceNames.all(name, name in variables.named))
      reason: Forbidden
      message: >-
        the Role quorate-notifications grants only "get" of the Secrets that the Cluster's spec.notifications names; give a Role of your
        own another name
    - expression: >-
        request.resource.resource != 'rolebindings' || (variables.written.roleRef.kind == 'Role' && variables.written.roleRef.name == 'quorate-notifications' &&
        variables.written.?subjects.orValue([]).all(s, s.kind == 'ServiceAccount' &&
        'system:serviceaccount:' + s.?namespace.orValue('') + ':' + s.name == 'system:serviceaccount:quorate:quorate-controllers'))
      reason: Forbidden
      message: >-
        the RoleBinding quorate-notifications gives the Role of that name to the controllers of Quorate only; give a RoleBinding of your
        own another name
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: quorate-notifications-role
spec:
  policyName: quorate-notifications-role
  validationActions: [Deny]
  paramRef:
    selector: {}
    parameterNotFoundAction: Deny
