{{- /* What RBAC cannot say: an agent may write only what belongs to its own node. */ -}}
{{- $accounts := printf "system:serviceaccount:%s:quorate-" .Release.Namespace }}
{{- $election := .Values.leaderElection.namespace | squote }}
{{- range $path, $_ := .Files.Glob "files/admission/*.yaml" }}
{{- if contains "apiVersion:" ($.Files.Get $path) }}
---
{{ $.Files.Get $path | replace "system:serviceaccount:quorate:quorate-" $accounts | replace "'kube-system'" $election | trim }}
{{- end }}
{{- end }}
