# Made from crds/ by hack/charts/generate.ts; edit it there.
# The controllers create a Guest from the definition that a peer sent. So a Promotion is as good as a Guest, and needs the same right.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: quorate-promotions
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [quorate.dev]
        apiVersions: ["*"]
        operations: [CREATE]
        resources: [promotions]
  validations:
    - expression: authorizer.group('quorate.dev').resource('guests').namespace(request.namespace).check('create').allowed()
      reason: Forbidden
      message: a Promotion decides what a host runs, so it needs the right to create Guests; ask somebody with the role quorate-admin
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: quorate-promotions
spec:
  policyName: quorate-promotions
  validationActions: [Deny]
