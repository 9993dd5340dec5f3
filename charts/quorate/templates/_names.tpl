{{/*
Names are fixed, not made from the release: custom resource definitions and admission policies exist once in a Kubernetes
cluster, so one installation is all there can be, and documentation and commands may name its parts.
*/}}
{{- define "quorate.labels" -}}
{{ include "quorate.selector" . }}
app.kubernetes.io/part-of: quorate
app.kubernetes.io/version: {{ .root.Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .root.Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .root.Chart.Name .root.Chart.Version | replace "+" "_" }}
{{- end -}}

{{- define "quorate.selector" -}}
app.kubernetes.io/name: quorate
app.kubernetes.io/instance: {{ .root.Release.Name }}
{{- with .component }}
app.kubernetes.io/component: {{ . }}
{{- end }}
{{- end -}}

{{- define "quorate.image" -}}
{{- $repository := required "set image.repository to where you pushed the image (--set image.repository=REGISTRY/quorate), see docs/getting-started/install.md" .Values.image.repository -}}
{{- if .Values.image.digest -}}
{{ $repository }}@{{ .Values.image.digest }}
{{- else -}}
{{ $repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end -}}
{{- end -}}

{{/* The nodes that can run the image, and that the part (`own`) asks for. */}}
{{- define "quorate.nodeSelector" -}}
{{- $fit := dict "kubernetes.io/os" "linux" -}}
{{- with .root.Values.image.architecture }}{{ $_ := set $fit "kubernetes.io/arch" . }}{{ end -}}
{{ mergeOverwrite $fit (.own | default dict) | toYaml }}
{{- end -}}

{{/* A warning for each other DaemonSet that has the agents' port on the hosts. Helm finds them only when it talks to a cluster. */}}
{{- define "quorate.portWarnings" -}}
{{- range $other := (lookup "apps/v1" "DaemonSet" "" "").items }}
{{- $pod := $other.spec.template.spec }}
{{- range $pod.containers }}
{{- range .ports }}
{{- $port := ternary .containerPort .hostPort (eq (toString $pod.hostNetwork) "true") }}
{{- if and (eq (int $port) (int $.Values.agent.metricsPort)) (ne $other.metadata.name "quorate-agent") }}
WARNING: DaemonSet {{ $other.metadata.namespace }}/{{ $other.metadata.name }} has port {{ int $port }} of the hosts too. No agent starts beside its pods.
Choose another port: --set agent.metricsPort=PORT
{{ end }}
{{- if eq (int $port) 8474 }}
WARNING: DaemonSet {{ $other.metadata.namespace }}/{{ $other.metadata.name }} has port 8474 of the hosts. Beside its pods, no ClusterPeer can connect to an agent.
{{ end }}
{{- end }}
{{- end }}
{{- end }}
{{- end -}}

{{/* Environment of every part. */}}
{{- define "quorate.environment" -}}
- name: POD_NAMESPACE
  valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
- name: POD_NAME
  valueFrom: {fieldRef: {fieldPath: metadata.name}}
- name: NODE_NAME
  valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
- name: QUORATE_LOG_LEVEL
  value: {{ .Values.logLevel }}
{{- with .Values.apiServer }}
{{- if .host }}
- name: KUBERNETES_SERVICE_HOST
  value: {{ .host | quote }}
- name: KUBERNETES_SERVICE_PORT
  value: {{ .port | quote }}
{{- end }}
{{- end }}
{{- end -}}

{{/* Objects in each cluster's namespace that the parts read by name, as YAML lists. */}}
{{- define "quorate.configMaps" -}}
[quorate-corosync, quorate-ca]
{{- end -}}

{{/* Secrets with an entry for each cluster, in the namespace of the release. */}}
{{- define "quorate.corosyncKeys" -}}
quorate-corosync-keys
{{- end -}}

{{- define "quorate.authorities" -}}
quorate-authorities
{{- end -}}

{{/* Where older versions kept them, in each cluster's namespace. */}}
{{- define "quorate.formerSecrets" -}}
[quorate-corosync-key, quorate-ca]
{{- end -}}
