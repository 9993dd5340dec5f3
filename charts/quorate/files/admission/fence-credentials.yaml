# Made from crds/ by hack/charts/generate.ts; edit it there.
# Everybody with the role view can read a ClusterNode. Released manifests may have these parameters, so they get a warning and not a refusal.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: quorate-fence-credentials
spec:
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
      - apiGroups: [quorate.dev]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        resources: [clusternodes]
  validations:
    - expression: >-
        object.spec.?fencing.?devices.orValue([]).all(device, device.?parameters.orValue({}).all(name,
        !name.matches('^(community|hexadecimal[-_]kg|(api|auth|access|secret)?[-_]?(token|key))$')))
      messageExpression: >-
        'a fence device of ClusterNode "' + object.metadata.name + '" has a credential among its parameters, where everybody with the role view can read it;
        move it into the Secret quorate-fence-devices, under the key <node>.<device>.<parameter>'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: quorate-fence-credentials
spec:
  policyName: quorate-fence-credentials
  validationActions: [Warn]
