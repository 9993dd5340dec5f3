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
 * The agent begins nothing when one of its caches is older than this. A quiet stream ends after 30 s and is followed by
 * a list, so an older cache has lost the API server. A server that is away is noticed earlier, by the renewals of the
 * Lease. And before each start, everything that matters is read with quorum.
 */
const STORE_FRESH_MS = 35_000;

/**
 * The objects of one cluster that its agents read. Everything below is what the caches hold now; nothing asks the
 * server.
 */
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
  /** The cache returns the same list as long as nothing has changed. */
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
    this.#jobs = cache(REPLICATION_JOBS);
    this.#config = cache(CONFIG_MAPS, { fieldSelector: `metadata.name=${COROSYNC_CONFIG}` });
  }

  /** @returns when all have the server's list. */
  async start(): Promise<void> {
    await Promise.all(this.#all.map((each) => each.start()));
  }

  async stop(): Promise<void> {
    await Promise.all(this.#all.map((each) => each.stop()));
  }

  /** Calls back when the Cluster, its configuration, a Guest or a job has changed. @returns what ends that */
  subscribe(onChange: () => void): () => void {
    const ends = [this.#clusters, this.#config, this.#guests, this.#jobs].map((cache) => cache.subscribe(onChange));
    return () => {
      for (const end of ends) end();
    };
  }

  /** The caches that admission needs: it must know how stale they are. */
  get admission(): { readonly nodes: WatchCache<ClusterNode>; readonly guests: WatchCache<Guest> } {
    return { nodes: this.#nodes, guests: this.#guests };
  }

  /** Whether all caches are fresh enough to act on. */
  get readable(): boolean {
    return this.#all.every((cache) => cache.synced && cache.lastSeenAgeMs() < STORE_FRESH_MS);
  }

  /** Refreshes the caches that are too old to act on. Called about once a second. Does not wait. */
  catchUp(): void {
    for (const cache of this.#all)
      if (cache.synced && !this.#catchingUp.has(cache) && cache.lastSeenAgeMs() >= STORE_FRESH_MS) {
        this.#catchingUp.add(cache);
        const done = () => this.#catchingUp.delete(cache);
        cache.relist().then(done, done);
      }
  }

  /**
   * Reads with quorum all objects that decide where guests run.
   * @returns when a list that began after this call is in.
   */
  async relist(): Promise<void> {
    await Promise.all([this.#resources.relist(), this.#guests.relist()]);
  }

  /** The Cluster that this host's configuration belongs to. Undefined when it is gone, even if there are others. */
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

  /**
   * The name of the Guest that owns this systemd unit. Of several, the oldest counts; of equal age, the first by name.
   */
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

  /** The CRM's record of a guest, with or without HA. */
  record(name: string): HAResource["status"] {
    const resource = this.resource(name);
    return resource === undefined ? this.guest(name)?.status?.lifecycle : resource.status;
  }

  resources(): readonly HAResource[] {
    return this.#resources.list(this.#namespace);
  }

  jobs(): readonly ReplicationJob[] {
    const all = this.#jobs.list(this.#namespace);
    // A duplicate whose twin is gone is about to take over the copy, so its snapshots must stay.
    const counts = (job: ReplicationJob) => !isDuplicateJob(job) || twinOf(job, all) === undefined;
    if (this.#distinctJobs?.all !== all) this.#distinctJobs = { all, jobs: all.filter(counts) };
    return this.#distinctJobs.jobs;
  }

  /** The corosync configuration that the membership controller published. */
  corosyncConfig(): ConfigMap | undefined {
    return this.#config.get(`${this.#namespace}/${COROSYNC_CONFIG}`);
  }

  /**
   * Whether the published configuration belongs to the present Cluster object. If not, nothing is begun on this host: a
   * restored object does not know where its guests run.
   */
  continues(): boolean {
    return this.cluster() !== undefined && this.corosyncConfig() !== undefined;
  }

  /**
   * The Cluster that could adopt this host, with a person's consent: the oldest one, when the Cluster of the
   * configuration is gone.
   */
  claimant(): Cluster | undefined {
    return this.cluster() ?? theCluster(this.#clusters.list(this.#namespace), undefined);
  }

  get #all() {
    return [this.#clusters, this.#nodes, this.#guests, this.#resources, this.#jobs, this.#config] as const;
  }
}
