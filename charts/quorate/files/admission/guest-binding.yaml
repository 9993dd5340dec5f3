# Made from crds/ by hack/charts/generate.ts; edit it there.
# The binding of a guest (status.nodeName) decides where it may start, and its number (status.vmid) which disks are its own. Only the controllers
# write them. An administrator of all of Kubernetes can repair them: the verb "repair" is in no role of Quorate.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: quorate-guest-binding
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [quorate.dev]
        apiVersions: ["*"]
        operations: [UPDATE]
        resources: [guests/status]
  matchConditions:
    - name: another-binding
      expression: >-
        oldObject.?status.?nodeName.orValue('') != object.?status.?nodeName.orValue('') ||
        oldObject.?status.?vmid.orValue(0) != object.?status.?vmid.orValue(0)
    - name: not-by-the-controllers
      expression: request.userInfo.username != 'system:serviceaccount:quorate:quorate-controllers'
  validations:
    - expression: authorizer.group('quorate.dev').resource('clusters').namespace(request.namespace).check('repair').allowed()
      reason: Forbidden
      messageExpression: >-
        'status.nodeName and status.vmid of guest "' + request.name + '" are written by the controllers of Quorate only; to move the guest, create a Migration'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: quorate-guest-binding
spec:
  policyName: quorate-guest-binding
  validationActions: [Deny]
