# Settings of the Quorate chart. Every value is described in values.schema.json; Helm rejects unknown values.

image:
  # Required: where you pushed the image to, without a tag.
  repository: ""
  # Empty: the chart's appVersion.
  tag: ""
  # sha256:…; wins over the tag.
  digest: ""
  pullPolicy: IfNotPresent
  # The one architecture of the image, such as amd64: pods run only on such nodes. Empty: the image fits all nodes.
  architecture: ""
imagePullSecrets: []

# trace, debug, info, warn, error
logLevel: info

crds:
  # Installed and upgraded with the chart.
  install: true
  # Stay, with all objects, when the chart is uninstalled.
  keep: true

# Where agents and controllers reach the API server. Empty: the Service "kubernetes", which on a host needs kube-proxy or
# something in its place. An address of the API server itself keeps them working when that is down.
apiServer:
  host: ""
  port: 6443

leaderElection:
  # Where the controllers choose their leader. Another namespace, which must exist, is for platforms that restrict this one. To change it
  # later, first scale the controllers to 0: replicas with different namespaces would both lead.
  namespace: kube-system

controllers:
  # One leads, the others take over within seconds.
  replicas: 2
  # For clusters whose pods cannot reach the API server.
  hostNetwork: false
  # Resolve names as the host does, so that notifications do not need the cluster's DNS. Names of Services then do not resolve.
  hostDNS: false
  metricsPort: 8080
  resources:
    requests: { cpu: 100m, memory: 128Mi }
    limits: { memory: 512Mi }
  nodeSelector: {}
  # A replica on a lost node is replaced at once instead of after five minutes.
  tolerations:
    - { key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 5 }
    - { key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 5 }
    - { key: node-role.kubernetes.io/control-plane, operator: Exists, effect: NoSchedule }
  # Only with this class does the kubelet protect them from the OOM killer, which would otherwise take them before any guest.
  priorityClassName: system-node-critical
  podLabels: {}
  podAnnotations: {}
  podDisruptionBudget: true
  # kubectl cordon keeps new guests off a host, and kubectl drain moves its guests away and waits for them.
  drain: true

agent:
  # false: the agents are systemd units of hosts that are no Kubernetes nodes.
  enabled: true
  # Where the agents alone reach the API server, such as a proxy on 127.0.0.1 of each host. Empty: the same as apiServer.
  apiServer:
    host: ""
    port: 6443
  # A port of the hosts. Some CSI plugins, such as OpenStack's, have 9808 too: then choose another.
  metricsPort: 9808
  # Empty: the address of the Kubernetes node. 127.0.0.1: local access only. 0.0.0.0: on all networks of the host, those of the cluster too.
  metricsAddress: ""
  resources:
    # On a busy host, pods get CPU in proportion to their requests. This is that of kubeadm's API server.
    requests: { cpu: 250m, memory: 128Mi }
    # It includes the agent's commands. restic needs the most, in proportion to the size of its store.
    limits: { memory: 2Gi }
  # Which nodes are hosts of a cluster. An agent without a ClusterNode of its name does nothing.
  nodeSelector: {}
  tolerations:
    - operator: Exists
  priorityClassName: system-node-critical
  podLabels: {}
  podAnnotations: {}

# Joins users and agents for "kubectl quorate console", "vnc", "logs" and "image upload". The API server must be able to reach its pods.
relay:
  enabled: true
  # With two, a console opens right after the loss of a node.
  replicas: 2
  port: 8090
  # Who may reach it, beside the agents. That alone opens nothing: the right to a console is checked for each session.
  subjects:
    - { kind: Group, name: "system:authenticated", apiGroup: rbac.authorization.k8s.io }
  resources:
    requests: { cpu: 10m, memory: 48Mi }
    limits: { memory: 256Mi }
  nodeSelector: {}
  tolerations:
    - { key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 5 }
    - { key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 5 }
    - { key: node-role.kubernetes.io/control-plane, operator: Exists, effect: NoSchedule }

# corosync-qnetd gives an outside vote to clusters with spec.qdevice.managed: of two hosts, the one that is left continues. It runs on a
# Kubernetes node that is no host of a cluster.
qnetd:
  enabled: false
  port: 5403
  resources:
    requests: { cpu: 10m, memory: 16Mi }
    limits: { memory: 64Mi }
  nodeSelector: {}
  tolerations:
    - { key: node-role.kubernetes.io/control-plane, operator: Exists, effect: NoSchedule }
  priorityClassName: system-cluster-critical

networkPolicy:
  # Only the metrics port of the controllers is reachable. (Agents are on the host's network, which no policy covers.)
  enabled: true
  # Who may scrape, as NetworkPolicy peers. Empty: anyone in the cluster.
  metricsFrom: []
  # true: controllers reach only DNS and these TCP ports, on which the API server listens.
  restrictEgress: false
  apiServerPorts: [443, 6443]

# Need the custom resources of the Prometheus operator.
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}
prometheusRule:
  enabled: false
  labels: {}
  # Where your team reads docs/troubleshooting.md. Each alert links to its section there.
  runbookURL: docs/troubleshooting.md
# A ConfigMap for the sidecar of Grafana's chart.
grafanaDashboard:
  enabled: false
  namespace: ""
  labels: { grafana_dashboard: "1" }
