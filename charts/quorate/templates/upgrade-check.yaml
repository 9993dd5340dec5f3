{{- /* Agents and controllers work only beside those of the last release. */ -}}
{{- $installed := lookup "apps/v1" "Deployment" .Release.Namespace "quorate-controllers" }}
{{- with dig "metadata" "labels" "app.kubernetes.io/version" "" $installed }}
{{- if semverCompare "<0.3.0-0" . }}
{{- fail (printf "Quorate %s is installed in %s, and this release cannot run beside it. Upgrade to 0.3.0 first, and wait until all agents are replaced" . $.Release.Namespace) }}
{{- end }}
{{- end }}
