import {
  type Guest,
  isActiveJob,
  isNewestOn,
  jobsByGuest,
  MIGRATIONS,
  type Migration,
  pendingVolumes,
  RECOVERY_POINTS,
  REPLICATION_JOBS,
  type ReplicationJob,
  requestsCopyRemoval,
  uidsOf,
} from "../../../crds/index.ts";
import { QuorateError } from "../../../lib/errors.ts";
import type { KubeApi, WatchCache } from "../../../lib/kube/index.ts";
import { RecentMap } from "../../../lib/recent-map.ts";
import { Identity } from "../../cluster/identity/index.ts";
import type { Collaborators, ContextOf, NodeContext } from "../../context.ts";
import { type Guests, type GuestWatch, guestDefinition, vmidOf } from "../../guests/drivers/index.ts";
import type { Ledger } from "../../ledger/index.ts";
import type { ChannelHandler } from "../../peer/index.ts";
import { type TransferSlots, watchOf } from "../../runtime/index.ts";
import { jobVmid } from "../../storage/drivers/index.ts";
import { addressesIn, transferAddresses } from "./addresses.ts";
import { Bandwidth } from "./bandwidth.ts";
import { forward } from "./forward.ts";
import { JobRunner } from "./job-runner.ts";
import { nodesOf, targetOf } from "./job-status.ts";
import { type CloneGuard, type MirroredGuests, ReplicationReceiver } from "./receiver.ts";
import type { QuiesceLevel, ReplicationParts, ReplicationRequest } from "./request.ts";
import { type MigratedDisks, ReverseReplication } from "./reverse-replication.ts";
import { startTransferServer, TransferClient, type TransferPeer } from "./transfer/index.ts";
import type { Transport } from "./transport.ts";
import { withoutPause } from "./without-pause.ts";

export interface NodeReplicationOptions extends NodeContext {
  readonly ledger: Pick<Ledger, "knowsLaterRun" | "isNewBoot">;
  /** Whether the scheduled runs of the guest must wait. */
  readonly isHeld: (guest: string) => boolean;
  /** Reads the requests to remove copies. */
  readonly requests: Pick<KubeApi, "get">;
  /** Whether the host is shutting down. */
  readonly goesDown: () => boolean;
  readonly drivers: Guests;
  readonly guests: GuestWatch;
  /** Whether the guest has no process on this node, and is not being started. */
  readonly isAtRest: (guest: Guest) => Promise<boolean>;
  readonly slots: TransferSlots;
  /** Updates this node's DiskInventory, and resolves when that is done. */
  readonly report: () => Promise<void>;
  /** How this agent connects to other agents. Defaults to TLS with this node's certificate. */
  readonly transport?: Transport;
}

/** A Migration's choice of encryption and network. */
type TransferOptions = Pick<Migration["spec"], "type" | "network">;

interface RunningSend {
  readonly way: TransferOptions;
  /** The volumes to send. Defaults to all of the guest's volumes on unshared storages. */
  readonly volumes?: ReplicationRequest["volumes"];
  readonly bytesPerSecond?: number;
  readonly onBytes: (bytes: number) => void;
}

/** For this long after a live migration, replication avoids pausing the guest for snapshots. */
const SPARED_MS = 30_000;

/** How soon a target must respond to get a stopped guest's last writes. Long enough to try two of its addresses. */
const ANSWERS_WITHIN_MS = 3_000;
/** How long a stop waits for the guest's last writes to be sent, on a host that stays. The run continues after that. */
const LAST_WITHIN_MS = 60_000;
/** The minimum wait for the remaining targets, once the first target has received a stopped guest's last writes. */
const OTHERS_WITHIN_MS = 2_000;

/** Replication on this node: sends volumes for ReplicationJobs and migrations, and receives copies. */
export class NodeReplication {
  readonly #options: NodeReplicationOptions;
  readonly #transport: Transport;
  readonly #jobs: JobRunner;
  /** Migrations are watched because their target node must listen in their `spec.network`. */
  readonly #migrations: WatchCache<Migration>;
  readonly #bandwidth: Bandwidth;
  readonly #reverseReplication: ReverseReplication;
  /** By guest name: until when (monotonic time) replication avoids pausing a guest that has just migrated here. */
  readonly #sparedUntil = new RecentMap<string, number>();
  /** By node: its last known endpoint. A ClusterNode can lose its status while its agent still listens. */
  readonly #endpoints = new RecentMap<string, { readonly address?: string; readonly port?: number } | undefined>();
  readonly #receiver: ReplicationReceiver;

  constructor(context: ContextOf<NodeReplicationOptions>, collaborators: Collaborators<NodeReplicationOptions>) {
    const options = { ...context, ...collaborators };
    const { client, host, clock, log, node, namespace, caches, storages, requests } = options;
    this.#options = options;
    this.#transport = options.transport ?? {
      identity: new Identity({ client, host, clock, log, node, namespace }),
      serve: startTransferServer,
      connect: (...peer) => new TransferClient(...peer),
    };
    this.#migrations = watchOf(options, MIGRATIONS);
    this.#reverseReplication = new ReverseReplication({
      host,
      clock,
      log,
      storages,
      guest: (name) => caches.guest(name),
      pinned: async () => {
        const { items } = await client.list(RECOVERY_POINTS, { namespace });
        return items.flatMap(({ spec }) => (spec.expiry === "Never" ? spec.location.branch : []));
      },
      onRemoved: this.onRecoveryPoint,
      report: options.report,
    });
    caches.subscribe(() => this.#reverseReplication.follow());
    this.#bandwidth = new Bandwidth(caches, clock);
    this.#receiver = new ReplicationReceiver({
      ...options,
      transport: this.#transport,
      bandwidth: this.#bandwidth,
      reverseReplication: this.#reverseReplication,
      running: (guest) => this.#running(guest),
    });
    this.#jobs = new JobRunner({
      ...options,
      jobs: () => caches.jobs(),
      guest: (name) => {
        const guest = caches.guest(name);
        return guest && options.guests.latest(guest);
      },
      cluster: () => caches.cluster(),
      nodes: () => caches.nodes().map(({ metadata }) => metadata.name),
      volumes: (guest) => storages.replicatedVolumes(guest),
      storage: (name) => storages.of(name),
      parts: (target, guest) => this.#parts(target, guest),
      isRemovalConfirmed: async ({ metadata }) => {
        const job = await requests.get(REPLICATION_JOBS, metadata);
        return job !== undefined && job.metadata.uid === metadata.uid && requestsCopyRemoval(job);
      },
    });
  }

  /** Starts the jobs that are due. */
  tick(signal: AbortSignal): void {
    // Recreated objects may name a node with old data as the source.
    if (this.#options.caches.isAdopted()) this.#jobs.tick(signal);
  }

  /** Whether the host has booted, and has not heard the other hosts yet. */
  async isNewBoot(): Promise<boolean> {
    return this.#options.ledger.isNewBoot(await this.#options.host.bootId());
  }

  /** Whether a stopped guest may have run on another host or at its peer site, so that its disks are not current. */
  async mayBeStale(guest: Guest): Promise<boolean> {
    // A live migration can bring a running guest to a host that has just booted, and its disks are current.
    if (this.#options.guests.running(guest.metadata.name) === true) return false;
    return (await this.isNewBoot()) || (await this.#receiver.mirrored?.mayRunAtPeer(guest)) === true;
  }

  /** Runs the guest's job to `target` ahead of its schedule, if it has one. */
  requestRun(guest: Guest, target: string): void {
    const job = this.#jobTo(target, guest);
    if (job !== undefined) this.#jobs.requestRun(job);
  }

  /** Ends all transfers that still write to this guest's volumes on this host. */
  abortReceives(vmid: number): Promise<void> {
    return this.#receiver.abortReceives(vmid);
  }

  serveMirrors(mirrored: MirroredGuests): void {
    this.#receiver.mirrored = mirrored;
  }

  async identity() {
    return await this.#transport.identity.current(this.addresses().slice(-1));
  }

  /** The addresses at which this node listens: in the given network, or else on its corosync links. */
  addresses(network?: string): string[] {
    const { caches } = this.#options;
    return network === undefined
      ? transferAddresses(caches.self(), caches.cluster())
      : addressesIn(caches.self(), network);
  }

  /** The input for deciding which base snapshots to keep: all nodes, and the nodes that may have a copy of `vmid`. */
  retentionScope(vmid: number) {
    const { caches } = this.#options;
    const mayHave = nodesOf(caches.jobs().filter(({ status }) => jobVmid(status?.jobId ?? "") === vmid));
    return { nodes: caches.nodes().map(({ metadata }) => metadata.name), mayHave };
  }

  /** What a replication run needs to check the guest's state, and to freeze or pause it for a snapshot. */
  source(guest: Guest) {
    return {
      uids: uidsOf(guest),
      isAtRest: () => this.#options.isAtRest(guest),
      mayBeStale: () => this.mayBeStale(guest),
      isMigrating: () => this.#options.locks.isHeld(guest.metadata.name, "MigrationMemory"),
      quiesce: this.#quiesce(guest, false),
    };
  }

  async target(node: string, guest: string, way?: TransferOptions) {
    return this.#transport.connect(await this.#peer(node, { metadata: { name: guest } }, way), this.#options.clock);
  }

  mayRun(guest: string): boolean {
    return this.#running(guest) !== false;
  }

  /** Call when a recovery point was created or removed. */
  readonly onRecoveryPoint = (): void => void this.#receiver.recoveryPointsCreated++;

  /** Whether the guest runs here. A guest that is about to start counts too: it may already have opened its disks. */
  #running(guest: string): boolean | "unknown" {
    const { guests, locks } = this.#options;
    return guests.listed().has(guest) || locks.isHeld(guest, "Arrival") || guests.running(guest);
  }

  /** Sends a stopped guest's disks to its new node, with the encryption and network of its Migration, if any. */
  async sendVolumes(guest: Guest, target: string, signal: AbortSignal): Promise<void> {
    const { client, namespace, storages } = this.#options;
    if (storages.localVolumes(guest).length === 0) return;
    // List Migrations uncached: the watch cache may lack a new one whose `spec.type: Secure` requires encryption.
    const { items } = await client.list(MIGRATIONS, { namespace });
    const requests = items
      .filter(isOpen)
      .map(({ spec }) => spec)
      .filter((spec) => spec.guestName === guest.metadata.name && spec.targetNodeName === target);
    const way = requests.find(({ type }) => type === "Secure") ?? requests[0];
    await this.#send(guest, target, signal, await this.#parts(target, guest, way));
  }

  /** Brings the target's copy up to this node's copy, for a guest that fails over but may not run here. */
  async forwardCopy(guest: Guest, target: string, signal: AbortSignal): Promise<void> {
    const { node, storages, clock } = this.#options;
    const volumes = storages.localVolumes(guest);
    const request = {
      job: this.#jobIdTo(target, guest),
      source: node,
      target,
      volumes,
    };
    await forward(request, { ...(await this.#parts(target, guest)), clock }, signal);
  }

  /** Replicates a running guest without pausing it, for a live migration or synchronous replication. */
  async sendRunning(
    guest: Guest,
    target: string,
    signal: AbortSignal,
    { way, onBytes, ...limit }: RunningSend,
  ): Promise<void> {
    const parts = await this.#parts(target, guest, way);
    await this.#send(guest, target, signal, { ...parts, quiesce: this.#quiesce(guest, true), onBytes }, limit);
  }

  /**
   * During a storage move, replicates the guest's new disks to the job's target node, so that the target has copies of
   * them when the guest switches over. This extra run is not recorded in the job's status.
   */
  async sendMoved(
    job: ReplicationJob,
    guest: Guest,
    request: Pick<ReplicationRequest, "volumes" | "bytesPerSecond" | "settings">,
    own: Partial<Pick<ReplicationParts, "quiesce" | "isAtRest" | "onProgress">>,
    signal: AbortSignal,
  ): Promise<void> {
    const target = targetOf(job);
    const parts = { ...(await this.#parts(target, guest)), ...own };
    await this.#jobs.runNow({ ...request, job: job.status?.jobId ?? "", target }, guest, parts, signal);
  }

  /** Call after an incoming live migration, so that the replication runs that follow avoid pausing the guest again. */
  arrivedLive(guest: string): void {
    this.#sparedUntil.set(guest, this.#options.clock.elapsedMs() + SPARED_MS);
  }

  /**
   * Prepares to turn the disks of a guest that has migrated live from this node into copies.
   * @returns false if no job will replicate to this node; the caller must then handle the old disks
   */
  prepareReverseRun(guest: Guest, behind: MigratedDisks): boolean {
    const { node, guests, storages } = this.#options;
    // A job that replicated to the migration's target reverses its direction, so either node may be its target now.
    if (![behind.target, node].some((end) => this.#jobTo(end, guest)?.spec.suspend === false)) return false;
    // Once the guest has left, relist the running guests, or this node would refuse replication to its old disks.
    const left = () => behind.left().then(() => guests.observe());
    const replicated = storages.replicatedVolumes(guest).map(({ volume }) => volume);
    this.#reverseReplication.expect(vmidOf(guest), { ...behind, guest: guest.metadata.name, replicated, left });
    return true;
  }

  #quiesce(guest: Guest, isLive: boolean): ReplicationParts["quiesce"] {
    const { clock, drivers, locks, namespace } = this.#options;
    const { name } = guest.metadata;
    if (clock.elapsedMs() >= (this.#sparedUntil.get(name) ?? 0)) this.#sparedUntil.delete(name);
    const pause = (level: QuiesceLevel, how?: "Unfrozen") =>
      drivers.quiesce(guestDefinition(guest, namespace), level, how);
    const hasArrived = this.#sparedUntil.has(name) && guest.status?.state !== "Stopped";
    const isSpared = isLive || hasArrived || locks.isHeld(name, "MigrationMemory");
    return isSpared ? withoutPause(() => drivers.live.holdWrites({ namespace, name }), pause) : pause;
  }

  /** Creates a client for direct connections to the target's agent, such as those of a live migration. */
  async clientFor(guest: Guest, target: string, way: TransferOptions): Promise<TransferClient> {
    return new TransferClient(await this.#peer(target, guest, way), this.#options.clock);
  }

  /**
   * Sets the handler for other agents' live migration connections.
   * @param isAwaited whether a guest is migrating here from `peer`. Such a node is admitted without checking its
   * ClusterNode, so that it can commit or abort the migration while the API server is down.
   */
  serveChannels(handler: ChannelHandler, isAwaited: (peer: string) => boolean): void {
    this.#receiver.channels = { handler, isAwaited };
  }

  guardClones(guard: CloneGuard): void {
    this.#receiver.clones = guard;
  }

  /** Ends the guest's synchronous replication to this node. Writes that may be needed become recovery points. */
  async saveClones(vmid: number): Promise<void> {
    await this.#receiver.clones?.save(vmid);
  }

  serveChannel(name: string, handler: ChannelHandler): void {
    this.#receiver.named.set(name, handler);
  }

  /** A node's addresses in the cluster's migration network, followed by those on its corosync links. */
  addressesOf(name: string): string[] {
    const { caches } = this.#options;
    const networks = [caches.cluster()?.spec.migration.network, undefined];
    return [...new Set(networks.flatMap((network) => transferAddresses(caches.node(name), caches.cluster(), network)))];
  }

  /** Creates a client for another node's agent at known addresses. Works while the API server is unreachable. */
  async clientAt(node: string, addresses: readonly string[]): Promise<TransferClient> {
    return new TransferClient(
      { node, addresses, identity: await this.#transport.identity.last() },
      this.#options.clock,
    );
  }

  serveAt(addresses: readonly string[]): Promise<void> {
    return this.#receiver.serveAt(addresses);
  }

  /** Finds a Migration in the watch cache, which may lack a new one. */
  migration(uid: string): Migration | undefined {
    return this.#migrations.list().find(({ metadata }) => metadata.uid === uid);
  }

  /** Replicates the guest once to `target`, even if no ReplicationJob has that target. */
  async #send(
    guest: Guest,
    target: string,
    signal: AbortSignal,
    parts: Omit<ReplicationParts, "record">,
    limit: Pick<RunningSend, "bytesPerSecond" | "volumes"> = {},
  ): Promise<void> {
    const { node, storages } = this.#options;
    const volumes = storages.localVolumes(guest).filter(({ volume }) => isNewestOn(node, guest, volume));
    if (volumes.length === 0) return;
    await this.#jobs.runNow({ job: this.#jobIdTo(target, guest), target, volumes, ...limit }, guest, parts, signal);
  }

  /** Without a ReplicationJob, the id is `<vmid>-0`. Real job ids are `<vmid>-<node id>`, and node ids start at 1. */
  #jobIdTo(target: string, guest: Guest): string {
    return this.#jobTo(target, guest)?.status?.jobId ?? `${guest.status?.vmid ?? 0}-0`;
  }

  /**
   * Replicates the last writes of a guest that has just stopped here, to all targets in parallel. Skips targets that do
   * not answer promptly or have no copy yet. Never throws.
   * @param isLeaving whether the guest is about to fail over. Then, as at a shutdown, only a stall ends the wait
   * @returns a warning for the user, if the guest has targets and none has received the writes
   */
  async finalSync(guest: Guest, signal: AbortSignal, isLeaving = false): Promise<string | undefined> {
    const { node, caches, clock, locks } = this.#options;
    if (locks.isHeld(guest.metadata.name, "Standby", "Activation")) return undefined;
    // A standby cannot compare run numbers, so it would accept outdated disks as the newest.
    const mirrors = (await this.isNewBoot()) ? undefined : this.#receiver.mirrored;
    const mirrored = mirrors?.finalSync(guest.metadata.name, signal);
    const jobs = caches.jobs().filter((job) => job.spec.guestName === guest.metadata.name && targetOf(job) !== node);
    const over = new AbortController();
    const limit = AbortSignal.any([signal, over.signal]);
    const beganAt = clock.elapsedMs();
    const first = Promise.withResolvers<void>();
    let isSent = jobs.length === 0;
    const onSent = () => {
      isSent = true;
      first.resolve();
    };
    const send = async (job: ReplicationJob) => {
      if (!job.spec.suspend && (await this.#hasCopy(targetOf(job), guest)))
        await this.#jobs.runFinalSync(job, limit, onSent);
    };
    const wait = (ms: number) => clock.sleep(ms, limit).catch(() => undefined);
    // Once one target has the guest's last writes, the guest can restart there. So limit the wait for slower targets.
    const enough = first.promise.then(() => wait(Math.max(OTHERS_WITHIN_MS, clock.elapsedMs() - beganAt)));
    const sent = Promise.race([Promise.all(jobs.map(send)), enough]);
    await Promise.race([sent, wait(LAST_WITHIN_MS)]);
    if ((isLeaving || this.#options.goesDown()) && !signal.aborted) await sent;
    over.abort();
    await mirrored;
    if (isSent || this.#options.storages.replicatedVolumes(guest).length === 0) return undefined;
    return "no copy is known to have this data, so a failover before the next replication waits for consent";
  }

  /** Whether `finalSync` is likely to succeed: a working job's target answers, and has a copy. Never throws. */
  async canSendLastWrites(guest: Guest, except: readonly string[]): Promise<boolean> {
    const { node, caches, storages } = this.#options;
    if (storages.replicatedVolumes(guest).length === 0) return true;
    const jobs = (jobsByGuest(caches.jobs()).get(guest.metadata.name) ?? []).filter(
      (job) => isActiveJob(job) && !job.status?.failCount && ![node, ...except].includes(targetOf(job)),
    );
    const answers = jobs.map(async (job) => (await this.#hasCopy(targetOf(job), guest)) || Promise.reject());
    return Promise.any(answers).catch(() => false);
  }

  #jobTo(target: string, { metadata }: Pick<Guest, "metadata">): ReplicationJob | undefined {
    return this.#options.caches.jobs().find((job) => job.spec.guestName === metadata.name && targetOf(job) === target);
  }

  async #hasCopy(target: string, guest: Guest): Promise<boolean> {
    const asked = this.#parts(target, guest).then(async (parts) => {
      const copies = await parts.target.describe(this.#options.storages.replicatedVolumes(guest));
      return copies.every(({ id, exists }) => exists || pendingVolumes(guest).has(id.volume));
    });
    return Promise.race([asked.catch(() => false), this.#options.clock.sleep(ANSWERS_WITHIN_MS).then(() => false)]);
  }

  /** A change counter, incremented when incoming replication creates or removes a recovery point on this node. */
  get recoveryPointsCreated(): number {
    return this.#receiver.recoveryPointsCreated;
  }

  get endpoint(): ReplicationReceiver["endpoint"] {
    return this.#receiver.endpoint;
  }

  /** Keeps the transfer server listening on the node's links and transfer networks, once it has a certificate. */
  async serve(): Promise<void> {
    const { caches } = this.#options;
    this.#migrations.start().catch(() => undefined);
    await this.#receiver.keep();
    const ofJobs = caches.jobs().map(({ spec }) => spec.transfer.network);
    const ofMoves = this.#migrations
      .list()
      .filter(isOpen)
      .map(({ spec }) => spec.network);
    const networks = new Set([undefined, caches.cluster()?.spec.migration.network, ...ofJobs, ...ofMoves]);
    await this.#receiver.listenOn([...networks].flatMap((network) => this.addresses(network)));
  }

  /** Resolves when all replication runs have ended and the transfer server is closed. */
  async close(): Promise<void> {
    await this.#migrations.stop();
    await this.#jobs.idle();
    await this.#receiver.close();
  }

  /** Builds the dependencies of a replication run to a node. Throws if that node has no usable endpoint. */
  async #parts(targetName: string, guest: Guest, way?: TransferOptions) {
    const { host, storages } = this.#options;
    return {
      host,
      storage: (storage: string) => storages.of(storage),
      target: await this.target(targetName, guest.metadata.name, way),
      ...this.source(guest),
    };
  }

  async #peer(targetName: string, guest: Pick<Guest, "metadata">, way?: TransferOptions): Promise<TransferPeer> {
    const { caches } = this.#options;
    const endpoint = caches.node(targetName)?.status?.agent?.transferEndpoint ?? this.#endpoints.get(targetName);
    this.#endpoints.set(targetName, endpoint);
    if (endpoint?.address === undefined) {
      throw new QuorateError(
        "TargetNotReady",
        `the agent of node "${targetName}" has not reported its replication endpoint; see ClusterNode "${targetName}"`,
      );
    }
    const { network, type, compression } = {
      ...caches.cluster()?.spec.migration,
      ...this.#jobTo(targetName, guest)?.spec.transfer,
      ...way,
    };
    const addresses = transferAddresses(caches.node(targetName), caches.cluster(), network);
    if (addresses.length === 0) {
      const message = `node "${targetName}" has no address in ${network ?? "the links"}; give it one, or choose another network for copies`;
      throw new QuorateError("NetworkUnreachable", message);
    }
    const identity = await this.#transport.identity.current([]);
    return {
      node: targetName,
      addresses,
      ...(endpoint.port === undefined ? {} : { port: endpoint.port }),
      identity,
      compression,
      isInsecure: type === "Insecure",
      sharedLimit: (address) => this.#bandwidth.sendingTo(address),
    };
  }
}

function isOpen({ status }: Migration): boolean {
  return status?.completionTime === undefined;
}
