# Made from crds/ by charts/quorate/generate.ts; edit it there.
# Made of crds/not-yet.ts: make generate. Who sets what this version does not act on is warned; nothing is refused.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: quorate-not-yet-guest
spec:
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
      - apiGroups:
          - quorate.dev
        apiVersions:
          - '*'
        operations:
          - CREATE
          - UPDATE
        resources:
          - guests
  validations:
    - expression: '!(object.spec.?machine.?driver.orValue('''') == ''Libvirt'')'
      message: 'spec.machine.driver: Libvirt has no effect in this version: the guest does not start; use QEMU'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: quorate-not-yet-guest
spec:
  policyName: quorate-not-yet-guest
  validationActions:
    - Warn
    - Audit
