apiVersion: v1
kind: ServiceAccount
metadata:
  name: quorate-agent
  namespace: {{ .Release.Namespace }}
  labels: {{- include "quorate.labels" (dict "root" . "component" "agent") | nindent 4 }}
---
# What any agent may do. That it writes only objects of its own node is checked at admission.
# Every Kubernetes node has this role, so it grants no Secret. The controllers grant those to an account of each host.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: quorate-agent
  labels: {{- include "quorate.labels" (dict "root" . "component" "agent") | nindent 4 }}
rules:
  - apiGroups: [quorate.dev]
    resources: [clusters, clusternodes, guests, guestimages, haresources, migrations, replicationjobs]
    verbs: [get, list, watch]
  - apiGroups: [quorate.dev]
    resources: [clusternodes/status, guests/status, guestimages/status, haresources/status, replicationjobs/status, recoverypoints/status, diskinventories/status]
    verbs: [patch]
  # One for each branch that is kept on its host.
  - apiGroups: [quorate.dev]
    resources: [recoverypoints]
    verbs: [get, list, watch, create, delete]
  - apiGroups: [quorate.dev]
    resources: [diskinventories]
    verbs: [get, list, watch, create]
  # Created for snapshots on its disks that have no object.
  - apiGroups: [quorate.dev]
    resources: [guestsnapshots]
    verbs: [get, list, watch, create]
  - apiGroups: [quorate.dev]
    resources: [guestsnapshots/status]
    verbs: [patch]
  - apiGroups: [quorate.dev]
    resources: [backupstores, backuppolicies, backups, restores]
    verbs: [get, list, watch]
  - apiGroups: [quorate.dev]
    resources: [backupstores/status, backups/status, restores/status]
    verbs: [patch]
  # For the export that goes with scheduled backups. A guest's first start also reads the replication policies.
  - apiGroups: [quorate.dev]
    resources: [guesttemplates, hagroups, harules, hapolicies, replicationpolicies, snapshotpolicies, failovertests, mirrors]
    verbs: [list]
  # One for each backup that it finds in a store.
  - apiGroups: [quorate.dev]
    resources: [backups]
    verbs: [create, delete]
  - apiGroups: [quorate.dev]
    resources: [clusterpeers, guestmirrors]
    verbs: [get, list, watch]
  - apiGroups: [quorate.dev]
    resources: [clusterpeers/status, guestmirrors/status]
    verbs: [patch]
  # Listed before each answer to a peer, which must not start a guest that is being promoted here.
  - apiGroups: [quorate.dev]
    resources: [promotions]
    verbs: [list]
  # One for each guest that a peer offers.
  - apiGroups: [quorate.dev]
    resources: [guestmirrors]
    verbs: [create]
  # Listed before each start: nothing is started that another node says it runs.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, list, create, update]
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch]
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: {{ include "quorate.configMaps" . }}
    verbs: [get, list, watch]
  # The addresses of all API servers, to leave a dead one at once.
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    resourceNames: [kubernetes]
    verbs: [get]
  # The label that says which cluster the host serves.
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get]
  - apiGroups: [certificates.k8s.io]
    resources: [certificatesigningrequests]
    verbs: [get, create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: quorate-agent
  labels: {{- include "quorate.labels" (dict "root" . "component" "agent") | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: quorate-agent}
subjects: 
  - {kind: ServiceAccount, name: quorate-agent, namespace: {{ .Release.Namespace }}}
  # Agents on hosts that are no Kubernetes nodes sign in with certificates as quorate:agent:<namespace>:<node>.
  - {kind: Group, name: "quorate:agents", apiGroup: rbac.authorization.k8s.io}
