# Made from crds/ by hack/charts/generate.ts; edit it there.
# A policy cannot look up what is in a namespace, so the controllers keep the label quorate.dev/in-use on one that holds a Cluster in use.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: quorate-namespace-deletion
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: ["*"]
        operations: [DELETE]
        resources: [namespaces]
        scope: Cluster
  matchConditions:
    - name: in-use
      expression: oldObject.metadata.?labels[?'quorate.dev/in-use'].orValue('') == 'true'
    # One that ends already may be deleted again.
    - name: not-ending
      expression: "!has(oldObject.metadata.deletionTimestamp)"
  variables:
    - name: name
      expression: oldObject.metadata.name
  validations:
    - expression: oldObject.metadata.?annotations[?'quorate.dev/allow-deletion'].orValue('') == variables.name
      reason: Forbidden
      messageExpression: >-
        'namespace "' + variables.name + '" holds a Quorate cluster that is in use: without its objects nobody guards its guests, which run on. To take it down, disarm it first: kubectl quorate disarm ignore -n ' +
        variables.name + ' --wait. To delete it as it is: kubectl annotate namespace ' + variables.name + ' quorate.dev/allow-deletion=' + variables.name
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: quorate-namespace-deletion
spec:
  policyName: quorate-namespace-deletion
  validationActions: [Deny]
