import { isDeepStrictEqual } from "node:util";
import {
  CLUSTERS,
  type Cluster,
  DISK_INVENTORIES,
  findCondition,
  GUESTS,
  type Guest,
  STORE_WENT_BACK,
  syncInForce,
  syncJobOf,
} from "../../../crds/index.ts";
import { classify, QuorateError } from "../../../lib/errors.ts";
import { rfc3339 } from "../../../lib/kube/index.ts";
import { KeyedMutex } from "../../runtime/index.ts";
import { type Stamp, stampOfRun, type VolumeRef, type VolumeState } from "../../storage/drivers/index.ts";
import { afterReading, type Reading, type SyncCopy, unconfirmedStamp } from "./copies.ts";
import {
  areCopies,
  basesOf,
  baseToRestore,
  continuesSession,
  dispositionOf,
  haveAllOfRun,
  holdsWrites,
} from "./disposition.ts";
import type { Session, SyncExport, SyncTarget, TargetStatus } from "./mechanics/index.ts";
import { AFTER_NO_SPACE_MS, isGivenUp, noSpace, notSaved } from "./no-space.ts";
import { type SyncParts, syncVolumes } from "./parts.ts";

/**
 * A leftover synchronous copy is kept until the source node has reported the guest's disks for this long. The disks may
 * be gone despite such a report, because a node takes a minute to report a lost pool.
 */
const SOURCE_HOLDS_MS = 90_000;

interface Found {
  readonly guest: Guest | undefined;
  readonly copy: SyncCopy;
}

/** Manages the synchronous copies on this node. Each decision follows an uncached read of the Guest's status. */
export class Target {
  readonly #parts: SyncParts;
  readonly #clones: SyncTarget;
  readonly #mutex = new KeyedMutex();
  /** Guest name -> since when its source node has reported its disks. Used to expire leftover synchronous copies. */
  readonly #heldSince = new Map<string, number>();

  constructor(parts: SyncParts, clones: SyncTarget) {
    this.#parts = parts;
    this.#clones = clones;
  }

  /**
   * Exports writable clones of the guest's copies over NBD, to receive its synchronous writes.
   * @param from the authenticated source node
   */
  prepare(from: string, session: Session): Promise<SyncExport> {
    const { node, caches, replication, syncCopies, report } = this.#parts;
    const { guest: name, id } = session;
    return this.#mutex.run(name, async () => {
      const { guest, reading } = await this.#read(name, caches.cluster());
      const record = syncInForce(guest);
      const isAsked = record?.id === id && record.state === "Joining" && record.targetNodeName === node;
      if (!isAsked || guest?.status?.nodeName !== from || (await syncCopies.all()).get(name)?.id === id)
        throw new QuorateError("Aborted", `Guest "${name}" has no new session from ${from} to ${node} on record`);
      const network = syncJobOf(name, caches.jobs())?.spec.transfer.network ?? caches.cluster()?.spec.migration.network;
      const [address] = replication.addresses(network);
      if (address === undefined) throw new QuorateError("NetworkUnreachable", `${node} has no address in ${network}`);
      const left = await this.#check(name, caches.cluster());
      const mustKeep = left && (left.guest === undefined || left.copy.use === "RecoveryPoint");
      if (mustKeep && (await this.#setAside(left.copy))) throw notSaved(this.#parts, left.copy);
      // An earlier synchronous copy is redundant: the source has just sent a snapshot that includes its writes.
      await this.#discard(name);
      const { volumes, disks, others } = syncVolumes(this.#parts, guest);
      const exported = await this.#clones.prepare(session, { disks, others, address });
      const origin = { source: from, run: record.run ?? 0, volumes };
      await syncCopies.set(name, { ...session, ...reading, ...origin, isConfirmed: true });
      void report();
      return exported;
    });
  }

  /** Keeps the guest's synchronous copy, discards it, or saves it as recovery points. @returns whether it remains */
  reconcile(name: string): Promise<boolean> {
    return this.#mutex.run(name, async () => {
      const found = await this.#check(name, this.#parts.caches.cluster());
      return found !== undefined || (await this.#session(name)) !== undefined;
    });
  }

  /** Ends synchronous replication to this node, even if InSync. Writes that may be needed become recovery points. */
  save(name: string): Promise<void> {
    return this.#mutex.run(name, async () => {
      const found = await this.#check(name, this.#parts.caches.cluster());
      if (found === undefined || found.copy.isPromoted) return;
      // `#end` may create recovery points. Wait, or one that the caller creates in this second gets the same name.
      if (!(await this.#end(found, await this.#inspect(found.copy.volumes)))) await this.#parts.clock.sleep(1_000);
    });
  }

  /**
   * Turns the synchronous copy into the guest's disks, if `Guest.status.synchronous` shows it as InSync. The caller
   * must ensure that the guest runs nowhere, and that no replication run arrives meanwhile.
   */
  async applyClones(name: string): Promise<void> {
    const { node, namespace, caches, client, log } = this.#parts;
    await this.#mutex.run(name, async () => {
      const cluster = await client.get(CLUSTERS, { namespace, name: caches.cluster()?.metadata.name ?? "" });
      const { guest, copy } = (await this.#check(name, cluster)) ?? {};
      if (guest === undefined || copy === undefined || copy.isPromoted) return;
      if (guest.status?.nodeName !== node) throw new QuorateError("WrongNode", `Guest "${name}" has left ${node}`);
      const volumes = await this.#inspect(copy.volumes);
      const stamp = this.#stampFor(guest, copy, volumes);
      if (stamp !== undefined) await this.#applyClones({ ...copy, use: "Start" }, stamp);
      else await this.#end({ guest, copy }, volumes);
      log.info({ guest: name, isConfirmed: copy.isConfirmed, stamp }, "the synchronous session has ended here");
    });
  }

  /**
   * Discards the synchronous copy if it is redundant, and otherwise saves it as recovery points.
   * @returns the synchronous copy, if it cannot be saved yet
   */
  async #end({ guest, copy }: Found, volumes: readonly VolumeState[]): Promise<SyncCopy | undefined> {
    if (dispositionOf(copy, guest, this.#parts.node, volumes) !== "Discard") return this.#setAside(copy);
    return void (await this.#discard(copy.guest));
  }

  /** The stamp that the disks get if the guest starts from this synchronous copy. Undefined if the copy is unusable. */
  #stampFor(guest: Guest, copy: SyncCopy, volumes: readonly VolumeState[]): Stamp | undefined {
    const record = syncInForce(guest);
    if (record?.state !== "InSync" || record.id !== copy.id) return undefined;
    if (copy.use === "RecoveryPoint" || !areCopies(volumes, copy)) return undefined;
    const used = this.#parts.storages.replicatedVolumes(guest).map(({ volume }) => volume);
    const stamps = volumes.filter(({ id }) => used.includes(id.volume)).map(({ versions }) => versions.at(-1)?.stamp);
    const [newest] = stamps;
    if (newest === undefined || newest.run !== record.run || stamps.every((each) => each?.final)) return undefined;
    // `isConfirmed`: the synchronous copy has every write of the guest, so it ranks as new as the guest's own disks.
    return copy.isConfirmed ? stampOfRun(newest.run, this.#parts.clock.wallMs()) : unconfirmedStamp(copy, newest);
  }

  /**
   * Checks a synchronous copy against its Guest's status. If synchronous replication has ended, the copy may be
   * discarded or saved as recovery points. @returns the copy and its Guest, or undefined if no copy remains
   */
  async #check(name: string, cluster: Cluster | undefined): Promise<Found | undefined> {
    const { node, clock, log, syncCopies, report } = this.#parts;
    const before = await this.#stored(name);
    if (before === undefined) return void (await this.#discard(name));
    // Applying the synchronous writes to this node's copies was interrupted, and the cleanup rolls those copies back.
    // So throw if an incoming live migration is writing to them.
    if (before.use && !before.isPromoted) this.#requireNoArrival(name);
    if (isGivenUp(this.#parts, before)) {
      log.warn(
        { guest: name, id: before.id },
        "the synchronous copy is discarded, as its ClusterNode's annotation asks",
      );
      return void (await this.#discard(name));
    }
    // After a guest start from the synchronous copy runs out of space, the DiskInventory shows the copy as unusable for
    // AFTER_NO_SPACE_MS. Update it once that time is over, so that HA can retry the start.
    if (before.use === "Start" && !this.#awaitsSpace(before) && syncCopies.noSpaceAt.delete(name)) await report();
    const { guest: named, reading } = await this.#read(name, cluster);
    const guest = named?.status?.vmid === before.volumes[0]?.vmid ? named : undefined;
    if (guest === undefined && (await this.#isRemoved(before))) return void (await this.#discard(name));
    const { id, state, reason } = guest?.status?.synchronous ?? {};
    const read = afterReading(before, reading, clock.elapsedMs());
    const isInForce = syncInForce(guest)?.id === read.id && !read.isPromoted && read.use !== "RecoveryPoint";
    const wasInSync = read.wasInSync || (id === read.id && state === "InSync");
    const copy = { ...(isInForce ? read : { ...before, isConfirmed: false }), wasInSync };
    if (!isDeepStrictEqual(before, copy)) await syncCopies.set(name, copy);
    if (before.isConfirmed !== copy.isConfirmed || before.doubt !== copy.doubt) await report();
    const hasEnded = isInForce && guest?.status?.state === "Stopped";
    if (hasEnded && haveAllOfRun(await this.#inspect(copy.volumes), copy.run)) return void (await this.#discard(name));
    const disposition = isInForce ? "Wait" : dispositionOf(copy, guest, node, await this.#inspect(copy.volumes));
    const setAside = () => this.#setAside(copy).then((left) => left && { guest, copy: left });
    if (disposition === "SetAside") return setAside();
    if (disposition === "Discard") return void (await this.#discard(name));
    if (disposition === "Wait") return { guest, copy };
    const continues = continuesSession(guest, copy);
    const isOrderly =
      guest !== undefined && continues && read.isConfirmed && reason !== "TargetFailed" && reason !== "Renewing";
    const heldMs = await this.#heldBySource({ guest, copy });
    // The Guest is deleted, so the source node may never confirm having the synchronous writes. Make recovery points.
    if (heldMs === undefined && guest === undefined) return setAside();
    if (heldMs === undefined || (!isOrderly && heldMs < SOURCE_HOLDS_MS)) return { guest, copy };
    return copy.isPromoted || !continues ? setAside() : void (await this.#discard(name));
  }

  /** Whether this node's `DiskInventory.spec.remove` lists the guest of this synchronous copy. */
  async #isRemoved({ volumes }: SyncCopy): Promise<boolean> {
    const { client, namespace, node } = this.#parts;
    const { remove = [] } = (await client.get(DISK_INVENTORIES, { namespace, name: node }))?.spec ?? {};
    const first = (await this.#inspect(volumes)).find(({ exists }) => exists);
    return remove.some(({ vmid, uid }) => vmid === first?.id.vmid && uid === first.guest);
  }

  /** The stored state of the guest's synchronous copy, if its data are here. Finishes an interrupted `#applyClones`. */
  async #stored(name: string): Promise<SyncCopy | undefined> {
    const copy = (await this.#parts.syncCopies.all()).get(name);
    const { state } = (await this.#clones.observe()).find(({ id }) => id === copy?.id) ?? {};
    if (state === "Exported" || state === "Closed" || copy?.isPromoted) return copy;
    return copy?.use && (await this.#recordApplied(copy));
  }

  /**
   * For how many ms the source node has been both a corosync member and listing the guest's disks in its DiskInventory.
   * Undefined if either is not the case now.
   */
  async #heldBySource({ guest, copy }: Found): Promise<number | undefined> {
    const { caches, client, clock, corosync, namespace } = this.#parts;
    const [{ quorum }, sourceId] = [corosync, caches.node(copy.source)?.status?.nodeId];
    const isMember = quorum?.state === "Running" && quorum.members.some(({ nodeId }) => nodeId === sourceId);
    const holds =
      isMember && holdsWrites(await client.get(DISK_INVENTORIES, { namespace, name: copy.source }), guest, copy);
    const since = this.#heldSince.get(copy.guest) ?? clock.elapsedMs();
    if (holds) this.#heldSince.set(copy.guest, since);
    else this.#heldSince.delete(copy.guest);
    return holds ? clock.elapsedMs() - since : undefined;
  }

  /** Applies the synchronous writes to the copies, and makes them the guest's disks. @throws QuorateError NoSpace */
  async #applyClones(found: SyncCopy, stamp: Stamp): Promise<SyncCopy> {
    const { clock, log, report, syncCopies } = this.#parts;
    if (this.#awaitsSpace(found)) throw noSpace(this.#parts, found);
    const copy = { ...found, bases: basesOf(await this.#inspect(found.volumes)) };
    await syncCopies.set(copy.guest, copy);
    try {
      await this.#clones.applyClones(copy, () => stamp);
    } catch (error) {
      const { reason, message } = classify(error);
      if (reason === "NoSpace") {
        syncCopies.noSpaceAt.set(copy.guest, clock.elapsedMs());
        await report();
        throw noSpace(this.#parts, copy, error);
      }
      // If the clones are gone, only log it. This node then reports older data, and the CRM may recover elsewhere.
      if (reason !== "DataMissing") throw error;
      log.error({ guest: copy.guest }, `the synchronous copy is lost: ${message}`);
    }
    return this.#recordApplied(copy);
  }

  #awaitsSpace({ guest }: SyncCopy): boolean {
    const { clock, syncCopies } = this.#parts;
    return clock.elapsedMs() - (syncCopies.noSpaceAt.get(guest) ?? -Infinity) < AFTER_NO_SPACE_MS;
  }

  async #recordApplied(copy: SyncCopy): Promise<SyncCopy> {
    const promoted = { ...copy, isConfirmed: false, isPromoted: true } as const;
    await this.#removeClones(copy.guest);
    await this.#parts.syncCopies.set(copy.guest, promoted);
    await this.#parts.report();
    return promoted;
  }

  /**
   * Saves the synchronous writes as recovery points, and rolls the copies back to their last snapshots. Idempotent.
   * @returns the synchronous copy, if it cannot be saved until replication has replaced a missing volume
   */
  async #setAside(found: SyncCopy): Promise<SyncCopy | undefined> {
    const { clock, log, replication, storages, syncCopies } = this.#parts;
    this.#requireNoArrival(found.guest);
    let copy: SyncCopy = { ...found, isConfirmed: false, use: "RecoveryPoint" };
    if (!copy.isPromoted && !areCopies(await this.#inspect(copy.volumes), copy)) {
      if (found.use === copy.use) return copy;
      log.warn({ guest: copy.guest }, notSaved(this.#parts, copy).message);
      await syncCopies.set(copy.guest, copy);
      await this.#parts.report();
      return copy;
    }
    await replication.abortReceives(copy.volumes[0]?.vmid ?? 0);
    // Stamp the synchronous writes with the number of the guest run that made them. The volume's newest snapshot may
    // have a higher run number, which would make these old writes look like the guest's newest data.
    const stamp = { run: copy.run, sequence: 1, dataTime: rfc3339(copy.askedWallMs) };
    if (copy.isPromoted) await syncCopies.set(copy.guest, copy);
    else copy = await this.#applyClones(copy, stamp);
    for (const ref of copy.volumes) {
      const storage = storages.of(ref.storage)?.replication;
      await storage?.finishRecoveryPoint(ref);
      const [base] = (await this.#inspect([ref])).map((volume) => baseToRestore(volume, copy));
      if (base === undefined) continue;
      const kept = await storage?.rollBackWithRecoveryPoint(ref, base.job, base, clock.wallMs(), true);
      replication.onRecoveryPoint();
      log.warn({ guest: copy.guest, kept }, "the synchronous copy may have writes that the guest lacks, and is kept");
    }
    return void (await this.#discard(copy.guest));
  }

  #requireNoArrival(name: string): void {
    if (this.#parts.locks.isHeld(name, "Arrival"))
      throw new QuorateError("Locked", "a live migration writes to its copies");
  }

  async #discard(name: string): Promise<void> {
    const { syncCopies, report } = this.#parts;
    const copy = (await syncCopies.all()).get(name);
    this.#heldSince.delete(name);
    syncCopies.noSpaceAt.delete(name);
    if (copy) await syncCopies.set(name, undefined);
    await this.#removeClones(name);
    if (copy && !copy.isPromoted) await report();
  }

  /** Removes the clones that received synchronous writes. Undeletable leftovers do not block a guest start. */
  async #removeClones(name: string): Promise<void> {
    const session = await this.#session(name);
    if (session === undefined) return;
    await this.#clones.discard(session).catch(async (error: unknown) => {
      if ((await this.#session(name))?.state !== "Incomplete") throw error;
      this.#parts.log.warn({ guest: name }, `its synchronous clones are not removed yet: ${classify(error).message}`);
    });
  }

  async #session(name: string): Promise<TargetStatus | undefined> {
    return (await this.#clones.observe()).find(({ guest }) => guest === name);
  }

  async #read(name: string, cluster: Cluster | undefined): Promise<{ guest: Guest | undefined; reading: Reading }> {
    const { client, clock, host, namespace } = this.#parts;
    const { status = "", lastTransitionTime = "" } = findCondition(cluster, STORE_WENT_BACK) ?? {};
    const times = { askedAt: clock.elapsedMs(), askedWallMs: clock.wallMs() };
    const reading = { ...times, bootId: await host.bootId(), restores: `${status} ${lastTransitionTime}` };
    return { guest: await client.get(GUESTS, { namespace, name }), reading };
  }

  async #inspect(refs: readonly VolumeRef[]): Promise<VolumeState[]> {
    const states = await Promise.all(refs.map((ref) => this.#parts.storages.of(ref.storage)?.inspect([ref]) ?? []));
    return states.flat();
  }
}
