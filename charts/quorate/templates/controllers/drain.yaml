# Of the pods "quorate-drain-<node>", which make kubectl drain wait for a host's guests. It has no rights.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: quorate-drain
  namespace: {{ .Release.Namespace }}
  labels: {{- include "quorate.labels" (dict "root" . "component" "drain") | nindent 4 }}
automountServiceAccountToken: false
{{- with .Values.imagePullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
---
# Whoever may create or change any pod beside the agents is root on all hosts. So the controllers can create only a pod that prints the help of
# Quorate's own image, and can change only its finalizers.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: quorate-drain-pods
spec:
  failurePolicy: Fail
  matchConstraints:
    namespaceSelector:
      matchLabels: {kubernetes.io/metadata.name: {{ .Release.Namespace | quote }}}
    resourceRules:
      - apiGroups: [""]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE, DELETE]
        resources: [pods]
  matchConditions:
    - name: controllers
      expression: request.userInfo.username == 'system:serviceaccount:{{ .Release.Namespace }}:quorate-controllers'
  variables:
    - name: name
      expression: "(object == null ? oldObject : object).metadata.name"
    - name: repository
      expression: {{ .Values.image.repository | squote | quote }}
  validations:
    - expression: variables.name.startsWith('quorate-drain-') || (request.operation == 'DELETE' && variables.name == 'quorate-qnetd-0')
      reason: Forbidden
      messageExpression: >-
        'the controllers of Quorate may write the pods "quorate-drain-<node>", not "' + variables.name + '"'
    - expression: >-
        request.operation != 'UPDATE' || (object.spec == oldObject.spec && object.metadata.?labels == oldObject.metadata.?labels &&
        object.metadata.?annotations == oldObject.metadata.?annotations && object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences)
      reason: Forbidden
      message: the controllers of Quorate may change only the finalizers of a pod
    - expression: >-
        request.operation != 'CREATE' || (object.spec.serviceAccountName == 'quorate-drain' && object.spec.restartPolicy == 'Never' &&
        object.metadata.?labels[?'app.kubernetes.io/component'].orValue('') == 'drain' &&
        object.spec.?securityContext.?runAsNonRoot.orValue(false) && object.spec.?securityContext.?seccompProfile.?type.orValue('') == 'RuntimeDefault' &&
        !has(object.spec.volumes) && !has(object.spec.initContainers) && !has(object.spec.resourceClaims) &&
        !object.spec.?hostNetwork.orValue(false) && !object.spec.?hostPID.orValue(false) && !object.spec.?hostIPC.orValue(false) &&
        object.spec.containers.size() == 1 && object.spec.containers.all(c,
        (c.image.startsWith(variables.repository + ':') || c.image.startsWith(variables.repository + '@')) &&
        c.?args.orValue([]) == ['--help'] && !c.?securityContext.?allowPrivilegeEscalation.orValue(true) &&
        c.?securityContext.?runAsNonRoot.orValue(true) && !c.?securityContext.?capabilities.?add.hasValue() &&
        !c.?securityContext.?seccompProfile.hasValue() && !c.?securityContext.?privileged.orValue(false) &&
        !has(c.command) && !has(c.env) && !has(c.envFrom) && !has(c.ports) && !has(c.lifecycle) &&
        !has(c.startupProbe) && !has(c.livenessProbe) && !has(c.readinessProbe)))
      reason: Forbidden
      message: >-
        the controllers of Quorate may create only a pod that runs Quorate's image with --help, without privileges, volumes or environment;
        if a webhook changes the pod, exempt the label app.kubernetes.io/component=drain from it
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: quorate-drain-pods
spec:
  policyName: quorate-drain-pods
  validationActions: [Deny]
