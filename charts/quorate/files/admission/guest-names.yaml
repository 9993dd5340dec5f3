# Made from crds/ by hack/charts/generate.ts; edit it there.
# The sockets of a guest are in a folder of its namespace and name, and the path of a socket has at most 107 characters. A schema
# cannot see the namespace, so this is checked here.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: quorate-guest-names
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [quorate.dev]
        apiVersions: ["*"]
        operations: [CREATE]
        resources: [guests]
  validations:
    - expression: object.metadata.namespace.size() + object.metadata.name.size() <= 73
      messageExpression: >-
        'namespace "' + object.metadata.namespace + '" and name "' + object.metadata.name + '" have ' +
        string(object.metadata.namespace.size() + object.metadata.name.size()) + ' characters together and may have 73; shorten one of them'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: quorate-guest-names
spec:
  policyName: quorate-guest-names
  validationActions: [Deny]
