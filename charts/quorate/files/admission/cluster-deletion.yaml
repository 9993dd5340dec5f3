# Made from crds/ by hack/charts/generate.ts; edit it there.
# A Cluster with a configuration in force holds running hosts and guests. Deleting it destroys nothing, but afterwards nobody
# guards its guests. So the deletion needs a confirmation. In a namespace that is being deleted it does not, or the namespace would never go.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: quorate-cluster-deletion
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [quorate.dev]
        apiVersions: ["*"]
        operations: [DELETE]
        resources: [clusters]
  matchConditions:
    - name: in-use
      expression: oldObject.?status.?config.?version.hasValue()
    - name: not-disarmed
      expression: >-
        !oldObject.?status.?conditions.orValue([]).exists(c, c.type == 'Armed' && c.status == 'False' && c.reason == 'Disarmed')
  variables:
    - name: name
      expression: oldObject.metadata.name
    - name: online
      expression: string(oldObject.?status.?nodes.?summary.orValue('?'))
  validations:
    - expression: >-
        has(namespaceObject.metadata.deletionTimestamp) ||
        oldObject.metadata.?annotations[?'quorate.dev/allow-deletion'].orValue('') == variables.name
      reason: Forbidden
      messageExpression: >-
        'Cluster "' + variables.name + '" is in use (' + variables.online + ' nodes online): without it nobody guards its guests, which run on. To take it down, disarm it first: kubectl quorate disarm ignore -n ' +
        oldObject.metadata.namespace + ' --wait. To delete it as it is: kubectl annotate cluster ' + variables.name + ' -n ' + oldObject.metadata.namespace +
        ' quorate.dev/allow-deletion=' + variables.name
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: quorate-cluster-deletion
spec:
  policyName: quorate-cluster-deletion
  validationActions: [Deny]
