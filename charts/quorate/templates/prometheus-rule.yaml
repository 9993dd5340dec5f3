{{- if .Values.prometheusRule.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: quorate
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "quorate.labels" (dict "root" .) | nindent 4 }}
    {{- with .Values.prometheusRule.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  {{- .Files.Get "files/alerts.yaml" | replace "runbook_url: docs/troubleshooting.md" (print "runbook_url: " (.Values.prometheusRule.runbookURL | default "docs/troubleshooting.md")) | trim | nindent 2 }}
{{- end }}
