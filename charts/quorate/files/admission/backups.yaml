# Made from crds/ by hack/charts/generate.ts; edit it there.
# Agents send what the Secret of a BackupStore holds to the server that the store names. So only somebody who may read it may write the store's spec.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: quorate-backup-store-secret
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [quorate.dev]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        resources: [backupstores]
  validations:
    - expression: "!object.spec.secretName.startsWith('quorate-keys.') && !(object.spec.secretName in ['quorate-fence-devices', 'quorate-corosync-keys', 'quorate-corosync-key', 'quorate-authorities', 'quorate-qnetd', 'quorate-ca'])"
      reason: Forbidden
      message: that Secret holds keys or passwords of Quorate; give the BackupStore a Secret of its own
    - expression: >-
        (oldObject != null && oldObject.spec == object.spec) ||
        authorizer.group('').resource('secrets').namespace(request.namespace).name(object.spec.secretName).check('get').allowed()
      reason: Forbidden
      messageExpression: >-
        'BackupStore "' + object.metadata.name + '" names Secret "' + object.spec.secretName +
        '", which you may not read; ask for the right to get it, or let somebody who has that right apply the store'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: quorate-backup-store-secret
spec:
  policyName: quorate-backup-store-secret
  validationActions: [Deny]
---
# The controllers create a Guest from whatever manifest a backup holds, and a restore in place replaces what a guest runs. So a Restore is as
# good as a Guest, and needs the same right.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: quorate-restores
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [quorate.dev]
        apiVersions: ["*"]
        operations: [CREATE]
        resources: [restores]
  validations:
    - expression: authorizer.group('quorate.dev').resource('guests').namespace(request.namespace).check('create').allowed()
      reason: Forbidden
      message: a Restore decides what a host runs, so it needs the right to create Guests; ask somebody with the role quorate-admin
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: quorate-restores
spec:
  policyName: quorate-restores
  validationActions: [Deny]
