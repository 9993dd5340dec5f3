/** Simulates QEMU and the network connections of a live migration. Disks are sent by the real replication code. */
import type {
  HostMechanics,
  Mechanics,
  MigrationRequest,
  Move,
  Needs,
  Offer,
  Route,
  SendOptions,
  Sent,
} from "../../agent/operations/migration/index.ts";
import { SILENCE_MS } from "../../agent/peer/index.ts";
import {
  type Stamp,
  type StorageDriver,
  stampOfArrival,
  stampOfSalvaged,
  type VolumeId,
} from "../../agent/storage/drivers/index.ts";
import { type Guest, volumesOf } from "../../crds/index.ts";
import { classify, QuorateError } from "../../lib/errors.ts";
import type { Disks } from "../disks/disks.ts";
import { MemoryStorage } from "../disks/memory-storage.ts";
import type { Volume } from "../disks/pool.ts";
import type { PoolAccess } from "../disks/pool-access.ts";
import type { Guests } from "../guests.ts";
import type { Process } from "../process.ts";
import type { Peer, Step } from "./migrations.ts";

type Options = ConstructorParameters<typeof HostMechanics>[0] & ConstructorParameters<typeof HostMechanics>[1];

interface SimulatedGuests {
  readonly agent: Process;
  readonly guests: Guests;
  readonly disks: Disks;
}

const HARDWARE = { qemuVersion: "7.2.0", accelerator: "KVM", cpuFeatures: [], bridges: [] };
const REQUEST_MS = 2;
const CONNECT_WITHIN_MS = 10_000;
/** The number of rounds in which memory is copied. Each normally takes a second. */
const MEMORY_ROUNDS = 3;
const ROUND_BYTES = 2 ** 20;

export class MemoryMechanics implements Mechanics {
  readonly #options: Options;
  readonly #world: SimulatedGuests;
  readonly #access: PoolAccess;
  /** By guest: releases the replication lock that its outgoing live migration holds. */
  readonly #cutovers = new Map<string, () => void>();
  readonly #runsEnded = new Map<string, Promise<void>>();
  readonly #receives = new Set<string>();
  readonly #awaited = new Set<string>();
  /** Guests that are migrating away, and whose disks here become copies without being updated from the new node. */
  readonly #unwanted = new Set<string>();
  readonly #sent = new Map<string, { readonly guest: Guest; readonly versions: Record<string, string> }>();

  constructor(options: Options, world: SimulatedGuests, access: PoolAccess) {
    this.#options = options;
    this.#world = world;
    this.#access = access;
  }

  serve(answer: Peer["answer"]): void {
    const [options, world] = [this.#options, this.#world];
    world.disks.migrations.peers.set(options.node, {
      agent: world.agent,
      answer,
      listens: (guest) => options.guest(guest) !== undefined || this.#awaited.has(guest),
      receives: this.#receives,
    });
  }

  async needs({ metadata: { name } }: Guest): Promise<Needs> {
    if (this.#world.disks.writers.get(name)?.idle.size)
      throw new QuorateError("LiveUnavailable", "it runs with a volume that its spec lacks");
    return { ...HARDWARE, machineType: "q35", memoryBytes: 1, volumes: [] };
  }

  async offer({ metadata: { name } }: Guest): Promise<Offer> {
    const freeMemoryBytes = this.#world.guests.isUnfit(name, this.#options.node) ? 0 : 1;
    return { ...HARDWARE, machineTypes: ["q35"], freeMemoryBytes, freeBytes: {}, copies: [] };
  }

  async ask(request: MigrationRequest, { addresses }: Route, signal: AbortSignal): Promise<void> {
    const { agent } = this.#world;
    const { op, move } = request;
    if (op !== "abort") await this.#step(op, move);
    // Without the Guest from the API server, the agent can reach the migration's target only by saved `addresses`.
    const peer = (addresses ?? this.#options.guest(move.guest)) && this.#peer(move);
    if (peer === undefined) {
      await agent.sleep(CONNECT_WITHIN_MS, signal);
      throw new QuorateError("NetworkUnreachable", `node "${move.target}" cannot be reached`);
    }
    let answer: { error?: unknown } | undefined;
    peer.answer(move.source, structuredClone(request)).then(
      () => (answer = {}),
      (error: unknown) => (answer = { error: classify(error) }),
    );
    let heardAt = agent.elapsedMs();
    for (let ms = REQUEST_MS; answer === undefined || this.#peer(move) !== peer; ms = Math.min(2 * ms, 1000)) {
      await agent.sleep(ms, signal);
      // As on a real channel, the target sends heartbeats while it handles a request.
      if (this.#peer(move) === peer) heardAt = agent.elapsedMs();
      if (agent.elapsedMs() - heardAt >= SILENCE_MS)
        throw new QuorateError("ConnectionLost", `${move.target} is silent`);
    }
    if (answer.error !== undefined) throw answer.error;
    if (op === "handOver") this.#arrived(move);
    if (op === "complete") await this.#step("completed", move);
  }

  #arrived(move: Move): void {
    const { replication, storages } = this.#options;
    const sent = this.#sent.get(move.guest);
    if (sent === undefined) return;
    const left = async () => (this.#sent.get(move.guest) === sent ? this.leave(move) : undefined);
    const behind = { ...move, volumes: storages.localVolumes(sent.guest), versions: sent.versions, left };
    if (!replication.prepareReverseRun(sent.guest, behind)) this.#unwanted.add(move.guest);
  }

  addressesOf(node: string): readonly string[] {
    return [node];
  }

  async listen({ guest }: Move, addresses: readonly string[]): Promise<void> {
    if (addresses.length > 0) this.#awaited.add(guest);
  }

  async send(move: Move, guest: Guest, { signal, prepare, onProgress }: SendOptions): Promise<Sent> {
    const { node, departures, replication } = this.#options;
    const { agent, guests, disks } = this.#world;
    let [snapshotAt, isTracked] = [agent.elapsedMs(), false];
    const run = (stop: AbortSignal) => {
      snapshotAt = agent.elapsedMs();
      return replication.sendRunning(guest, move.target, stop, { way: {}, onBytes: () => undefined });
    };
    const track = (isOn: boolean) => async () => {
      isTracked = isOn;
    };
    const tracking = { start: track(true), stop: track(false) };
    const hasDisks = disks.writers.has(move.guest);
    await this.#step("disks", move);
    onProgress({ phase: "Disks", bytes: 0, total: MEMORY_ROUNDS * ROUND_BYTES });
    const cutover = await departures.begin(move.guest, move.target, signal, hasDisks ? run : undefined, tracking);
    this.#cutovers.set(move.guest, cutover.release);
    if (hasDisks && !isTracked) await run(signal);
    const snapshots = this.#volumes(move).map(({ id, snapshots }) => [id.volume, snapshots.at(-1)?.id]);
    this.#sent.set(move.guest, { guest, versions: Object.fromEntries(snapshots) });
    const endRuns = departures.shareDuringMemory(cutover, move.target);
    await prepare(null);
    await this.#step("memory", move);
    for (let round = 1; round <= MEMORY_ROUNDS; round += 1) {
      // A slow round ends early if the link is repaired, or the machine exits.
      const roundMs = () => (guests.runsOn(move.guest, node) && disks.transfers.slow.get(move.target)) || 1000;
      for (let ms = 0; ms < roundMs(); ms += 1000) await agent.sleep(Math.min(1000, roundMs() - ms), signal);
      this.#requireStream(move);
      onProgress({ phase: "Memory", bytes: round * ROUND_BYTES, total: MEMORY_ROUNDS * ROUND_BYTES });
    }
    if (!guests.pause(move.guest, node)) throw new QuorateError("GuestNotRunning", `${move.guest} has ended`);
    const pausedAt = agent.elapsedMs();
    this.#runsEnded.set(move.guest, endRuns());
    onProgress({ phase: "Switchover", bytes: MEMORY_ROUNDS * ROUND_BYTES, total: MEMORY_ROUNDS * ROUND_BYTES });
    await this.#step("paused", move);
    this.#requireStream(move);
    for (const { id, content } of this.#volumes(move)) disks.at(move.target).poolOf(id).get(id).incoming = { content };
    return { snapshotAt, pausedAt };
  }

  async resumeOnSource(move: Move): Promise<void> {
    await this.#world.agent.sleep(REQUEST_MS);
    this.#resume(move);
    this.#release(move);
  }

  async leave(move: Move): Promise<void> {
    await this.#step("leave", move);
    if (this.#cutovers.has(move.guest)) this.#options.departures.complete(move.guest);
    this.#end(move);
    await this.#runsEnded.get(move.guest);
    const { pool } = this.#access;
    if (this.#unwanted.delete(move.guest) && pool.state === "Available")
      for (const volume of this.#volumes(move)) {
        const { content, id } = volume;
        const newest = volume.snapshots.at(-1);
        if (newest === undefined) continue;
        const sent = volume.snapshots.find((each) => each.id === this.#sent.get(move.guest)?.versions[id.volume]);
        volume.content = newest.content;
        await this.#storageOf(id).replication?.becomeCopy(id, [...(sent?.heldBy ?? [])][0] ?? `${id.vmid}-0`, newest);
        pool.world.onRemoved(pool.node, id, [content]);
      }
    this.#release(move);
    await this.#options.inventory.flush();
  }

  async receive(move: Move, guest: Guest): Promise<void> {
    const { node, replication } = this.#options;
    await replication.abortReceives(guest.status?.vmid ?? 0);
    const volumes = volumesOf(guest).map(({ name, storageName }) => ({ volume: name, storage: storageName }));
    this.#world.disks.open(move.guest, node, volumes);
    if (this.#world.disks.writers.has(move.guest)) await this.#access.allocate();
    if (!this.#world.disks.canOpen(move.guest, node) || this.#volumes(move).some(({ replicaOf }) => !replicaOf))
      throw new QuorateError("StaleData", `${node} has no copy of ${move.guest}`);
    this.#world.guests.await(move.guest, node);
    this.#receives.add(move.guest);
  }

  async complete(move: Move): Promise<void> {
    await this.#step("flush", move);
    // Block while the migration's source host is dead or unreachable: to a real target host, it would just seem slow.
    const isReachable = () =>
      this.#world.disks.transfers.reaches(move.source, move.target) &&
      this.#world.disks.migrations.peers.get(move.source)?.agent.runs;
    while (this.#receives.has(move.guest) && !isReachable()) await this.#world.agent.sleep(100);
    if (!this.#receives.has(move.guest) || !this.#world.guests.isHeld(move.guest, this.#options.node))
      throw new QuorateError("Aborted", `no process of ${move.guest} waits`);
  }

  async resume(move: Move, onRunning?: () => void): Promise<void> {
    await this.#step("resume", move);
    this.#receives.delete(move.guest);
    await this.#keep(move, ({ snapshots }) =>
      stampOfArrival(move, this.#options.clock.wallMs(), snapshots.at(-1)?.stamp),
    );
    this.#resume(move);
    onRunning?.();
    await this.#options.inventory.flush();
  }

  async discard(move: Move): Promise<void> {
    this.#end(move);
    if (!this.#world.disks.writers.has(move.guest)) return;
    const pool = await this.#access.change();
    for (const volume of this.#volumes(move)) {
      const { incoming } = volume;
      volume.incoming = undefined;
      pool.world.onRemoved(pool.node, volume.id, [incoming?.content]);
    }
  }

  async salvage(move: Move, dataTime: string, seconds?: number): Promise<void> {
    this.#end(move);
    await this.#keep(move, ({ snapshots }) => {
      const last = snapshots.at(-1)?.stamp;
      return last && stampOfSalvaged(last, dataTime, seconds);
    });
    await this.#options.inventory.flush();
  }

  async #keep(move: Move, stampOf: (volume: Volume) => Stamp | undefined): Promise<void> {
    if (!this.#world.disks.writers.has(move.guest)) return;
    await this.#access.change();
    for (const volume of this.#volumes(move)) {
      if (volume.incoming === undefined) continue;
      await this.#storageOf(volume.id).activate(volume.id, volume.guest);
      Object.assign(volume, { content: volume.incoming.content, stamp: stampOf(volume), incoming: undefined });
    }
  }

  /** A volume's storage driver. Works even before the agent has read its Cluster, as real QEMU has its disks open. */
  #storageOf(id: VolumeId): StorageDriver {
    const { storage } = this.#world.disks.at(this.#options.node).poolOf(id);
    return this.#options.storages.of(storage) ?? new MemoryStorage(this.#access.on(storage));
  }

  #resume({ guest }: Move): void {
    const { node } = this.#options;
    if (this.#world.guests.resume(guest, node)) this.#world.disks.resumed(guest, node);
  }

  #end({ guest }: Move): void {
    this.#receives.delete(guest);
    this.#world.guests.dismiss(guest, this.#options.node);
  }

  #release({ guest }: Move): void {
    this.#cutovers.get(guest)?.();
    this.#cutovers.delete(guest);
    this.#sent.delete(guest);
    this.#runsEnded.delete(guest);
  }

  #requireStream(move: Move): void {
    const { guests, disks } = this.#world;
    const peer = this.#peer(move);
    const isStored = [move.source, move.target].every(
      (node) =>
        !disks.writers.has(move.guest) || (disks.pool(node).state === "Available" && disks.canOpen(move.guest, node)),
    );
    if (peer === undefined || !peer.receives.has(move.guest) || !guests.isHeld(move.guest, move.target) || !isStored)
      throw new QuorateError("ConnectionLost", `the stream to ${move.target} has ended`);
  }

  /** The agent on the migration's target node, if it runs, accepts this guest, and is reachable from the source. */
  #peer({ guest, source, target }: Move): Peer | undefined {
    const { migrations, transfers } = this.#world.disks;
    const peer = migrations.peers.get(target);
    return peer?.agent.runs && peer.listens(guest) && transfers.reaches(source, target) ? peer : undefined;
  }

  #volumes({ guest }: Move): Volume[] {
    const { disks } = this.#world;
    return (disks.writers.get(guest)?.volumes ?? []).flatMap((id) => disks.at(this.#options.node).find(id) ?? []);
  }

  /** Injects the faults scheduled for this phase of the migration. Never resolves if one of them kills the agent. */
  async #step(step: Step, move: Move): Promise<void> {
    this.#world.disks.migrations.reached(step, move);
    await this.#world.agent.sleep(REQUEST_MS);
  }
}
