# Made from crds/ by hack/charts/generate.ts; edit it there.
# leaseTransitions of an agent's Lease is the epoch by which an agent knows that its node was fenced. Whoever writes, it only grows,
# and it grows with each new holder.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: quorate-lease-epoch
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [coordination.k8s.io]
        apiVersions: ["*"]
        operations: [UPDATE]
        resources: [leases]
  matchConditions:
    - name: lease-of-an-agent
      expression: request.name.startsWith('quorate-agent-')
  variables:
    - name: before
      expression: oldObject.?spec.?leaseTransitions.orValue(0)
    - name: after
      expression: object.?spec.?leaseTransitions.orValue(0)
    - name: holderBefore
      expression: oldObject.?spec.?holderIdentity.orValue('')
    - name: holderAfter
      expression: object.?spec.?holderIdentity.orValue('')
  validations:
    - expression: variables.after >= variables.before
      reason: Forbidden
      messageExpression: >-
        'leaseTransitions of "' + request.name + '" is its epoch and cannot fall from ' + string(variables.before) + ' to ' + string(variables.after) +
        ', because a fenced node could take itself for alive; read the Lease again and write on'
    - expression: >-
        variables.holderAfter == '' || variables.holderAfter == variables.holderBefore || variables.after > variables.before
      reason: Forbidden
      messageExpression: >-
        'Lease "' + request.name + '" passes to "' + variables.holderAfter + '" without a new epoch; raise leaseTransitions above ' + string(variables.before)
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: quorate-lease-epoch
spec:
  policyName: quorate-lease-epoch
  validationActions: [Deny]
