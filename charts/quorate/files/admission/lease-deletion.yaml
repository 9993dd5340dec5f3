# Made from crds/ by hack/charts/generate.ts; edit it there.
# The Lease of a node is its agent's lock, and says what runs there. Without it nothing starts on the node, and nothing
# prevents a second start of its guests on other nodes. Only the controllers may delete it, together with its node. In a namespace that
# is being deleted, everybody may.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: quorate-lease-deletion
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [coordination.k8s.io]
        apiVersions: ["*"]
        operations: [DELETE]
        resources: [leases]
  matchConditions:
    # When a collection is deleted, the request has no name.
    - name: lease-of-an-agent
      expression: oldObject.metadata.name.startsWith('quorate-agent-')
    - name: not-by-the-controllers
      expression: request.userInfo.username != 'system:serviceaccount:quorate:quorate-controllers'
  variables:
    - name: node
      expression: oldObject.metadata.name.substring('quorate-agent-'.size())
  validations:
    - expression: has(namespaceObject.metadata.deletionTimestamp)
      reason: Forbidden
      messageExpression: >-
        'without the Lease "' + oldObject.metadata.name + '" nothing starts on node "' + variables.node + '", and nobody knows what runs there; to take the node out of
        the cluster, delete ClusterNode "' + variables.node + '", and the controllers delete the Lease after that'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: quorate-lease-deletion
spec:
  policyName: quorate-lease-deletion
  validationActions: [Deny]
