# Made from crds/ by hack/charts/generate.ts; edit it there.
# Warns of edits that take a disk from a guest. A new name is a new, empty volume, which may be meant if the guest is stopped.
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
    - name: runs
      expression: object.?status.?state.orValue('') in ['Starting', 'Running', 'Stopping', 'Unknown']
  validations:
    - expression: "!variables.runs || variables.removed.size() == 0"
      messageExpression: >-
        'the running guest loses volume "' + variables.removed[0] + '", with hot-plug at once and otherwise at its next start. The disk stays; to undo this, add the volume again'
    - expression: variables.runs || variables.removed.size() == 0 || variables.added.size() == 0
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
---
# With hot-plug, a rename would detach a mounted disk at once.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: quorate-renamed-volumes
spec:
  failurePolicy: Fail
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
    - name: runs
      expression: object.?status.?state.orValue('') in ['Starting', 'Running', 'Stopping', 'Unknown']
  validations:
    - expression: "!variables.runs || variables.removed.size() == 0 || variables.added.size() == 0"
      messageExpression: >-
        'a volume cannot be renamed: the running guest would lose the disk of "' + variables.removed[0] + '", and get an empty one as "' +
        variables.added[0] + '". Keep the old name. To replace the volume, add the new one first, and remove the old one in a second edit'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: quorate-renamed-volumes
spec:
  policyName: quorate-renamed-volumes
  validationActions: [Deny]
