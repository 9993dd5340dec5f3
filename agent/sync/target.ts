import {
  CLUSTERS,
  type Cluster,
  findCondition,
  GUESTS,
  type Guest,
  STORE_WENT_BACK,
  syncInForce,
  syncJobOf,
} from "../../crds/index.ts";
import { classify, QuorateError } from "../../lib/errors.ts";
import { KeyedMutex } from "../runtime/index.ts";
import { type Stamp, stampOfRun } from "../storage/index.ts";
import { afterReading, type Reading, type SyncCopy, unconfirmedStamp } from "./copies.ts";
import type { Session, SyncExport, SyncTarget } from "./mechanics/index.ts";
import { type SyncParts, syncVolumes } from "./parts.ts";

/** The clones on this node. Each decision follows a quorum read of the record. */
export class Target {
  readonly #parts: SyncParts;
  readonly #clones: SyncTarget;
  readonly #turns = new KeyedMutex();

  constructor(parts: SyncParts, clones: SyncTarget) {
    this.#parts = parts;
    this.#clones = clones;
  }

  /** @param from the authenticated peer */
  prepare(from: string, session: Session): Promise<SyncExport> {
    const { node, caches, replication, syncCopies, report } = this.#parts;
    const { guest: name, id } = session;
    return this.#turns.run(name, async () => {
      const { guest, reading } = await this.#read(name, caches.cluster());
      const record = syncInForce(guest);
      const isAsked = record?.id === id && record.state === "Joining" && record.targetNodeName === node;
      if (!isAsked || guest?.status?.nodeName !== from || (await syncCopies.all()).get(name)?.id === id)
        throw new QuorateError("Aborted", `Guest "${name}" has no new session from ${from} to ${node} on record`);
      const network = syncJobOf(name, caches.jobs())?.spec.transfer.network ?? caches.cluster()?.spec.migration.network;
      const [address] = replication.addresses(network);
      if (address === undefined) throw new QuorateError("NetworkUnreachable", `${node} has no address in ${network}`);
      await this.#discard(name);
      const exported = await this.#clones.prepare(session, { ...syncVolumes(this.#parts, guest), address });
      await syncCopies.set(name, { ...session, ...reading, volumes: this.#volumesOf(guest), isConfirmed: true });
      void report();
      return exported;
    });
  }

  /** Confirms or discards the guest's clones. @returns whether it still has some */
  reconcile(name: string): Promise<boolean> {
    return this.#turns.run(name, async () => (await this.#check(name, this.#parts.caches.cluster())) !== undefined);
  }

  /**
   * Makes the clones the guest's disks, if they are on record as in sync. The guest must have no process anywhere, and
   * no run may be received.
   */
  async promote(name: string): Promise<void> {
    const { node, namespace, caches, client, log } = this.#parts;
    await this.#turns.run(name, async () => {
      const cluster = await client.get(CLUSTERS, { namespace, name: caches.cluster()?.metadata.name ?? "" });
      const { guest, copy } = (await this.#check(name, cluster)) ?? {};
      if (copy === undefined) return;
      if (guest?.status?.nodeName !== node) throw new QuorateError("WrongNode", `Guest "${name}" has left ${node}`);
      const stamp = await this.#stampFor(guest, copy);
      try {
        if (stamp !== undefined) await this.#clones.promote(copy, () => stamp);
        log.info({ guest: name, isConfirmed: copy.isConfirmed, stamp }, "the synchronous session has ended here");
      } catch (error) {
        // Without its clones, the node reports its snapshots, and the guest is placed again.
        if (classify(error).reason !== "DataMissing") throw error;
        log.error({ guest: name }, `the synchronous copy is lost: ${classify(error).message}`);
      }
      await this.#discard(name);
    });
  }

  /** Undefined: the snapshots are to be used. */
  async #stampFor(guest: Guest, copy: SyncCopy): Promise<Stamp | undefined> {
    const { clock, storages } = this.#parts;
    const record = syncInForce(guest);
    if (record?.state !== "InSync") return undefined;
    const stamps: (Stamp | undefined)[] = [];
    for (const ref of storages.replicatedVolumes(guest))
      if (copy.volumes.includes(`${ref.storage}/${ref.volume}`))
        stamps.push((await storages.of(ref.storage)?.inspect([ref]))?.[0]?.versions.at(-1)?.stamp);
    const [newest] = stamps;
    if (newest === undefined || newest.run !== record.run || stamps.every((each) => each?.final)) return undefined;
    // An own disk with the stamp of a run has all that this run wrote.
    return copy.isConfirmed ? stampOfRun(newest.run, clock.wallMs()) : unconfirmedStamp(copy, newest);
  }

  /** @returns undefined if no clones are left */
  async #check(name: string, cluster: Cluster | undefined): Promise<{ guest: Guest; copy: SyncCopy } | undefined> {
    const { clock, syncCopies, report } = this.#parts;
    const before = (await syncCopies.all()).get(name);
    const { state = "Incomplete" } = (await this.#clones.observe()).find(({ id }) => id === before?.id) ?? {};
    if (before !== undefined && (state === "Exported" || state === "Closed")) {
      const { guest, reading } = await this.#read(name, cluster);
      const copy = afterReading(before, reading, clock.elapsedMs());
      if (guest !== undefined && syncInForce(guest)?.id === copy.id) {
        if (before.isConfirmed) await syncCopies.set(name, copy);
        if (before.isConfirmed !== copy.isConfirmed) await report();
        return { guest, copy };
      }
    }
    await this.#discard(name);
    return undefined;
  }

  /** It completes a promotion that was interrupted. */
  async #discard(name: string): Promise<void> {
    const { syncCopies, report } = this.#parts;
    const hadCopy = (await syncCopies.all()).has(name);
    if (hadCopy) await syncCopies.set(name, undefined);
    for (const session of await this.#clones.observe()) if (session.guest === name) await this.#clones.discard(session);
    if (hadCopy) await report();
  }

  async #read(name: string, cluster: Cluster | undefined): Promise<{ guest: Guest | undefined; reading: Reading }> {
    const { client, clock, host, namespace } = this.#parts;
    const { status = "", lastTransitionTime = "" } = findCondition(cluster, STORE_WENT_BACK) ?? {};
    const times = { askedAt: clock.elapsedMs(), askedWallMs: clock.wallMs() };
    const reading = { ...times, bootId: await host.bootId(), restores: `${status} ${lastTransitionTime}` };
    return { guest: await client.get(GUESTS, { namespace, name }), reading };
  }

  #volumesOf(guest: Guest): string[] {
    return this.#parts.storages.replicatedVolumes(guest).map(({ storage, volume }) => `${storage}/${volume}`);
  }
}
