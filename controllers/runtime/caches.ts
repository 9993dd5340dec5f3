import {
  AGENT_SIGNER,
  BACKUP_POLICIES,
  BACKUP_STORES,
  BACKUPS,
  CLUSTER_NODES,
  CLUSTER_PEERS,
  CLUSTERS,
  COROSYNC_CONFIG,
  DISK_INVENTORIES,
  FAILOVER_TESTS,
  GUEST_IMAGES,
  GUEST_MIRRORS,
  GUEST_SNAPSHOTS,
  GUEST_TEMPLATES,
  GUESTS,
  HA_GROUPS,
  HA_POLICIES,
  HA_RESOURCES,
  HA_RULES,
  MIGRATIONS,
  MIRRORS,
  PROMOTIONS,
  REPLICATION_JOBS,
  REPLICATION_POLICIES,
  RESTORES,
  SNAPSHOT_POLICIES,
} from "../../crds/index.ts";
import type { Clock } from "../../lib/clock.ts";
import {
  CERTIFICATE_SIGNING_REQUESTS,
  CONFIG_MAPS,
  type KubeApi,
  type KubeObject,
  LEASES,
  NAMESPACES,
  type ResourceType,
  WatchCache,
} from "../../lib/kube/index.ts";
import type { Logger } from "../../lib/log.ts";

export interface ClusterCachesOptions {
  readonly client: KubeApi;
  readonly clock: Clock;
  readonly log: Logger;
  /** Returns jitter in [0, 1), so that the caches do not all list at once. Defaults to the system's generator. */
  readonly random?: () => number;
}

/**
 * One watch cache per kind, shared by all controllers. Every replica keeps them filled, so that a new leader has them
 * at once. The leader relists them before it acts.
 */
export class ClusterCaches {
  readonly clusters;
  readonly nodes;
  readonly guests;
  readonly images;
  readonly templates;
  readonly backupStores;
  readonly backupPolicies;
  readonly backups;
  readonly restores;
  readonly resources;
  readonly groups;
  readonly rules;
  readonly jobs;
  readonly inventories;
  readonly migrations;
  readonly replicationPolicies;
  readonly haPolicies;
  readonly guestSnapshots;
  readonly snapshotPolicies;
  readonly failoverTests;
  readonly peers;
  readonly mirrors;
  readonly guestMirrors;
  readonly promotions;
  /** The published corosync configurations. No other ConfigMaps. */
  readonly configMaps;
  readonly leases;
  readonly namespaces;
  /** The agents' CertificateSigningRequests. */
  readonly requests;
  readonly #every: readonly Pick<WatchCache<KubeObject>, "start" | "stop" | "relist" | "synced" | "predatesRestore">[];

  constructor(options: ClusterCachesOptions) {
    const cache = <T extends KubeObject>(type: ResourceType<T>, selector: { fieldSelector?: string } = {}) =>
      new WatchCache({ ...options, type, ...selector });
    this.clusters = cache(CLUSTERS);
    this.nodes = cache(CLUSTER_NODES);
    this.guests = cache(GUESTS);
    this.images = cache(GUEST_IMAGES);
    this.backupStores = cache(BACKUP_STORES);
    this.backupPolicies = cache(BACKUP_POLICIES);
    this.backups = cache(BACKUPS);
    this.restores = cache(RESTORES);
    this.templates = cache(GUEST_TEMPLATES);
    this.resources = cache(HA_RESOURCES);
    this.groups = cache(HA_GROUPS);
    this.rules = cache(HA_RULES);
    this.jobs = cache(REPLICATION_JOBS);
    this.inventories = cache(DISK_INVENTORIES);
    this.migrations = cache(MIGRATIONS);
    this.replicationPolicies = cache(REPLICATION_POLICIES);
    this.haPolicies = cache(HA_POLICIES);
    this.guestSnapshots = cache(GUEST_SNAPSHOTS);
    this.snapshotPolicies = cache(SNAPSHOT_POLICIES);
    this.failoverTests = cache(FAILOVER_TESTS);
    this.configMaps = cache(CONFIG_MAPS, { fieldSelector: `metadata.name=${COROSYNC_CONFIG}` });
    this.leases = cache(LEASES);
    this.namespaces = cache(NAMESPACES);
    this.requests = cache(CERTIFICATE_SIGNING_REQUESTS, { fieldSelector: `spec.signerName=${AGENT_SIGNER}` });
    this.peers = cache(CLUSTER_PEERS);
    this.mirrors = cache(MIRRORS);
    this.guestMirrors = cache(GUEST_MIRRORS);
    this.promotions = cache(PROMOTIONS);
    this.#every = Object.values(this).filter((each) => each instanceof WatchCache);
  }

  get synced(): boolean {
    return this.#every.every((each) => each.synced);
  }

  /** Whether only some caches show an etcd restore yet. Together they then show a state that never existed. */
  get areMixed(): boolean {
    return this.#every.some((each) => each.predatesRestore);
  }

  /** Resolves when every cache has synced. */
  async start(): Promise<void> {
    await Promise.all(this.#every.map((each) => each.start()));
  }

  async stop(): Promise<void> {
    await Promise.all(this.#every.map((each) => each.stop()));
  }

  /** Reloads all caches from the API server, and resolves once they are at least as recent as this call. */
  async relist(): Promise<void> {
    await Promise.all(this.#every.map((each) => each.relist()));
  }
}

/** The property name of a cache in `ClusterCaches`. */
export type Kind = {
  [Name in keyof ClusterCaches]: ClusterCaches[Name] extends WatchCache<infer _> ? Name : never;
}[keyof ClusterCaches];

export type ObjectOf<Name extends Kind> = ClusterCaches[Name] extends WatchCache<infer T> ? T : never;
