{{- /* What RBAC cannot say: an agent may write only what belongs to its own node. */ -}}
{{- $accounts := printf "system:serviceaccount:%s:quorate-" .Release.Namespace }}
{{- $election := .Values.leaderElection.namespace | squote }}
{{- range $path, $_ := .Files.Glob "files/admission/*.yaml" }}
{{- if contains "apiVersion:" ($.Files.Get $path) }}
---
{{ $.Files.Get $path | replace "system:serviceaccount:quorate:quorate-" $accounts | replace "'kube-system'" $election | trim }}
{{- end }}
{{- end }}
{{- /* Former names are translated where the API server can mutate. Elsewhere the definitions refuse them, and name the new field. */}}
{{- $version := "" }}
{{- range list "v1beta1" "v1" }}
{{- if $.Capabilities.APIVersions.Has (printf "admissionregistration.k8s.io/%s/MutatingAdmissionPolicy" .) }}
{{- $version = . }}
{{- end }}
{{- end }}
{{- if $version }}
---
{{ .Files.Get "files/translation/former-names.yaml" | replace "admissionregistration.k8s.io/v1" (printf "admissionregistration.k8s.io/%s" $version) | trim }}
{{- end }}
