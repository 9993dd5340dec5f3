# Made from crds/ by hack/charts/generate.ts; edit it there.
# A volume cannot be renamed. The new name is a new volume with an empty disk. That may be meant, so it is not refused.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: quorate-replaced-volumes
spec:
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
      - apiGroups: [quorate.dev]
        apiVersions: ["*"]
        operations: [UPDATE]
        resources: [guests]
  variables:
    - name: had
      expression: object.?status.?volumes.orValue([]).map(volume, volume.name)
    - name: before
      expression: oldObject.spec.?volumes.orValue([]).map(volume, volume.name)
    - name: now
      expression: object.spec.?volumes.orValue([]).map(volume, volume.name)
    - name: removed
      expression: variables.before.filter(name, name in variables.had && !(name in variables.now))
    - name: added
      expression: variables.now.filter(name, !(name in variables.had) && !(name in variables.before))
  validations:
    - expression: variables.removed.size() == 0 || variables.added.size() == 0
      messageExpression: >-
        'volume "' + variables.added[0] + '" is new and gets an empty disk at the next start. The disk of "' + variables.removed[0] +
        '" stays, and the guest has it no more. If you only want another name, take the old one again: volumes keep their names'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: quorate-replaced-volumes
spec:
  policyName: quorate-replaced-volumes
  validationActions: [Warn, Audit]
