/**
 * Simulates the QEMU and storage operations of synchronous replication, which the agent's real protocol code drives.
 */

import type {
  JoinOptions,
  PrepareOptions,
  Session,
  SourceStatus,
  SyncMechanics,
  SyncParts,
  SyncSource,
  SyncTarget,
} from "../../agent/replication/sync/index.ts";
import { recoveryPointName, type VolumeRef } from "../../agent/storage/drivers/index.ts";
import { classify, QuorateError } from "../../lib/errors.ts";
import type { Disks } from "../disks/disks.ts";
import type { PoolAccess } from "../disks/pool-access.ts";
import { TORN } from "../disks/records.ts";
import type { Process } from "../process.ts";
import { cloneName, type Link, type SYNC_STEPS } from "./links.ts";

interface Here extends SyncParts {
  readonly disks: Disks;
  readonly agent: Process;
  readonly machine: Process;
  readonly access: PoolAccess;
}

const STALLED_MS = 2_000;
const ANSWER_WITHIN_MS = 10_000;
const EXPORT = { port: 0, key: "", versions: {} };

export function memorySync(here: Here): SyncMechanics {
  const { disks, agent, node } = here;
  disks.sync.booted(node, here.machine);
  return {
    source: new MemorySource(here),
    target: new MemoryTarget(here),
    serve: (answer) => void disks.sync.peers.set(node, { agent, answer }),
    async ask(_guest, target, request, signal) {
      const peer = disks.sync.peers.get(target);
      const isReachable = () => peer?.agent.runs && disks.transfers.reaches(node, target);
      let answer: { value?: object; error?: unknown } | undefined;
      if (isReachable())
        peer?.answer(node, request).then(
          (value) => (answer = { value }),
          (error: unknown) => (answer = { error: classify(error) }),
        );
      for (let ms = 0; answer === undefined || !isReachable(); ms += 100) {
        if (ms >= ANSWER_WITHIN_MS) throw new QuorateError("ConnectionLost", `${target} does not answer`);
        await agent.sleep(100, signal);
      }
      if (answer.error !== undefined) throw answer.error;
      return { ...answer.value, address: target };
    },
  };
}

/** Injects the faults scheduled for this protocol phase. Never resolves if one of them kills the agent. */
async function reached({ agent, caches, disks }: Here, step: (typeof SYNC_STEPS)[number], guest: string) {
  await agent.sleep(20);
  const { sourceNodeName: source, targetNodeName: target } = caches.guest(guest)?.status?.synchronous ?? {};
  if (source && target) disks.migrations.reached(step, { source, target }, "sync.at");
  await agent.sleep(2);
}

class MemorySource implements SyncSource {
  readonly #here: Here;

  constructor(here: Here) {
    this.#here = here;
  }

  whyUnsupported = async () => undefined;
  attachedVolumes = async (guest: string) => [
    ...(this.#here.disks.openOn(guest, this.#here.node)?.storages.keys() ?? []),
  ];
  stateFingerprint = async () => "";
  close(): void {}

  async join({ guest, id }: Session, { disks: refs, replicate, prepare, signal }: JoinOptions): Promise<void> {
    const { agent, disks, machine, node } = this.#here;
    const own = disks.opened(guest, node);
    const attached = refs.filter((ref) => disks.openOn(guest, node)?.storages.has(ref.volume));
    const sizeOf = (ref: VolumeRef) => (attached.includes(ref) ? (own.find(ref)?.sizeBytes ?? 0) : Infinity);
    const sizes = Object.fromEntries(refs.map((ref) => [ref.volume, sizeOf(ref)]));
    const link: Link = { guest, id, machine, sizes, open: disks.openOn(guest, node) };
    disks.sync.links.set(`${guest}@${node}`, link);
    await reached(this.#here, "replicate", guest);
    await replicate();
    await reached(this.#here, "prepare", guest);
    const clones = disks.sync.clones.get(`${guest}@${(await prepare()).address}`);
    await reached(this.#here, "copy", guest);
    await agent.sleep(500, signal);
    const hasDisks = attached.every((ref) => disks.openOn(guest, node)?.storages.has(ref.volume));
    if (clones?.id !== id || !hasDisks || link.open !== disks.openOn(guest, node) || !disks.sync.carries(link, clones))
      throw new QuorateError("ConnectionLost", "the difference was not copied");
    for (const disk of clones.disks) disk.flushed = disk.content = own.find(disk.ref)?.content;
    link.clones = clones;
    await reached(this.#here, "joined", guest);
  }

  async observe(): Promise<SourceStatus[]> {
    const { agent, disks, machine, node } = this.#here;
    const own = [...disks.sync.links.values()].filter((link) => link.machine === machine);
    return own.map((link) => {
      const { guest, id, sizes } = link;
      link.stalledAt = disks.sync.carries(link) ? undefined : (link.stalledAt ?? agent.time.now);
      if (link.open !== disks.openOn(guest, node)) return { guest, id, sizes, state: "Broken", hasEnded: true };
      const isBroken = link.isBroken || link.clones === undefined;
      const isStalled = agent.time.now - (link.stalledAt ?? Infinity) >= STALLED_MS;
      return { guest, id, sizes, state: isBroken ? "Broken" : isStalled ? "Stalled" : "Joined" };
    });
  }

  async leave({ guest, id }: Session, options?: { readonly hold?: boolean }): Promise<void> {
    const { disks, node } = this.#here;
    await reached(this.#here, "leave", guest);
    const link = disks.sync.links.get(`${guest}@${node}`);
    if (link?.id !== id) return;
    if (options?.hold && link.open) disks.sync.held.add(link.open);
    disks.sync.links.delete(`${guest}@${node}`);
    if (disks.openOn(guest, node) === link.open && link.open) disks.write(guest, node);
    await reached(this.#here, "left", guest);
  }

  async held(): Promise<string[]> {
    const { disks, node } = this.#here;
    return [...disks.writers.keys()].filter((guest) => disks.sync.isHeld(guest, node));
  }

  async hold(guest: string): Promise<void> {
    this.#here.disks.sync.hold(guest, this.#here.node);
  }

  async release(guest: string): Promise<void> {
    const open = this.#here.disks.openOn(guest, this.#here.node);
    if (open !== undefined) this.#here.disks.sync.held.delete(open);
  }
}

class MemoryTarget implements SyncTarget {
  readonly #here: Here;

  constructor(here: Here) {
    this.#here = here;
  }

  async prepare({ guest, id }: Session, { disks: refs, others, address }: PrepareOptions) {
    const { access, caches, disks, machine, node } = this.#here;
    await access.allocate();
    this.#requireCopies(refs);
    for (const ref of refs) {
      const pool = disks.pool(node, ref.storage);
      pool.clones.set(cloneName(ref), pool.get(ref).snapshots.at(-1)?.id ?? "");
    }
    const cloned = refs.map((ref) => ({ ref, content: TORN, flushed: TORN }));
    const source = caches.guest(guest)?.status?.nodeName ?? "";
    disks.sync.clones.set(`${guest}@${node}`, {
      guest,
      id,
      source,
      node,
      machine,
      state: "Exported",
      disks: cloned,
      others,
    });
    return { ...EXPORT, address };
  }

  async observe() {
    const { disks, node } = this.#here;
    const own = [...disks.sync.clones.values()].filter((clones) => clones.node === node);
    return own.map((clones) => ({ ...clones, volumes: [...clones.disks.map(({ ref }) => ref), ...clones.others] }));
  }

  /** The agent calls this only for clones that it has stored as complete. */
  async usage({ guest, id }: Session) {
    const { disks, node } = this.#here;
    const clones = disks.sync.clones.get(`${guest}@${node}`);
    if (clones?.id === id) clones.isComplete = true;
    return disks.sync.usage;
  }

  async seal({ guest, id }: Session): Promise<void> {
    const { disks, node } = this.#here;
    const clones = disks.sync.clones.get(`${guest}@${node}`);
    if (clones?.id !== id) return;
    if (clones.state === "Exported") clones.state = "Closed";
    if (clones.state === "Promoting" && clones.stampOf && disks.sync.exist(clones))
      await this.applyClones(clones, clones.stampOf);
  }

  readonly keep: SyncTarget["keep"] = async (volumes, wallMs) => {
    const { access, disks, node, storages } = this.#here;
    const cloned = (await this.observe()).flatMap((clones) => clones.disks);
    for (const { storage, guest, ...id } of volumes) {
      await access.change();
      const [pool, clone] = [disks.pool(node, storage), cloneName({ ...id, storage })];
      const [origin, disk] = [pool.clones.get(clone), cloned.find(({ ref }) => cloneName(ref) === clone)];
      if (origin === undefined || disk === undefined) continue;
      let keptAt = wallMs - (wallMs % 1000);
      while (pool.recoveryPoints.has(recoveryPointName(id, keptAt))) keptAt -= 1000;
      const [name, sizeBytes] = [recoveryPointName(id, keptAt), pool.world.snapshots.get(origin)?.sizeBytes ?? 0];
      const kept = { id, guest, incarnation: name, content: disk.content, sizeBytes, snapshots: [] };
      pool.recoveryPoints.set(name, {
        name,
        volume: id,
        keptAt,
        guest,
        cause: "NodeLost",
        bytes: 1,
        hasForeignData: false,
        kept,
      });
      pool.clones.set(name, origin).delete(clone);
      // This changes nothing, but notifies the inventory, as the real driver's `keep` does.
      await storages.of(storage)?.replication?.finishRecoveryPoint(id);
    }
  };

  readonly applyClones: SyncTarget["applyClones"] = async ({ guest, id }, stampOf, added = []) => {
    const { access, disks, node, storages } = this.#here;
    await access.allocate();
    const clones = disks.sync.clones.get(`${guest}@${node}`);
    if (clones?.id !== id || !disks.sync.exist(clones)) throw new QuorateError("DataMissing", "a clone is missing");
    if (disks.sync.nearlyFull.has(node)) throw new QuorateError("NoSpace", `the pool of ${node} is full`);
    clones.others = [...clones.others, ...added];
    const refs = [...clones.disks.map(({ ref }) => ref), ...clones.others];
    if (clones.stampOf === undefined) this.#requireCopies(refs);
    for (const disk of clones.disks) disk.flushed = disk.content;
    for (const { dropped } of clones.disks) if (dropped) disks.sync.droppedOn.set(dropped, node);
    clones.state = "Promoting";
    clones.stampOf = stampOf;
    for (const ref of refs) {
      const [state] = (await storages.of(ref.storage)?.inspect([ref])) ?? [];
      if (state?.replicaOf === undefined) continue;
      const copy = disks.pool(node, ref.storage).get(ref);
      await storages.of(ref.storage)?.activate(ref, copy.guest);
      const { content } = clones.disks.find((disk) => disk.ref === ref) ?? copy;
      Object.assign(copy, { content, stamp: stampOf(state) });
      await reached(this.#here, "promote", guest);
    }
    clones.state = "Promoted";
  };

  async discard({ guest, id }: Session): Promise<void> {
    const { access, disks, node } = this.#here;
    await access.change();
    const clones = disks.sync.clones.get(`${guest}@${node}`);
    if (clones?.id !== id) return;
    await this.seal(clones);
    clones.state = "Incomplete";
    disks.sync.clones.delete(`${guest}@${node}`);
    for (const { ref, content } of clones.disks)
      if (disks.pool(node, ref.storage).clones.delete(cloneName(ref)) && clones.wasInSync)
        access.pool.world.onRemoved(node, ref, [content]);
  }

  #requireCopies(refs: readonly VolumeRef[]): void {
    const { disks, node } = this.#here;
    if (refs.some((ref) => disks.pool(node, ref.storage).find(ref)?.replicaOf === undefined))
      throw new QuorateError("StaleData", "a volume is no copy on this host");
  }
}
