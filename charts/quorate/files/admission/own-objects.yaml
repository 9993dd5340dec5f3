# Made from crds/ by hack/charts/generate.ts; edit it there.
# Three kinds of objects of Kubernetes itself are Quorate's in the namespace of a cluster: the Leases of the nodes, which are their
# locks, and the ConfigMaps from which hosts take corosync's configuration and the authority that they trust. The roles edit and admin
# may write any Lease and ConfigMap, and so could stop a host's guests or start them twice. Here they cannot: what is Quorate's is
# written by Quorate. Secrets of the names under which older versions kept keys are not made any more; they would be taken for keys.
#
# That an agent writes the Lease of its own node only is checked by quorate-agents-own-node, and that none is deleted before its node by
# quorate-lease-deletion. Everything goes with its namespace, whoever deletes in one that ends.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: quorate-own-objects
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [coordination.k8s.io]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE, DELETE]
        resources: [leases]
      - apiGroups: [""]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE, DELETE]
        resources: [configmaps]
      - apiGroups: [""]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        resources: [secrets]
  matchConditions:
    # When a collection is deleted, the request has no name.
    - name: ours
      expression: >-
        request.resource.resource == 'leases' ? (object == null ? oldObject : object).metadata.name.startsWith('quorate-agent-') :
        request.resource.resource == 'configmaps' ? (object == null ? oldObject : object).metadata.name in ['quorate-corosync', 'quorate-ca'] :
        object.metadata.name in ['quorate-corosync-key', 'quorate-ca']
    - name: not-by-the-controllers
      expression: request.userInfo.username != 'system:serviceaccount:quorate:quorate-controllers'
    - name: not-by-an-agent
      expression: >-
        request.resource.resource != 'leases' || (request.userInfo.username != 'system:serviceaccount:quorate:quorate-agent' &&
        !request.userInfo.username.startsWith('quorate:agent:'))
  variables:
    - name: name
      expression: "(object == null ? oldObject : object).metadata.name"
    # A verb that no role names: only who may do everything has it (cluster-admin).
    - name: mayRepair
      expression: authorizer.group('quorate.dev').resource('clusters').namespace(request.namespace).check('repair').allowed()
    - name: atItsEnd
      expression: request.operation == 'DELETE' && has(namespaceObject.metadata.deletionTimestamp)
  validations:
    - expression: >-
        request.resource.resource != 'leases' || variables.atItsEnd || (request.operation == 'DELETE' && variables.mayRepair)
      reason: Forbidden
      messageExpression: >-
        'Lease "' + variables.name + '" is the lock of a node: only its agent and the controllers of Quorate write it; to stop the guests of the node, use
        "kubectl quorate maintenance ' + variables.name.substring('quorate-agent-'.size()) + ' on", to take it out, delete ClusterNode "' +
        variables.name.substring('quorate-agent-'.size()) + '"'
    - expression: request.resource.resource != 'configmaps' || variables.atItsEnd || variables.mayRepair
      reason: Forbidden
      messageExpression: >-
        'ConfigMap "' + variables.name + '" is made by the controllers of Quorate and followed by the hosts of the cluster; change the objects Cluster and
        ClusterNode instead; to have it recreated, let an administrator of all of Kubernetes delete it (verb "repair" on clusters.quorate.dev)'
    - expression: request.resource.resource != 'secrets'
      reason: Forbidden
      messageExpression: >-
        'Secret "' + variables.name + '" was the place of a key of Quorate; keys are in Secrets of the namespace "' +
        'system:serviceaccount:quorate:quorate-controllers'.split(':')[2] + '" now; give this Secret another name'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: quorate-own-objects
spec:
  policyName: quorate-own-objects
  validationActions: [Deny]
