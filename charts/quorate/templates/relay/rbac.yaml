{{- $labels := include "quorate.labels" (dict "root" . "component" "relay") }}
{{- $agents := list (dict "kind" "ServiceAccount" "name" "quorate-agent" "namespace" .Release.Namespace) (dict "kind" "Group" "name" "quorate:agents" "apiGroup" "rbac.authorization.k8s.io") }}
{{- with .Values.relay }}
{{- if .enabled }}
# The way to the relay. It opens nothing by itself: an agent talks only to who has the key of a ConsoleSession.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: quorate-relay
  namespace: {{ $.Release.Namespace }}
  labels: {{- $labels | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [services/proxy]
    resourceNames: ["quorate-relay:relay"]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: quorate-relay
  namespace: {{ $.Release.Namespace }}
  labels: {{- $labels | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: quorate-relay}
subjects: {{- concat $agents (.subjects | default list) | toYaml | nindent 2 }}
{{- end }}
{{- end }}
---
# That an agent answers and deletes only the sessions of its own node is checked at admission.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: quorate-agent-sessions
  labels: {{- $labels | nindent 4 }}
rules:
  - apiGroups: [quorate.dev]
    resources: [consolesessions]
    verbs: [list, watch, delete]
  - apiGroups: [quorate.dev]
    resources: [consolesessions/status]
    verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: quorate-agent-sessions
  labels: {{- $labels | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: quorate-agent-sessions}
subjects: {{- toYaml $agents | nindent 2 }}
---
# The controllers delete what no agent deletes.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: quorate-controllers-sessions
  labels: {{- $labels | nindent 4 }}
rules:
  - apiGroups: [quorate.dev]
    resources: [consolesessions]
    verbs: [list, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: quorate-controllers-sessions
  labels: {{- $labels | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: quorate-controllers-sessions}
subjects:
  - {kind: ServiceAccount, name: quorate-controllers, namespace: {{ .Release.Namespace }}}
