import { type Guest, guestsBoundTo, MIRROR_ANNOTATION, missingRecordHold } from "../../crds/index.ts";
import { classify, QuorateError } from "../../lib/errors.ts";
import { TaskRunner } from "../../lib/kube/index.ts";
import { SnapshotMutex } from "../replication/jobs/index.ts";
import { isNeeded, mirrorEpochOn, ownerId } from "../storage/drivers/index.ts";
import type { MirrorParts } from "./parts.ts";
import { heldOf, isOwn } from "./roles.ts";
import { SeenGuests } from "./seen-guests.ts";
import { driverOf } from "./volumes.ts";

/** How long a deleted GuestMirror's snapshots are kept, so that a recreated GuestMirror needs no full transfer. */
const GRACE_MS = 30_000;

/**
 * Frees the space of a mirror's local snapshots after its GuestMirror is deleted. Acts only on guests that this node
 * has seen mirrored, because a GuestMirror can also be missing after Kubernetes has lost its objects.
 */
export class Endings {
  readonly #parts: MirrorParts;
  readonly #tasks: TaskRunner;
  readonly #mirrored: SeenGuests;

  constructor(parts: MirrorParts) {
    this.#parts = parts;
    this.#tasks = new TaskRunner({ name: "mirror-endings", clock: parts.clock });
    this.#mirrored = new SeenGuests(parts);
  }

  reconcile(): void {
    const { caches, clock, node, mirror } = this.#parts;
    const { seenAt } = this.#mirrored;
    const here = guestsBoundTo(node, caches.guests()).filter(({ status }) => status?.lastNodeName === node);
    for (const uid of seenAt.keys()) if (!here.some(({ metadata }) => metadata.uid === uid)) seenAt.delete(uid);
    for (const guest of here) {
      const { name, uid = "", annotations } = guest.metadata;
      const seenMs = seenAt.get(uid) ?? Number.POSITIVE_INFINITY;
      if (annotations?.[MIRROR_ANNOTATION] !== undefined) seenAt.set(uid, clock.elapsedMs());
      else if (clock.elapsedMs() - seenMs >= GRACE_MS && !mirror(name) && this.#tasks.isDue(uid, `${seenMs}`))
        this.#tasks.start(uid, `${seenMs}`, (_, failures) => this.#forget(guest, failures));
    }
    void this.#tasks.cancelAll((uid) => !seenAt.has(uid));
    this.#mirrored.reconcile();
  }

  async close(): Promise<void> {
    await Promise.all([this.#tasks.cancelAll(), this.#mirrored.close()]);
  }

  async #forget(guest: Guest, failures: number): Promise<void> {
    const { host, locks, log, node, storages, replication: ofNode } = this.#parts;
    const [{ name, uid = "" }, vmid] = [guest.metadata, guest.status?.vmid ?? 0];
    const job = ownerId(vmid, "mirror");
    const { nodes, mayHave } = ofNode.retentionScope(vmid);
    const others = { counts: (each: string) => each !== node && nodes.includes(each), mayHave };
    using _lock = await locks.acquire(name, { operation: "Mirror", timeoutMs: 0 });
    const snapshotMutex = SnapshotMutex.of(host, vmid);
    const kept: string[] = [];
    try {
      await snapshotMutex.take(async () => {
        const volumes = storages.replicatedVolumes(guest).filter(({ storage }) => storages.of(storage)?.replication);
        const held = await heldOf(volumes, this.#parts);
        const current = this.#parts.ledger.withoutSpentReleases(guest);
        // The GuestMirror and the Guest's mirror annotation can both be lost. Refuse to delete the mirror's
        // snapshots then: only they still show that the guest may be running at the peer site.
        const hold = missingRecordHold(current, undefined, mirrorEpochOn(held.map(({ state }) => state)));
        if (hold !== undefined) throw new QuorateError("Locked", hold.message);
        for (const { volume, state } of held.filter(isOwn)) {
          const { replication } = driverOf(this.#parts, volume);
          // Keep any snapshot that is the only incremental base of another node's copy.
          const old = state.versions.filter((snapshot) => snapshot.job === job && !isNeeded(snapshot, state, others));
          kept.push(...(await replication.discard(volume, job, snapshotMutex.unused(old))).kept);
          await replication.moveCursor?.(volume, undefined, state.cursors?.filter((one) => one.job === job) ?? []);
        }
      });
      if (kept.length > 0) throw new QuorateError("Locked", `a RecoveryPoint or a hold depends on ${kept[0]}`);
      this.#mirrored.seenAt.delete(uid);
    } catch (error) {
      log[failures === 0 ? "warn" : "debug"](
        { guest: name },
        `the snapshots of its ended mirror stay for the moment: ${classify(error).message}`,
      );
      throw error;
    }
  }
}
