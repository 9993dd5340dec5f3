import {
  type Backup,
  type BackupPolicy,
  type BackupStore,
  type Cluster,
  type ClusterNode,
  type ClusterPeer,
  COROSYNC_CONFIG,
  type DiskInventory,
  type FailoverTest,
  type Guest,
  type GuestImage,
  type GuestMirror,
  type GuestSnapshot,
  type GuestTemplate,
  type HAGroup,
  type HAPolicy,
  type HAResource,
  type HARule,
  type Migration,
  type Mirror,
  type Promotion,
  type ReplicationJob,
  type ReplicationPolicy,
  type Restore,
  type SnapshotPolicy,
} from "../../crds/index.ts";
import type { CertificateSigningRequest, ConfigMap, Lease, Namespace } from "../../lib/kube/index.ts";
import type { AgentReport, LeaseAges } from "./agents.ts";
import type { ClusterCaches } from "./caches.ts";

/** All objects of one namespace, as the watch caches held them at one moment. The objects are frozen. */
export interface CacheSnapshot {
  readonly namespace: string;
  readonly self: Namespace | undefined;
  readonly clusters: readonly Cluster[];
  readonly nodes: readonly ClusterNode[];
  readonly guests: readonly Guest[];
  readonly images: readonly GuestImage[];
  readonly backupStores: readonly BackupStore[];
  readonly backupPolicies: readonly BackupPolicy[];
  readonly backups: readonly Backup[];
  readonly restores: readonly Restore[];
  readonly templates: readonly GuestTemplate[];
  readonly resources: readonly HAResource[];
  readonly groups: readonly HAGroup[];
  readonly rules: readonly HARule[];
  readonly jobs: readonly ReplicationJob[];
  readonly inventories: readonly DiskInventory[];
  readonly migrations: readonly Migration[];
  readonly replicationPolicies: readonly ReplicationPolicy[];
  readonly haPolicies: readonly HAPolicy[];
  readonly guestSnapshots: readonly GuestSnapshot[];
  readonly snapshotPolicies: readonly SnapshotPolicy[];
  readonly failoverTests: readonly FailoverTest[];
  readonly peers: readonly ClusterPeer[];
  readonly mirrors: readonly Mirror[];
  readonly guestMirrors: readonly GuestMirror[];
  readonly promotions: readonly Promotion[];
  readonly leases: readonly Lease[];
  /** Each node's agent state, derived from its Lease with this process's clock. */
  readonly agents: () => ReadonlyMap<string, AgentReport>;
  /** The published corosync configuration. */
  readonly config: ConfigMap | undefined;
  /** The CertificateSigningRequest being reconciled, if any. This snapshot's `namespace` is then the CSR's name. */
  readonly request: CertificateSigningRequest | undefined;
}

export function snapshotOf(caches: ClusterCaches, ages: LeaseAges, namespace: string): CacheSnapshot {
  const nodes = caches.nodes.list(namespace);
  let agents: ReadonlyMap<string, AgentReport> | undefined;
  return {
    namespace,
    self: caches.namespaces.get(namespace),
    clusters: caches.clusters.list(namespace),
    nodes,
    agents: () => {
      agents ??= new Map(nodes.map(({ metadata: { name } }) => [name, ages.read(namespace, name)]));
      return agents;
    },
    guests: caches.guests.list(namespace),
    images: caches.images.list(namespace),
    backupStores: caches.backupStores.list(namespace),
    backupPolicies: caches.backupPolicies.list(namespace),
    backups: caches.backups.list(namespace),
    restores: caches.restores.list(namespace),
    templates: caches.templates.list(namespace),
    resources: caches.resources.list(namespace),
    groups: caches.groups.list(namespace),
    rules: caches.rules.list(namespace),
    jobs: caches.jobs.list(namespace),
    inventories: caches.inventories.list(namespace),
    migrations: caches.migrations.list(namespace),
    replicationPolicies: caches.replicationPolicies.list(namespace),
    haPolicies: caches.haPolicies.list(namespace),
    guestSnapshots: caches.guestSnapshots.list(namespace),
    snapshotPolicies: caches.snapshotPolicies.list(namespace),
    failoverTests: caches.failoverTests.list(namespace),
    peers: caches.peers.list(namespace),
    mirrors: caches.mirrors.list(namespace),
    guestMirrors: caches.guestMirrors.list(namespace),
    promotions: caches.promotions.list(namespace),
    leases: caches.leases.list(namespace),
    config: caches.configMaps.get(`${namespace}/${COROSYNC_CONFIG}`),
    request: caches.requests.get(namespace),
  };
}
