apiVersion: v1
kind: ServiceAccount
metadata:
  name: quorate-controllers
  namespace: {{ .Release.Namespace }}
  labels: {{- include "quorate.labels" (dict "root" . "component" "controllers") | nindent 4 }}
---
# Clusters live in namespaces made by users, so the rights are for all namespaces; names narrow them where names are known.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: quorate-controllers
  labels: {{- include "quorate.labels" (dict "root" . "component" "controllers") | nindent 4 }}
rules:
  - apiGroups: [quorate.dev]
    resources: [clusters, clusternodes, guests, guestimages, guesttemplates, haresources, hagroups, harules, replicationjobs, replicationpolicies, hapolicies, migrations, diskinventories]
    verbs: [get, list, watch]
  # Finalizers, and annotations such as the vmids that were ever used. Policy quorate-controllers-own-objects protects the specs of Clusters and nodes.
  - apiGroups: [quorate.dev]
    resources: [clusters, clusternodes, guests, replicationjobs]
    verbs: [patch]
  - apiGroups: [quorate.dev]
    resources: [clusters/status, clusternodes/status, guests/status, guestimages/status, guesttemplates/status, haresources/status, hagroups/status, harules/status, replicationjobs/status, replicationpolicies/status, hapolicies/status, migrations/status]
    verbs: [patch]
  - apiGroups: [quorate.dev]
    resources: [backupstores, backuppolicies, backups, restores]
    verbs: [get, list, watch]
  - apiGroups: [quorate.dev]
    resources: [backupstores/status, backuppolicies/status, backups/status, restores/status, backups, restores]
    verbs: [patch]
  - apiGroups: [quorate.dev]
    resources: [backups]
    verbs: [create, delete]
  - apiGroups: [quorate.dev]
    resources: [clusterpeers, mirrors, guestmirrors, promotions]
    verbs: [get, list, watch]
  - apiGroups: [quorate.dev]
    resources: [clusterpeers/status, mirrors/status, guestmirrors/status, promotions/status, guestmirrors, promotions]
    verbs: [patch]
  - apiGroups: [quorate.dev]
    resources: [guestmirrors]
    verbs: [create]
  # For notifications of their expiry.
  - apiGroups: [quorate.dev]
    resources: [recoverypoints]
    verbs: [list]
  # To withdraw the requests that an etcd restore has revived. Neither right can destroy data.
  - apiGroups: [quorate.dev]
    resources: [recoverypoints]
    verbs: [delete]
  - apiGroups: [quorate.dev]
    resources: [diskinventories]
    verbs: [patch]
  # What policies make for their guests.
  - apiGroups: [quorate.dev]
    resources: [haresources, replicationjobs]
    verbs: [create]
  - apiGroups: [quorate.dev]
    resources: [haresources]
    verbs: [patch, delete]
  # Snapshots by schedule, the clones of drills, and the guests that Restores bring back.
  - apiGroups: [quorate.dev]
    resources: [guestsnapshots, snapshotpolicies, failovertests]
    verbs: [get, list, watch]
  - apiGroups: [quorate.dev]
    resources: [guestsnapshots, guestsnapshots/status, snapshotpolicies/status, failovertests/status]
    verbs: [patch]
  - apiGroups: [quorate.dev]
    resources: [guestsnapshots, guests]
    verbs: [create, delete]
  # Moves that ended long ago, and jobs to a node that leaves.
  - apiGroups: [quorate.dev]
    resources: [migrations, replicationjobs]
    verbs: [delete]
  # Whether a namespace ends, and the label on one that is in use; policy quorate-namespace-label keeps them from all else.
  - apiGroups: [""]
    resources: [namespaces]
    verbs: [get, list, watch, patch]
  # Which hosts are cordoned, and which run the control plane.
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, list, watch]
  # Agents' Leases are the locks of their nodes: the controllers read them all, take those of fenced nodes and delete those of removed ones.
  # That they write no other Lease, but that of their own leader, is checked at admission.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, list, watch, update, delete]
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch]
  # Creation cannot be limited by name, so it is at admission; everything else is here.
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [create]
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: {{ include "quorate.configMaps" . }}
    verbs: [get, list, watch, update, patch]
  # Keys that older versions kept in the clusters' namespaces, and those of an installation in another namespace, are moved.
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: {{ include "quorate.formerSecrets" . }}
    verbs: [get, delete]
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [{{ include "quorate.corosyncKeys" . }}]
    verbs: [get]
  # Lets agents read the Secrets and ConfigMaps that guests name. The controllers cannot read those, so they need escalate and bind. Policy
  # quorate-cloud-init-role says what this Role may grant, to whom, and where. Server-side apply creates it by name.
  # The Role quorate-notifications lets them read the Secrets that a Cluster names; policy quorate-notifications-role allows no others.
  - apiGroups: [rbac.authorization.k8s.io]
    resources: [roles]
    resourceNames: [quorate-cloud-init, quorate-notifications]
    verbs: [get, create, patch, delete, escalate, bind]
  - apiGroups: [rbac.authorization.k8s.io]
    resources: [rolebindings]
    resourceNames: [quorate-cloud-init, quorate-notifications]
    verbs: [get, create, patch, delete]
  # The addresses of all API servers, to leave a dead one at once.
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    resourceNames: [kubernetes]
    verbs: [get]
  # Certificates of agents: approved and signed for the node the requesting token is bound to.
  - apiGroups: [certificates.k8s.io]
    resources: [certificatesigningrequests]
    verbs: [get, list, watch]
  - apiGroups: [certificates.k8s.io]
    resources: [certificatesigningrequests/approval, certificatesigningrequests/status]
    verbs: [patch]
  - apiGroups: [certificates.k8s.io]
    resources: [signers]
    resourceNames: [quorate.dev/agent]
    verbs: [approve, sign]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: quorate-controllers
  labels: {{- include "quorate.labels" (dict "root" . "component" "controllers") | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: quorate-controllers}
subjects:
  - {kind: ServiceAccount, name: quorate-controllers, namespace: {{ .Release.Namespace }}}
---
# Where Quorate is installed: the keys of the clusters, and corosync-qnetd.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: quorate-controllers
  namespace: {{ .Release.Namespace }}
  labels: {{- include "quorate.labels" (dict "root" . "component" "controllers") | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create]
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [{{ include "quorate.corosyncKeys" . }}, {{ include "quorate.authorities" . }}, quorate-qnetd]
    verbs: [get]
  # The hosts' accounts, each cluster's copy of its keys, and the Roles for them. Their names contain the cluster's namespace, so the policies
  # quorate-controllers-own-objects and quorate-host-roles limit these rights.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [patch, delete]
  - apiGroups: [""]
    resources: [serviceaccounts]
    verbs: [list, create, patch, delete]
  - apiGroups: [rbac.authorization.k8s.io]
    resources: [roles]
    verbs: [get, create, patch, delete, escalate, bind]
  - apiGroups: [rbac.authorization.k8s.io]
    resources: [rolebindings]
    verbs: [get, create, patch, delete]
  # Where the hosts reach corosync-qnetd, and why it does not run.
  - apiGroups: [""]
    resources: [services]
    resourceNames: [quorate-qnetd]
    verbs: [get]
  - apiGroups: [""]
    resources: [pods]
    resourceNames: [quorate-qnetd-0]
    verbs: [get, delete]
  # The pods that make kubectl drain wait for guests; policy quorate-drain-pods keeps the controllers from all others.
  - apiGroups: [""]
    resources: [pods]
    verbs: [list, watch, create, patch, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: quorate-controllers
  namespace: {{ .Release.Namespace }}
  labels: {{- include "quorate.labels" (dict "root" . "component" "controllers") | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: quorate-controllers}
subjects:
  - {kind: ServiceAccount, name: quorate-controllers, namespace: {{ .Release.Namespace }}}
---
# The Lease by which one replica leads in the whole Kubernetes cluster. Creation cannot be limited by name, so it is at admission; the rest is
# in the ClusterRole.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: quorate-leader-election
  namespace: {{ .Values.leaderElection.namespace }}
  labels: {{- include "quorate.labels" (dict "root" . "component" "controllers") | nindent 4 }}
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: quorate-leader-election
  namespace: {{ .Values.leaderElection.namespace }}
  labels: {{- include "quorate.labels" (dict "root" . "component" "controllers") | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: quorate-leader-election}
subjects:
  - {kind: ServiceAccount, name: quorate-controllers, namespace: {{ .Release.Namespace }}}
