apiVersion: v2
name: quorate
description: High-availability clusters of Linux hosts with local disks, run from Kubernetes objects
type: application
version: 0.3.0
appVersion: 0.3.0
kubeVersion: ">=1.33.0-0"
keywords: [corosync, high-availability, quorum, fencing, failover, replication, zfs, virtual-machines, operator]
annotations:
  artifacthub.io/category: storage
  artifacthub.io/license: Apache-2.0
  artifacthub.io/operator: "true"
  artifacthub.io/prerelease: "true"
  artifacthub.io/images: |
    - name: quorate
      image: docker.io/quorate/quorate:0.3.0
  artifacthub.io/crds: |
    - {kind: Cluster, version: v1alpha1, name: clusters.quorate.dev, displayName: Cluster, description: "A corosync cluster; everything in its namespace belongs to it"}
    - {kind: ClusterNode, version: v1alpha1, name: clusternodes.quorate.dev, displayName: Cluster node, description: "A host of the cluster"}
    - {kind: Guest, version: v1alpha1, name: guests.quorate.dev, displayName: Guest, description: "A virtual machine or a service on a host"}
    - {kind: GuestImage, version: v1alpha1, name: guestimages.quorate.dev, displayName: Guest image, description: "A disk image or an ISO for machines"}
    - {kind: GuestTemplate, version: v1alpha1, name: guesttemplates.quorate.dev, displayName: Guest template, description: "What several machines have in common"}
    - {kind: HAResource, version: v1alpha1, name: haresources.quorate.dev, displayName: HA resource, description: "Keeps a guest in the requested state, on another host if its own dies"}
    - {kind: HAGroup, version: v1alpha1, name: hagroups.quorate.dev, displayName: HA group, description: "Nodes with priorities for HA resources"}
    - {kind: HARule, version: v1alpha1, name: harules.quorate.dev, displayName: HA rule, description: "Affinity of HA resources to nodes or to each other"}
    - {kind: ReplicationJob, version: v1alpha1, name: replicationjobs.quorate.dev, displayName: Replication job, description: "Scheduled replication of a guest's volumes to another node"}
    - {kind: ReplicationPolicy, version: v1alpha1, name: replicationpolicies.quorate.dev, displayName: Replication policy, description: "Replicates all guests with certain labels"}
    - {kind: RecoveryPoint, version: v1alpha1, name: recoverypoints.quorate.dev, displayName: Recovery point, description: "Data that a failover left behind"}
    - {kind: DiskInventory, version: v1alpha1, name: diskinventories.quorate.dev, displayName: Disk inventory, description: "The disks and copies that one node holds"}
    - {kind: GuestSnapshot, version: v1alpha1, name: guestsnapshots.quorate.dev, displayName: Guest snapshot, description: "A snapshot of a guest's disks and definition"}
    - {kind: SnapshotPolicy, version: v1alpha1, name: snapshotpolicies.quorate.dev, displayName: Snapshot policy, description: "Takes snapshots of all guests with certain labels"}
    - {kind: FailoverTest, version: v1alpha1, name: failovertests.quorate.dev, displayName: Failover test, description: "Boots a clone of a guest's copy or backup"}
    - {kind: HAPolicy, version: v1alpha1, name: hapolicies.quorate.dev, displayName: HA policy, description: "Puts all guests with certain labels under HA"}
    - {kind: Migration, version: v1alpha1, name: migrations.quorate.dev, displayName: Migration, description: "One move of a guest to another node"}
    - {kind: ConsoleSession, version: v1alpha1, name: consolesessions.quorate.dev, displayName: Console session, description: "One connection of a user to a console"}
    - {kind: BackupStore, version: v1alpha1, name: backupstores.quorate.dev, displayName: Backup store, description: "A restic repository outside the cluster"}
    - {kind: BackupPolicy, version: v1alpha1, name: backuppolicies.quorate.dev, displayName: Backup policy, description: "Backs up all guests with certain labels"}
    - {kind: Backup, version: v1alpha1, name: backups.quorate.dev, displayName: Backup, description: "One backup of a guest"}
    - {kind: Restore, version: v1alpha1, name: restores.quorate.dev, displayName: Restore, description: "Brings a backup back"}
    - {kind: ClusterPeer, version: v1alpha1, name: clusterpeers.quorate.dev, displayName: Cluster peer, description: "Another cluster, at a second site"}
    - {kind: Mirror, version: v1alpha1, name: mirrors.quorate.dev, displayName: Mirror, description: "Mirrors guests to a peer"}
    - {kind: GuestMirror, version: v1alpha1, name: guestmirrors.quorate.dev, displayName: Guest mirror, description: "The record of one mirrored guest"}
    - {kind: Promotion, version: v1alpha1, name: promotions.quorate.dev, displayName: Promotion, description: "Makes this site the primary of guests"}
  artifacthub.io/crdsExamples: |
    - apiVersion: quorate.dev/v1alpha1
      kind: Cluster
      metadata: {name: lab, namespace: lab}
      spec:
        links: [{network: 10.6.0.0/24}, {network: 10.6.1.0/24}]
        storages: [{name: tank, type: ZFS, dataset: tank/guests}]
    - apiVersion: quorate.dev/v1alpha1
      kind: ClusterNode
      metadata: {name: n1, namespace: lab}
      spec: {}
