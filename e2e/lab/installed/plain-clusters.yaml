# The hosts of a lab are containers, where corosync gets no real-time priority. A Cluster says so with an annotation. With this policy a
# Cluster of the documentation works in a lab as it is written there.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata:
  name: lab-plain-clusters
spec:
  failurePolicy: Fail
  reinvocationPolicy: Never
  matchConstraints:
    resourceRules:
      - apiGroups: [quorate.dev]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        resources: [clusters]
  matchConditions:
    - name: not-said-yet
      expression: "!object.metadata.?annotations[?'quorate.dev/corosync-sched-rr'].hasValue()"
  mutations:
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          has(object.metadata.annotations) ? [JSONPatch{op: "add", path: "/metadata/annotations/" +
          jsonpatch.escapeKey("quorate.dev/corosync-sched-rr"), value: "no"}] : [JSONPatch{op: "add", path: "/metadata/annotations",
          value: {"quorate.dev/corosync-sched-rr": "no"}}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: lab-plain-clusters
spec:
  policyName: lab-plain-clusters
