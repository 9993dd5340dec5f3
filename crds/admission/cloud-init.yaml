# What a Guest or its template names for cloud-init ends up in the machine, where its owner reads it. So only somebody who may read a Secret or ConfigMap
# may name it. References that the Guest has already are not checked again: others can still edit it.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: quorate-cloud-init-references
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [quorate.dev]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        resources: [guests, guesttemplates]
  matchConditions:
    - name: with-cloud-init
      expression: object.?spec.?machine.?cloudInit.hasValue() || object.?spec.?template.?overrides.?machine.?cloudInit.hasValue()
    # The controllers copy what the authors of the template and of the overrides were allowed to name.
    - name: not-from-a-template
      expression: >-
        request.userInfo.username != 'system:serviceaccount:quorate:quorate-controllers' || oldObject == null ||
        !oldObject.?spec.?template.hasValue()
  variables:
    # Of the object and of the one before: what it has for cloud-init, and what its overrides have.
    - name: named
      expression: >-
        [object, oldObject].map(o, o == null ? [dyn({}), dyn({})] : [dyn(o).?spec.?machine.?cloudInit.orValue({}),
        dyn(o).?spec.?template.?overrides.?machine.?cloudInit.orValue({})])
    - name: added
      expression: >-
        ['password', 'userData', 'networkData'].filter(f, f in variables.named[0][0] && !variables.named[1].exists(before, f in before &&
        before[f] == variables.named[0][0][f])).map(f, variables.named[0][0][f]) +
        ['password', 'userData', 'networkData'].filter(f, f in variables.named[0][1] && !(variables.named[1] + [variables.named[0][0]]).exists(other,
        f in other && other[f] == variables.named[0][1][f])).map(f, variables.named[0][1][f])
    - name: own
      expression: >-
        variables.added.filter(r, has(r.secretName)).map(r, string(r.secretName)).filter(name, name.startsWith('quorate-keys.') || name in ['quorate-fence-devices', 'quorate-corosync-keys', 'quorate-corosync-key', 'quorate-authorities',
        'quorate-qnetd', 'quorate-ca'])
    - name: asked
      expression: >-
        variables.added.map(r, has(r.secretName) ? {'resource': 'secrets', 'kind': 'Secret', 'name': string(r.secretName)} :
        {'resource': 'configmaps', 'kind': 'ConfigMap', 'name': string(r.configMapName)})
  validations:
    - expression: variables.own.size() == 0
      reason: Forbidden
      messageExpression: >-
        'Secret "' + variables.own[0] + '" holds keys or passwords of Quorate, and no machine gets them; put the data for cloud-init into a Secret of their own'
    - expression: variables.asked.size() <= 3
      message: the overrides and the machine name more than three new Secrets and ConfigMaps for cloud-init; name them in the overrides alone
    # An expression may ask the authorizer twice at most, and a message not at all. So each of the three references has its own.
    - expression: >-
        variables.asked.size() <= 0 ||
        authorizer.group('').resource(variables.asked[0].resource).namespace(request.namespace).name(variables.asked[0].name).check('get').allowed()
      reason: Forbidden
      messageExpression: >-
        request.kind.kind + ' "' + object.metadata.name + '" names ' + variables.asked[0].kind + ' "' + variables.asked[0].name +
        '" for cloud-init, which you may not read; ask for the right to get it, or let somebody who has that right apply the ' + request.kind.kind
    - expression: >-
        variables.asked.size() <= 1 ||
        authorizer.group('').resource(variables.asked[1].resource).namespace(request.namespace).name(variables.asked[1].name).check('get').allowed()
      reason: Forbidden
      messageExpression: >-
        request.kind.kind + ' "' + object.metadata.name + '" names ' + variables.asked[1].kind + ' "' + variables.asked[1].name +
        '" for cloud-init, which you may not read; ask for the right to get it, or let somebody who has that right apply the ' + request.kind.kind
    - expression: >-
        variables.asked.size() <= 2 ||
        authorizer.group('').resource(variables.asked[2].resource).namespace(request.namespace).name(variables.asked[2].name).check('get').allowed()
      reason: Forbidden
      messageExpression: >-
        request.kind.kind + ' "' + object.metadata.name + '" names ' + variables.asked[2].kind + ' "' + variables.asked[2].name +
        '" for cloud-init, which you may not read; ask for the right to get it, or let somebody who has that right apply the ' + request.kind.kind
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: quorate-cloud-init-references
spec:
  policyName: quorate-cloud-init-references
  validationActions: [Deny]
---
# The controllers may escalate and bind the Role quorate-cloud-init. With that alone, a stolen token could give itself any right in any
# namespace. So the Role grants only "get" of Secrets and ConfigMaps by name, only to agents, and only in a namespace that the binding below finds a Cluster in.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: quorate-cloud-init-role
spec:
  failurePolicy: Fail
  paramKind: {apiVersion: quorate.dev/v1alpha1, kind: Cluster}
  matchConstraints:
    # Without a Cluster, the binding refuses before any match condition is looked at. So it must match nobody else's roles.
    resourceRules:
      - apiGroups: [rbac.authorization.k8s.io]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        resources: [roles, rolebindings]
        resourceNames: [quorate-cloud-init]
  variables:
    - name: written
      expression: dyn(object)
  validations:
    - expression: >-
        request.resource.resource != 'roles' || !has(variables.written.rules) || variables.written.rules == null || variables.written.rules.all(r,
        r.apiGroups == [''] && r.verbs == ['get'] && r.resources in [['secrets'], ['configmaps']] && has(r.resourceNames) &&
        r.resourceNames.size() > 0 && !r.resourceNames.exists(name, name == '' || (r.resources == ['secrets'] &&
        (name.startsWith('quorate-keys.') || name in ['quorate-corosync-keys', 'quorate-authorities', 'quorate-qnetd']))))
      reason: Forbidden
      message: >-
        the Role quorate-cloud-init grants only "get" of the Secrets and ConfigMaps that guests name; the controllers of Quorate keep it, so give
        a Role of your own another name
    - expression: >-
        request.resource.resource != 'rolebindings' || (variables.written.roleRef.kind == 'Role' && variables.written.roleRef.name == 'quorate-cloud-init' &&
        variables.written.?subjects.orValue([]).all(s, s.kind == 'User' ? s.name.startsWith('quorate:agent:' + request.namespace + ':') :
        s.kind == 'ServiceAccount' && ('system:serviceaccount:' + s.?namespace.orValue('') + ':' + s.name).startsWith(
        'system:serviceaccount:quorate:quorate-host.' + request.namespace + '.')))
      reason: Forbidden
      message: >-
        the RoleBinding quorate-cloud-init gives the Role of that name to the agents of this cluster only; the controllers of Quorate keep it, so
        give a RoleBinding of your own another name
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: quorate-cloud-init-role
spec:
  policyName: quorate-cloud-init-role
  validationActions: [Deny]
  paramRef:
    selector: {}
    parameterNotFoundAction: Deny
