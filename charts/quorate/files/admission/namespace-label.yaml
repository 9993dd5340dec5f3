# Made from crds/ by hack/charts/generate.ts; edit it there.
# RBAC cannot limit which field of a namespace may be patched. The controllers may only write one label there. With other labels they
# could change pod security and network policies.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: quorate-namespace-label
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE, DELETE]
        resources: [namespaces, namespaces/*]
        scope: Cluster
  matchConditions:
    - name: by-the-controllers
      expression: request.userInfo.username == 'system:serviceaccount:quorate:quorate-controllers'
  variables:
    - name: before
      expression: oldObject.?metadata.?labels.orValue({})
    - name: after
      expression: object.?metadata.?labels.orValue({})
  validations:
    - expression: >-
        request.operation == 'UPDATE' && request.?subResource.orValue('') == '' &&
        variables.after.all(k, k == 'quorate.dev/in-use' || (k in variables.before && variables.before[k] == variables.after[k])) &&
        variables.before.all(k, k == 'quorate.dev/in-use' || k in variables.after) &&
        object.metadata.?annotations.orValue({}) == oldObject.metadata.?annotations.orValue({}) &&
        object.metadata.?finalizers.orValue([]) == oldObject.metadata.?finalizers.orValue([]) &&
        object.metadata.?ownerReferences.orValue([]).size() == oldObject.metadata.?ownerReferences.orValue([]).size() &&
        object.?spec.?finalizers.orValue([]) == oldObject.?spec.?finalizers.orValue([])
      reason: Forbidden
      messageExpression: >-
        'the controllers of Quorate may set and remove the label quorate.dev/in-use of namespace "' + request.name + '", and change nothing else of it'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: quorate-namespace-label
spec:
  policyName: quorate-namespace-label
  validationActions: [Deny]
