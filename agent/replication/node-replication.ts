import {
  type Guest,
  isNewestOn,
  MIGRATIONS,
  type Migration,
  pendingVolumes,
  RECOVERY_POINTS,
  type ReplicationJob,
} from "../../crds/index.ts";
import type { WatchCache } from "../../kube/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import type { NodeCaches } from "../caches.ts";
import { type Guests, type GuestWatch, guestDefinition, vmidOf } from "../guests/index.ts";
import { Identity } from "../identity/index.ts";
import type { Ledger } from "../ledger/index.ts";
import type { NodeAgentOptions } from "../options.ts";
import type { ChannelHandler } from "../peer/index.ts";
import { type GuestLocks, type TransferSlots, watchOf } from "../runtime/index.ts";
import { jobVmid, type Storages } from "../storage/index.ts";
import { transferAddresses } from "./addresses.ts";
import { Bandwidth } from "./bandwidth.ts";
import { JobRunner } from "./job-runner.ts";
import { nodesOf, targetOf } from "./job-status.ts";
import { type CloneGuard, type MirroredGuests, Reception } from "./reception.ts";
import type { QuiesceLevel, ReplicationParts, ReplicationRequest } from "./request.ts";
import { type LeftBehind, RunsBack } from "./runs-back.ts";
import { startTransferServer, TransferClient, type TransferPeer } from "./transfer/index.ts";
import type { Transport } from "./transport.ts";
import { withoutPause } from "./without-pause.ts";

export interface NodeReplicationOptions
  extends Pick<NodeAgentOptions, "random" | "node" | "namespace" | "host" | "client" | "clock" | "log"> {
  readonly caches: NodeCaches;
  readonly ledger: Pick<Ledger, "knowsLaterRun">;
  readonly storages: Storages;
  readonly drivers: Guests;
  readonly guests: GuestWatch;
  /** See `ReplicationParts.isAtRest`. */
  readonly isAtRest: (guest: Guest) => Promise<boolean>;
  readonly locks: GuestLocks;
  readonly slots: TransferSlots;
  /** See `ServedVolumes.report`. */
  readonly report: () => Promise<void>;
  /** [TLS with this node's certificate] */
  readonly transport?: Transport;
}

/** How a Migration wants its data sent. */
type Way = Pick<Migration["spec"], "type" | "network">;

interface RunningSend {
  readonly way: Way;
  /** [all local volumes] */
  readonly volumes?: ReplicationRequest["volumes"];
  readonly bytesPerSecond?: number;
  readonly onBytes: (bytes: number) => void;
}

/** For so long after a live migration, no run pauses the guest. */
const SPARED_MS = 30_000;

/** A target that is reached answers within this time, also at its second address. */
const ANSWERS_WITHIN_MS = 3_000;
/** Afterwards the guest starts elsewhere with an older copy. */
const LAST_WITHIN_MS = 60_000;
/** When one target has the last difference, the others get this long, or as long as that took. */
const OTHERS_WITHIN_MS = 2_000;

/** Replication on this node. It sends for its jobs and for moves; its `Reception` receives copies. */
export class NodeReplication {
  readonly #options: NodeReplicationOptions;
  readonly #transport: Transport;
  readonly #jobs: JobRunner;
  /** Their targets must receive in their networks. */
  readonly #migrations: WatchCache<Migration>;
  readonly #bandwidth: Bandwidth;
  readonly #runsBack: RunsBack;
  /** By guest, on the clock's elapsedMs. */
  readonly #sparedUntil = new Map<string, number>();
  readonly #reception: Reception;

  constructor(options: NodeReplicationOptions) {
    const { client, host, clock, log, node, namespace, caches, storages } = options;
    this.#options = options;
    this.#transport = options.transport ?? {
      identity: new Identity({ client, host, clock, log, node, namespace }),
      serve: startTransferServer,
      connect: (...peer) => new TransferClient(...peer),
    };
    this.#migrations = watchOf(options, MIGRATIONS);
    this.#runsBack = new RunsBack({
      host,
      clock,
      log,
      storages,
      guest: (name) => caches.guest(name),
      pinned: async () => {
        const { items } = await client.list(RECOVERY_POINTS, { namespace });
        return items.flatMap(({ spec }) => (spec.expiry === "Never" ? spec.location.branch : []));
      },
      onRemoved: this.onKept,
      report: options.report,
    });
    caches.subscribe(() => this.#runsBack.follow());
    this.#bandwidth = new Bandwidth(caches, clock);
    this.#reception = new Reception({
      ...options,
      transport: this.#transport,
      bandwidth: this.#bandwidth,
      runsBack: this.#runsBack,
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
    });
  }

  /** Starts the jobs that are due. */
  tick(signal: AbortSignal): void {
    // A restored Guest object may name the wrong node for the newest data.
    if (this.#options.caches.continues()) this.#jobs.tick(signal);
  }

  /** Ends all transfers that still write to this guest's volumes on this host. */
  abortReceives(vmid: number): Promise<void> {
    return this.#reception.abortReceives(vmid);
  }

  serveMirrors(mirrored: MirroredGuests): void {
    this.#reception.mirrored = mirrored;
  }

  async identity() {
    return await this.#transport.identity.current(this.addresses().slice(-1));
  }

  /** This node's, in the network or on its links. */
  addresses(network?: string): string[] {
    const { caches } = this.#options;
    return transferAddresses(caches.self(), caches.cluster(), network);
  }

  /** The nodes for which snapshots of this vmid are kept. */
  surroundings(vmid: number) {
    const { caches } = this.#options;
    const mayHave = nodesOf(caches.jobs().filter(({ status }) => jobVmid(status?.jobId ?? "") === vmid));
    return { nodes: caches.nodes().map(({ metadata }) => metadata.name), mayHave };
  }

  /** What a run needs of the guest that it sends. */
  source(guest: Guest) {
    return {
      isAtRest: () => this.#options.isAtRest(guest),
      isMigrating: () => this.#options.locks.isHeld(guest.metadata.name, "MigrationMemory"),
      quiesce: this.#quiesce(guest, false),
    };
  }

  async target(node: string, guest: string, way?: Way) {
    return this.#transport.connect(await this.#peer(node, { metadata: { name: guest } }, way), this.#options.clock);
  }

  mayRun(guest: string): boolean {
    return this.#running(guest) !== false;
  }

  /** Call it when a branch was kept or removed. */
  readonly onKept = (): void => void this.#reception.branchesKept++;

  /** One that is about to start counts as well: it may have its disks already. */
  #running(guest: string): boolean | "unknown" {
    const { guests, locks } = this.#options;
    return guests.listed().has(guest) || locks.isHeld(guest, "Arrival") || guests.running(guest);
  }

  /** Sends the last difference to the guest's new node, in the way that its Migration asks for, if it has one. */
  async sendVolumes(guest: Guest, target: string, signal: AbortSignal): Promise<void> {
    const { client, namespace, storages } = this.#options;
    if (storages.localVolumes(guest).length === 0) return;
    // With quorum: a cache may not know yet that this move must be Secure.
    const { items } = await client.list(MIGRATIONS, { namespace });
    const requests = items
      .filter(isOpen)
      .map(({ spec }) => spec)
      .filter((spec) => spec.guestName === guest.metadata.name && spec.targetNodeName === target);
    const way = requests.find(({ type }) => type === "Secure") ?? requests[0];
    await this.#send(guest, target, signal, await this.#parts(target, guest, way));
  }

  /** The run of a live migration or a synchronous session. It does not pause the guest. */
  async sendRunning(
    guest: Guest,
    target: string,
    signal: AbortSignal,
    { way, onBytes, ...limit }: RunningSend,
  ): Promise<void> {
    const parts = await this.#parts(target, guest, way);
    await this.#send(guest, target, signal, { ...parts, quiesce: this.#quiesce(guest, true), onBytes }, limit);
  }

  /** A run of a storage move to the job's target. The job's status does not show it. */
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

  /** The guest has just arrived live. Its jobs run at once, and must not add to its downtime. */
  arrivedLive(guest: string): void {
    this.#sparedUntil.set(guest, this.#options.clock.elapsedMs() + SPARED_MS);
  }

  /**
   * The guest has left live.
   * @returns false, and leaves its disks to the caller, if no job is going to send to this node
   */
  beforeRunBack(guest: Guest, behind: LeftBehind): boolean {
    const { node, guests, storages } = this.#options;
    // The job may have turned already.
    if (![behind.target, node].some((end) => this.#jobTo(end, guest)?.spec.suspend === false)) return false;
    // The run is refused while the guest seems to have a process here.
    const left = () => behind.left().then(() => guests.observe());
    const replicated = storages.replicatedVolumes(guest).map(({ volume }) => volume);
    this.#runsBack.expect(vmidOf(guest), { ...behind, guest: guest.metadata.name, replicated, left });
    return true;
  }

  #quiesce(guest: Guest, isLive: boolean): ReplicationParts["quiesce"] {
    const { clock, drivers, locks, namespace } = this.#options;
    const { name } = guest.metadata;
    if (clock.elapsedMs() >= (this.#sparedUntil.get(name) ?? 0)) this.#sparedUntil.delete(name);
    const pause = (level: QuiesceLevel) => drivers.quiesce(guestDefinition(guest, namespace), level);
    const hasArrived = this.#sparedUntil.has(name) && guest.status?.state !== "Stopped";
    const isSpared = isLive || hasArrived || locks.isHeld(name, "MigrationMemory");
    return isSpared ? withoutPause(() => drivers.live.holdWrites({ namespace, name }), pause) : pause;
  }

  /** For the channels of a live migration. */
  async clientFor(guest: Guest, target: string, way: Way): Promise<TransferClient> {
    return new TransferClient(await this.#peer(target, guest, way), this.#options.clock);
  }

  /** @param isAwaited a member that need not be known from the objects: a paused guest waits for its word */
  serveChannels(handler: ChannelHandler, isAwaited: (peer: string) => boolean): void {
    this.#reception.channels = { handler, isAwaited };
  }

  guardClones(guard: CloneGuard): void {
    this.#reception.clones = guard;
  }

  /** See `CloneGuard.save`. */
  async saveClones(vmid: number): Promise<void> {
    await this.#reception.clones?.save(vmid);
  }

  serveChannel(name: string, handler: ChannelHandler): void {
    this.#reception.named.set(name, handler);
  }

  /** For `clientAt` and `serveAt`: the node's addresses in the cluster's network for migrations, and on all links. */
  addressesOf(name: string): string[] {
    const { caches } = this.#options;
    const networks = [caches.cluster()?.spec.migration.network, undefined];
    return [...new Set(networks.flatMap((network) => transferAddresses(caches.node(name), caches.cluster(), network)))];
  }

  /** As `clientFor`, without the API server. */
  async clientAt(node: string, addresses: readonly string[]): Promise<TransferClient> {
    return new TransferClient(
      { node, addresses, identity: await this.#transport.identity.last() },
      this.#options.clock,
    );
  }

  serveAt(addresses: readonly string[]): Promise<void> {
    return this.#reception.serveAt(addresses);
  }

  /** From the cache, which may lack a new one. */
  migration(uid: string): Migration | undefined {
    return this.#migrations.list().find(({ metadata }) => metadata.uid === uid);
  }

  /** Uses the job with that target, or a temporary one. */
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
    const job = this.#jobTo(target, guest);
    // Ids of nodes begin with 1, so no job has this one.
    const jobId = job?.status?.jobId ?? `${guest.status?.vmid ?? 0}-0`;
    await this.#jobs.runNow({ job: jobId, target, volumes, ...limit }, guest, parts, signal);
  }

  /**
   * Sends what the copies of a guest lack that has just ended here, to all targets side by side. Nobody waits for a
   * target that does not answer at once, or that has no copy yet. Never throws.
   */
  async sendLast(guest: Guest, signal: AbortSignal): Promise<void> {
    const { node, caches, clock } = this.#options;
    if (this.#options.locks.isHeld(guest.metadata.name, "Standby", "Activation")) return;
    const mirrored = this.#reception.mirrored?.sendLast(guest.metadata.name, signal);
    const jobs = caches.jobs().filter((job) => job.spec.guestName === guest.metadata.name && !job.spec.suspend);
    const over = new AbortController();
    const limit = AbortSignal.any([signal, over.signal]);
    const beganAt = clock.elapsedMs();
    const first = Promise.withResolvers<void>();
    const send = async (job: ReplicationJob) => {
      if (targetOf(job) !== node && (await this.#hasCopy(targetOf(job), guest)))
        await this.#jobs.runLast(job, limit, first.resolve);
    };
    const wait = (ms: number) => clock.sleep(ms, limit).catch(() => undefined);
    // One node with all data is enough to go on from, so a slow target must not keep the guest down.
    const enough = first.promise.then(() => wait(Math.max(OTHERS_WITHIN_MS, clock.elapsedMs() - beganAt)));
    await Promise.race([Promise.all(jobs.map(send)), enough, wait(LAST_WITHIN_MS)]);
    over.abort();
    await mirrored;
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

  /** Grows when a source has had this agent keep a branch, or remove one. */
  get branchesKept(): number {
    return this.#reception.branchesKept;
  }

  get endpoint(): Reception["endpoint"] {
    return this.#reception.endpoint;
  }

  /**
   * Receives on the node's links and in the networks for copies, once it has a certificate. Follows when these change.
   */
  async serve(): Promise<void> {
    const { caches } = this.#options;
    this.#migrations.start().catch(() => undefined);
    await this.#reception.keep();
    const ofJobs = caches.jobs().map(({ spec }) => spec.transfer.network);
    const ofMoves = this.#migrations
      .list()
      .filter(isOpen)
      .map(({ spec }) => spec.network);
    const networks = new Set([undefined, caches.cluster()?.spec.migration.network, ...ofJobs, ...ofMoves]);
    await this.#reception.listenOn([...networks].flatMap((network) => this.addresses(network)));
  }

  /** @returns when nothing runs any more. */
  async close(): Promise<void> {
    await this.#migrations.stop();
    await this.#jobs.idle();
    await this.#reception.close();
  }

  /** What a run to this target needs. @throws QuorateError when the target can't be asked now. */
  async #parts(targetName: string, guest: Guest, way?: Way) {
    const { host, storages } = this.#options;
    return {
      host,
      storage: (storage: string) => storages.of(storage),
      target: await this.target(targetName, guest.metadata.name, way),
      ...this.source(guest),
    };
  }

  async #peer(targetName: string, guest: Pick<Guest, "metadata">, way?: Way): Promise<TransferPeer> {
    const { caches } = this.#options;
    const endpoint = caches.node(targetName)?.status?.agent?.transferEndpoint;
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
