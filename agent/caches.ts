import {
  CLUSTER_NODES,
  CLUSTER_UID,
  CLUSTERS,
  type Cluster,
  type ClusterNode,
  COROSYNC_CONFIG,
  GUESTS,
  type Guest,
  HA_RESOURCES,
  type HAResource,
  isDuplicateJob,
  REPLICATION_JOBS,
  type ReplicationJob,
  theCluster,
  twinOf,
  type VmidTwins,
  vmidTwins,
} from "../crds/index.ts";
import {
  CONFIG_MAPS,
  type ConfigMap,
  type KubeObject,
  parseKey,
  type ResourceType,
  type WatchCache,
} from "../lib/kube/index.ts";
import type { NodeAgentOptions } from "./options.ts";
import { watchOf } from "./runtime/index.ts";

/**
 * The agent starts no operation while a watch cache has had no update for this long. An idle watch is relisted after 30
 * s, so a longer gap means that the API server is unreachable.
 */
const STORE_FRESH_MS = 35_000;

/** Watch caches of the cluster objects that an agent reads. The getters never query the API server. */
export class NodeCaches {
  readonly #node: string;
  readonly #namespace: string;
  readonly #clusters: WatchCache<Cluster>;
  readonly #nodes: WatchCache<ClusterNode>;
  readonly #guests: WatchCache<Guest>;
  readonly #resources: WatchCache<HAResource>;
  readonly #jobs: WatchCache<ReplicationJob>;
  readonly #config: WatchCache<ConfigMap>;
  readonly #catchingUp = new Set<object>();
  /** Which Guest owns each systemd unit. Recomputed when the cache returns a new list of Guests. */
  #unitOwners: { readonly guests: readonly Guest[]; readonly byUnit: Map<string | undefined, string> } | undefined;
  #distinctJobs: { readonly all: readonly ReplicationJob[]; readonly jobs: readonly ReplicationJob[] } | undefined;

  constructor(
    options: Pick<NodeAgentOptions, "node" | "namespace" | "client" | "clock" | "log" | "random">,
    onChange: () => void,
    onGuestChange: (guest: string) => void,
  ) {
    const { namespace, node } = options;
    this.#node = node;
    this.#namespace = namespace;
    const cache = <T extends KubeObject>(type: ResourceType<T>, selector: { fieldSelector?: string } = {}) =>
      watchOf(options, type, { onChange, ...selector });
    const ofGuest = { onChange: (key: string) => onGuestChange(parseKey(key).name) };
    this.#clusters = cache(CLUSTERS);
    this.#nodes = cache(CLUSTER_NODES);
    this.#guests = watchOf(options, GUESTS, ofGuest);
    this.#resources = watchOf(options, HA_RESOURCES, ofGuest);
    const onJobChange = (key: string) => {
      const job = this.#jobs.get(key);
      if (job === undefined) onChange();
      else onGuestChange(job.spec.guestName);
    };
    this.#jobs = watchOf(options, REPLICATION_JOBS, { onChange: onJobChange });
    this.#config = cache(CONFIG_MAPS, { fieldSelector: `metadata.name=${COROSYNC_CONFIG}` });
  }

  /** Starts the watches, and resolves when every cache has its initial list. */
  async start(): Promise<void> {
    await Promise.all(this.#all.map((each) => each.start()));
  }

  async stop(): Promise<void> {
    await Promise.all(this.#all.map((each) => each.stop()));
  }

  /** Subscribes to changes of the Cluster, its corosync configuration, Guests and jobs. @returns the unsubscriber */
  subscribe(onChange: () => void): () => void {
    const ends = [this.#clusters, this.#config, this.#guests, this.#jobs].map((cache) => cache.subscribe(onChange));
    return () => {
      for (const end of ends) end();
    };
  }

  /** The watch caches with which `Admission` authorizes other nodes' replication requests. */
  get admission(): { readonly nodes: WatchCache<ClusterNode>; readonly guests: WatchCache<Guest> } {
    return { nodes: this.#nodes, guests: this.#guests };
  }

  get watchedJobs(): WatchCache<ReplicationJob> {
    return this.#jobs;
  }

  /** Whether every watch cache has had contact with the API server within `STORE_FRESH_MS`. */
  get readable(): boolean {
    return this.#all.every((cache) => cache.synced && cache.lastSeenAgeMs() < STORE_FRESH_MS);
  }

  /** Relists, in the background, each watch cache older than `STORE_FRESH_MS`. Called about once a second. */
  catchUp(): void {
    for (const cache of this.#all)
      if (cache.synced && !this.#catchingUp.has(cache) && cache.lastSeenAgeMs() >= STORE_FRESH_MS) {
        this.#catchingUp.add(cache);
        const done = () => this.#catchingUp.delete(cache);
        cache.relist().then(done, done);
      }
  }

  /** Relists HAResources and Guests with consistent (etcd quorum) reads that begin after this call. */
  async relist(): Promise<void> {
    await Promise.all([this.#resources.relist(), this.#guests.relist()]);
  }

  /** The Cluster whose uid the corosync ConfigMap names. Undefined if it was deleted, even if others exist. */
  cluster(): Cluster | undefined {
    return theCluster(this.#clusters.list(this.#namespace), this.corosyncConfig()?.data?.[CLUSTER_UID]);
  }

  self(): ClusterNode | undefined {
    return this.node(this.#node);
  }

  node(name: string): ClusterNode | undefined {
    return this.#nodes.get(`${this.#namespace}/${name}`);
  }

  nodes(): readonly ClusterNode[] {
    return this.#nodes.list(this.#namespace);
  }

  guest(name: string): Guest | undefined {
    return this.#guests.get(`${this.#namespace}/${name}`);
  }

  /** The name of the Guest that owns a systemd unit. If several claim it, the oldest wins, then the first by name. */
  guestOfUnit(unit: string): string | undefined {
    const guests = this.guests();
    if (this.#unitOwners?.guests !== guests) {
      const age = ({ metadata }: Guest) => `${metadata.creationTimestamp ?? ""} ${metadata.name}`;
      const oldestLast = guests.filter(({ spec }) => spec.service).sort((a, b) => (age(a) < age(b) ? 1 : -1));
      const byUnit = new Map(oldestLast.map(({ spec, metadata }) => [spec.service?.unit, metadata.name]));
      this.#unitOwners = { guests, byUnit };
    }
    return this.#unitOwners.byUnit.get(unit);
  }

  /** Other Guests with the same vmid. Undefined when the vmid is unique. */
  twinsOf(guest: string): VmidTwins | undefined {
    return vmidTwins(this.guests()).get(guest);
  }

  guests(): readonly Guest[] {
    return this.#guests.list(this.#namespace);
  }

  resource(name: string): HAResource | undefined {
    return this.#resources.get(`${this.#namespace}/${name}`);
  }

  /** The CRM's state and command for a guest: `HAResource.status`, or `Guest.status.lifecycle` without HA. */
  record(name: string): HAResource["status"] {
    const resource = this.resource(name);
    return resource === undefined ? this.guest(name)?.status?.lifecycle : resource.status;
  }

  resources(): readonly HAResource[] {
    return this.#resources.list(this.#namespace);
  }

  jobs(): readonly ReplicationJob[] {
    const all = this.#jobs.list(this.#namespace);
    // Two ReplicationJobs with the same guest and target would write to the same copy. So ignore the duplicate until
    // the original job is deleted.
    const counts = (job: ReplicationJob) => !isDuplicateJob(job) || twinOf(job, all) === undefined;
    if (this.#distinctJobs?.all !== all) this.#distinctJobs = { all, jobs: Object.freeze(all.filter(counts)) };
    return this.#distinctJobs.jobs;
  }

  /** The corosync configuration that the membership controller published. */
  corosyncConfig(): ConfigMap | undefined {
    return this.#config.get(`${this.#namespace}/${COROSYNC_CONFIG}`);
  }

  /** When this agent first saw the current `corosyncConfig`, on its own clock. */
  corosyncConfigChangedAtMs(): number | undefined {
    return this.#config.changedAtMs(`${this.#namespace}/${COROSYNC_CONFIG}`);
  }

  /**
   * Whether the corosync ConfigMap exists and belongs to the current Cluster object. If not, the agent starts no
   * operation: objects that were recreated, as from an export, do not record where the guests run.
   */
  isAdopted(): boolean {
    return this.cluster() !== undefined && this.corosyncConfig() !== undefined;
  }

  /** The Cluster that manages this host or, if that was deleted, its likely successor: the namespace's oldest. */
  claimant(): Cluster | undefined {
    return this.cluster() ?? theCluster(this.#clusters.list(this.#namespace), undefined);
  }

  get #all() {
    return [this.#clusters, this.#nodes, this.#guests, this.#resources, this.#jobs, this.#config] as const;
  }
}
