{{- with .Values.qnetd }}
{{- if .enabled }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: quorate-qnetd
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "quorate.labels" (dict "root" $ "component" "qnetd") | nindent 4 }}
spec:
  # It keeps nothing: the hosts tell a new one how they stand. But there must never be two: each could give the vote to another half of a
  # cluster. So it is a StatefulSet, of which Kubernetes replaces no pod that may still run.
  replicas: 1
  serviceName: quorate-qnetd
  selector:
    matchLabels: {{- include "quorate.selector" (dict "root" $ "component" "qnetd") | nindent 6 }}
  template:
    metadata:
      labels: {{- include "quorate.selector" (dict "root" $ "component" "qnetd") | nindent 8 }}
    spec:
      automountServiceAccountToken: false
      {{- with $.Values.imagePullSecrets }}
      imagePullSecrets: {{- toYaml . | nindent 8 }}
      {{- end }}
      priorityClassName: {{ .priorityClassName }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      affinity:
        # A vote from a host of the cluster would be lost with that host.
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions:
                  - {key: quorate.dev/cluster-namespace, operator: DoesNotExist}
      nodeSelector: {{- include "quorate.nodeSelector" (dict "root" $ "own" .nodeSelector) | nindent 8 }}
      {{- with .tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      terminationGracePeriodSeconds: 1
      containers:
        - name: qnetd
          image: {{ include "quorate.image" $ }}
          imagePullPolicy: {{ $.Values.image.pullPolicy }}
          command: [/opt/quorate/bin/quorate-qnetd, /etc/quorate/qnetd, /run/qnetd]
          ports:
            - {name: qnetd, containerPort: 5403, protocol: TCP}
          readinessProbe:
            tcpSocket: {port: qnetd}
            periodSeconds: 2
          livenessProbe:
            tcpSocket: {port: qnetd}
            periodSeconds: 10
            timeoutSeconds: 5
          resources: {{- toYaml .resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: certificates, mountPath: /etc/quorate/qnetd, readOnly: true}
            - {name: run, mountPath: /run/qnetd}
      volumes:
        # Made by the controllers.
        - name: certificates
          secret: {secretName: quorate-qnetd, defaultMode: 0440}
        - name: run
          emptyDir: {medium: Memory, sizeLimit: 16Mi}
---
apiVersion: v1
kind: Service
metadata:
  name: quorate-qnetd
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "quorate.labels" (dict "root" $ "component" "qnetd") | nindent 4 }}
spec:
  selector: {{- include "quorate.selector" (dict "root" $ "component" "qnetd") | nindent 4 }}
  ports:
    - {name: qnetd, port: {{ .port }}, targetPort: qnetd, protocol: TCP}
{{- if $.Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: quorate-qnetd
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "quorate.labels" (dict "root" $ "component" "qnetd") | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "quorate.selector" (dict "root" $ "component" "qnetd") | nindent 6 }}
  policyTypes: [Ingress, Egress]
  # From hosts, which no selector of pods covers. Who may ask is decided by certificates.
  ingress:
    - ports: [{port: qnetd, protocol: TCP}]
{{- end }}
{{- end }}
{{- end }}
