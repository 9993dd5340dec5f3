{{- with .Values.agent }}
{{- if .enabled }}
{{- $apiServer := ternary .apiServer $.Values.apiServer (not (empty (.apiServer).host)) }}
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: quorate-agent
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "quorate.labels" (dict "root" $ "component" "agent") | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "quorate.selector" (dict "root" $ "component" "agent") | nindent 6 }}
  # One host at a time: each waits until the agent before it is ready again.
  updateStrategy:
    type: RollingUpdate
    rollingUpdate: {maxUnavailable: 1}
  template:
    metadata:
      labels:
        {{- include "quorate.selector" (dict "root" $ "component" "agent") | nindent 8 }}
        {{- with .podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      annotations:
        kubectl.kubernetes.io/default-container: agent
        {{- with .podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      serviceAccountName: quorate-agent
      {{- with $.Values.imagePullSecrets }}
      imagePullSecrets: {{- toYaml . | nindent 8 }}
      {{- end }}
      priorityClassName: {{ .priorityClassName }}
      # The agent works on the host: its addresses, its processes, and through them its files and commands.
      hostNetwork: true
      hostPID: true
      {{- if and $apiServer.host (not (regexMatch "^kubernetes(\\.default)?$|\\.svc(\\.|$)" $apiServer.host)) }}
      # The cluster's DNS needs kube-proxy, as the Service "kubernetes" does. So the host's resolver is asked.
      dnsPolicy: Default
      {{- else }}
      dnsPolicy: ClusterFirstWithHostNet
      {{- end }}
      nodeSelector: {{- include "quorate.nodeSelector" (dict "root" $ "own" .nodeSelector) | nindent 8 }}
      {{- with .tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      # An agent ends at once, but where the kubelet ends its pods before the host goes down, it takes care of the guests first.
      terminationGracePeriodSeconds: 90
      containers:
        - name: agent
          image: {{ include "quorate.image" $ }}
          imagePullPolicy: {{ $.Values.image.pullPolicy }}
          args: [agent, --node-name, $(NODE_NAME), --mode, DaemonSet, --metrics-port, {{ .metricsPort | quote }}, --metrics-address, {{ .metricsAddress | default "$(HOST_IP)" | quote }}]
          env:
            {{- include "quorate.environment" (dict "Values" (dict "logLevel" $.Values.logLevel "apiServer" $apiServer)) | nindent 12 }}
            - name: HOST_IP
              valueFrom: {fieldRef: {fieldPath: status.hostIP}}
          ports:
            - {name: metrics, containerPort: {{ .metricsPort }}, protocol: TCP}
          startupProbe:
            httpGet: {path: /healthz, port: metrics{{ with .metricsAddress }}{{ if not (has . (list "0.0.0.0" "::")) }}, host: {{ . | quote }}{{ end }}{{ end }}}
            periodSeconds: 1
            failureThreshold: 60
          # A hung agent is started again. Guests and the watchdog do not depend on it.
          livenessProbe:
            httpGet: {path: /healthz, port: metrics{{ with .metricsAddress }}{{ if not (has . (list "0.0.0.0" "::")) }}, host: {{ . | quote }}{{ end }}{{ end }}}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 3
          readinessProbe:
            httpGet: {path: /readyz, port: metrics{{ with .metricsAddress }}{{ if not (has . (list "0.0.0.0" "::")) }}, host: {{ . | quote }}{{ end }}{{ end }}}
            periodSeconds: 5
            timeoutSeconds: 5
          resources: {{- toYaml .resources | nindent 12 }}
          securityContext:
            privileged: true
            runAsUser: 0
            runAsGroup: 0
            readOnlyRootFilesystem: true
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: tmp
          emptyDir: {sizeLimit: 64Mi}
{{- end }}
{{- end }}
