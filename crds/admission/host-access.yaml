# Agent pods share one service account, which reads no Secret. Each host has an account quorate-host.<namespace>.<node> that does.
# RBAC cannot tell the pods apart, so this policy gives each pod only the tokens of its own node.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: quorate-host-tokens
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: ["*"]
        operations: [CREATE]
        resources: [serviceaccounts/token]
  matchConditions:
    - name: agent
      expression: request.userInfo.username == 'system:serviceaccount:quorate:quorate-agent'
  validations:
    - expression: >-
        request.name.startsWith('quorate-host.') && request.name.split('.', 3).size() == 3 &&
        request.userInfo.?extra[?'authentication.kubernetes.io/node-name'].orValue([]) == [request.name.split('.', 3)[2]]
      reason: Forbidden
      messageExpression: >-
        'an agent may sign in only as the host that its pod runs on, not as "' + request.name + '"'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: quorate-host-tokens
spec:
  policyName: quorate-host-tokens
  validationActions: [Deny]
---
# The hosts' accounts and their Roles are named after each cluster, so RBAC lets the controllers write any in their own namespace. This policy
# limits them: quorate-keys.<namespace> grants that cluster's keys to its hosts, and quorate-sign-in.<namespace> the hosts' tokens to agent pods.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: quorate-host-roles
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [rbac.authorization.k8s.io]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE, DELETE]
        resources: [roles, rolebindings]
      - apiGroups: [""]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE, DELETE]
        resources: [serviceaccounts]
  matchConditions:
    - name: controllers
      expression: request.userInfo.username == 'system:serviceaccount:quorate:quorate-controllers'
    # These two have policies of their own.
    - name: no-role-of-a-cluster
      expression: >-
        request.resource.resource == 'serviceaccounts' ||
        !((object == null ? oldObject : object).metadata.name in ['quorate-cloud-init', 'quorate-notifications'])
  variables:
    - name: kind
      expression: request.resource.resource
    - name: written
      expression: "dyn(object == null ? oldObject : object)"
    - name: name
      expression: string(variables.written.metadata.name)
    - name: cluster
      expression: variables.name.substring(variables.name.indexOf('.') + 1)
    - name: isKeys
      expression: variables.name.startsWith('quorate-keys.')
    - name: hosts
      expression: "'quorate-host.' + variables.cluster + '.'"
  validations:
    - expression: >-
        variables.kind == 'serviceaccounts' ? variables.name.startsWith('quorate-host.') :
        variables.isKeys || variables.name.startsWith('quorate-sign-in.')
      reason: Forbidden
      messageExpression: >-
        'the controllers of Quorate may write the accounts and Roles of hosts, not ' + request.kind.kind + ' "' + variables.name + '"'
    - expression: >-
        variables.kind != 'roles' || request.operation == 'DELETE' || !has(variables.written.rules) || variables.written.rules == null ||
        variables.written.rules.all(r, r.apiGroups == [''] && r.?resourceNames.orValue([]).size() > 0 && (variables.isKeys ?
        r.resources == ['secrets'] && r.verbs == ['get'] && r.resourceNames == [variables.name] :
        r.resources == ['serviceaccounts/token'] && r.verbs == ['create'] && r.resourceNames.all(name, name.startsWith(variables.hosts))))
      reason: Forbidden
      messageExpression: >-
        'the Role "' + variables.name + '" grants only the keys of its cluster, or the tokens of its hosts'
    - expression: >-
        variables.kind != 'rolebindings' || request.operation == 'DELETE' ||
        (variables.written.roleRef.kind == 'Role' && variables.written.roleRef.name == variables.name &&
        variables.written.?subjects.orValue([]).all(s, s.kind == 'User' ?
        variables.isKeys && s.name.startsWith('quorate:agent:' + variables.cluster + ':') :
        s.kind == 'ServiceAccount' && s.?namespace.orValue('') == request.namespace &&
        (variables.isKeys ? s.name == 'quorate-controllers' || s.name.startsWith(variables.hosts) : s.name == 'quorate-agent')))
      reason: Forbidden
      messageExpression: >-
        'the RoleBinding "' + variables.name + '" gives the Role of that name only to the hosts of its cluster'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: quorate-host-roles
spec:
  policyName: quorate-host-roles
  validationActions: [Deny]
