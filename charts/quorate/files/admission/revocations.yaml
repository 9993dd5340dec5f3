# Made from crds/ by hack/charts/generate.ts; edit it there.
# An annotation revoked.quorate.dev/FINGERPRINT of the Cluster revokes a peer's authority (lib/trust-roots.ts). Replacing the Cluster,
# or applying a manifest after an export, would remove it unnoticed. This guards against mistakes: anyone can name a field manager.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: quorate-revocations
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [quorate.dev]
        apiVersions: ["*"]
        operations: [UPDATE]
        resources: [clusters]
  variables:
    - name: removed
      expression: >-
        oldObject.metadata.?annotations.orValue({}).filter(key,
        key.startsWith('revoked.quorate.dev/') && !object.metadata.?annotations[?key].hasValue())
  validations:
    - expression: variables.removed.size() == 0 || dyn(request).?options.?fieldManager.orValue('') == 'quorate-plugin'
      reason: Forbidden
      messageExpression: >-
        'Cluster "' + oldObject.metadata.name + '" would lose the annotation ' + variables.removed[0] +
        ', and trust a revoked authority again. Add the annotation to the manifest, or trust the peer with: kubectl quorate peer pair'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: quorate-revocations
spec:
  policyName: quorate-revocations
  validationActions: [Deny]
