{{- with .Values.relay }}
{{- if .enabled }}
# Joins users and agents for consoles and uploads. It has no token and no keys, and calls nobody.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: quorate-relay
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "quorate.labels" (dict "root" $ "component" "relay") | nindent 4 }}
spec:
  replicas: {{ .replicas }}
  selector:
    matchLabels: {{- include "quorate.selector" (dict "root" $ "component" "relay") | nindent 6 }}
  template:
    metadata:
      labels: {{- include "quorate.selector" (dict "root" $ "component" "relay") | nindent 8 }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      {{- with $.Values.imagePullSecrets }}
      imagePullSecrets: {{- toYaml . | nindent 8 }}
      {{- end }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      # On different nodes, so that a console opens right after the loss of one. With one node, all run on it.
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          matchLabelKeys: [pod-template-hash]
          labelSelector:
            matchLabels: {{- include "quorate.selector" (dict "root" $ "component" "relay") | nindent 14 }}
      nodeSelector: {{- include "quorate.nodeSelector" (dict "root" $ "own" .nodeSelector) | nindent 8 }}
      {{- with .tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      terminationGracePeriodSeconds: 5
      containers:
        - name: relay
          image: {{ include "quorate.image" $ }}
          imagePullPolicy: {{ $.Values.image.pullPolicy }}
          args: [relay, --port, {{ .port | quote }}]
          env:
            - {name: QUORATE_LOG_LEVEL, value: {{ $.Values.logLevel }}}
          ports:
            - {name: relay, containerPort: {{ .port }}, protocol: TCP}
          startupProbe:
            httpGet: {path: /healthz, port: relay}
            periodSeconds: 1
            failureThreshold: 60
          livenessProbe:
            httpGet: {path: /healthz, port: relay}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 3
          resources: {{- toYaml .resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
---
# Only the API server connects to it, and directly to a pod.
apiVersion: v1
kind: Service
metadata:
  name: quorate-relay
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "quorate.labels" (dict "root" $ "component" "relay") | nindent 4 }}
spec:
  clusterIP: None
  selector: {{- include "quorate.selector" (dict "root" $ "component" "relay") | nindent 4 }}
  ports:
    - {name: relay, port: {{ .port }}, targetPort: relay, protocol: TCP}
{{- if $.Values.networkPolicy.enabled }}
---
# A policy cannot name the API server, so the port is open to all. The relay may open no connection.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: quorate-relay
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "quorate.labels" (dict "root" $ "component" "relay") | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "quorate.selector" (dict "root" $ "component" "relay") | nindent 6 }}
  policyTypes: [Ingress, Egress]
  ingress:
    - ports:
        - {port: relay, protocol: TCP}
{{- end }}
{{- end }}
{{- end }}
