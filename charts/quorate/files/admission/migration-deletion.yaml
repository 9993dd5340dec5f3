# Made from crds/ by hack/charts/generate.ts; edit it there.
# To delete a Migration is to cancel it. Once its guest belongs to the target, that does nothing any more, and whoever deletes it is told so.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: quorate-migration-deletion
spec:
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
      - apiGroups: [quorate.dev]
        apiVersions: ["*"]
        operations: [DELETE]
        resources: [migrations]
  validations:
    - expression: >-
        !oldObject.?status.?conditions.orValue([]).exists(c, c.type == 'Succeeded' && c.reason == 'Starting')
      messageExpression: >-
        'too late to cancel: guest "' + oldObject.spec.guestName + '" belongs to ' + oldObject.spec.targetNodeName + ' already and starts there. To move it back, create another Migration'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: quorate-migration-deletion
spec:
  policyName: quorate-migration-deletion
  validationActions: [Warn]
