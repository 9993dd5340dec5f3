import { type Guest, MIRROR_ANNOTATION } from "../../crds/index.ts";
import { TaskRunner } from "../../kube/index.ts";
import { classify, QuorateError } from "../../lib/errors.ts";
import { SourceTurns } from "../replication/index.ts";
import { list, PATHS, record, StateFile, text } from "../runtime/index.ts";
import { isNeeded, ownerId } from "../storage/index.ts";
import type { MirrorParts } from "./parts.ts";
import { heldOf, isOwn } from "./roles.ts";
import { driverOf } from "./volumes.ts";

/** A GuestMirror that a Mirror still wants is back within seconds, and needs its snapshots. */
const GRACE_MS = 30_000;

/** The uids of the guests that were seen mirrored. Without it, their snapshots stay. */
const SEEN = new StateFile<{ guests: readonly string[] }>(record({ guests: list(text) }), { use: undefined });
const SAVE = "save";

/**
 * Removes the snapshots of a mirror that has ended from the disks of a guest here. They would hold old data for ever.
 * It must have seen the end: objects that are only missing may be lost.
 */
export class Endings {
  readonly #parts: MirrorParts;
  readonly #tasks: TaskRunner;
  /** By the uid of a Guest: when it was last seen mirrored, on the clock's elapsedMs. */
  readonly #seen = new Map<string, number>();
  /** The uids in the file. Undefined until it is read. */
  #saved: readonly string[] | undefined;

  constructor(parts: MirrorParts) {
    this.#parts = parts;
    this.#tasks = new TaskRunner({ name: "mirror-endings", clock: parts.clock });
  }

  reconcile(): void {
    const { caches, clock, node, mirror } = this.#parts;
    const here = caches.guests().filter(({ status }) => status?.nodeName === node && status.lastNodeName === node);
    for (const uid of this.#seen.keys()) if (!here.some(({ metadata }) => metadata.uid === uid)) this.#seen.delete(uid);
    for (const guest of here) {
      const { name, uid = "", annotations } = guest.metadata;
      const seenMs = this.#seen.get(uid) ?? Number.POSITIVE_INFINITY;
      if (annotations?.[MIRROR_ANNOTATION] !== undefined) this.#seen.set(uid, clock.elapsedMs());
      else if (clock.elapsedMs() - seenMs >= GRACE_MS && !mirror(name) && this.#tasks.isDue(uid, `${seenMs}`))
        this.#tasks.start(uid, `${seenMs}`, (_, failures) => this.#forget(guest, failures));
    }
    void this.#tasks.cancelAll((key) => key !== SAVE && !this.#seen.has(key));
    const change = JSON.stringify([this.#saved, [...this.#seen.keys()]]);
    if (this.#tasks.isDue(SAVE, change)) this.#tasks.start(SAVE, change, () => this.#save());
  }

  close(): Promise<void> {
    return this.#tasks.cancelAll();
  }

  /** The first call takes over what an earlier agent has seen. */
  async #save(): Promise<void> {
    const { host, clock, namespace } = this.#parts;
    const path = `${PATHS.mirrored}/${namespace}.json`;
    if (this.#saved === undefined) {
      this.#saved = (await SEEN.read(host, path))?.guests ?? [];
      for (const uid of this.#saved) this.#seen.set(uid, clock.elapsedMs());
    }
    const guests = [...this.#seen.keys()].sort();
    if (guests.join() === this.#saved.join()) return;
    await host.folders.make(PATHS.mirrored, 0o700);
    await SEEN.write(host, path, { guests });
    this.#saved = guests;
  }

  async #forget(guest: Guest, failures: number): Promise<void> {
    const { host, locks, log, node, storages, replication: ofNode } = this.#parts;
    const [{ name, uid = "" }, vmid] = [guest.metadata, guest.status?.vmid ?? 0];
    const job = ownerId(vmid, "mirror");
    const { nodes, mayHave } = ofNode.surroundings(vmid);
    const others = { counts: (each: string) => each !== node && nodes.includes(each), mayHave };
    using _lock = await locks.acquire(name, { operation: "Mirror", timeoutMs: 0 });
    const turns = SourceTurns.of(host, vmid);
    const kept: string[] = [];
    try {
      await turns.take(async () => {
        const volumes = storages.replicatedVolumes(guest).filter(({ storage }) => storages.of(storage)?.replication);
        for (const { volume, state } of (await heldOf(volumes, this.#parts)).filter(isOwn)) {
          const { replication } = driverOf(this.#parts, volume);
          // One may be the only base of another node's copy.
          const old = state.versions.filter((version) => version.job === job && !isNeeded(version, state, others));
          kept.push(...(await replication.discard(volume, job, turns.unused(old))).kept);
          await replication.moveCursor?.(volume, undefined, state.cursors?.filter((one) => one.job === job) ?? []);
        }
      });
      if (kept.length > 0) throw new QuorateError("Locked", `a RecoveryPoint or a hold depends on ${kept[0]}`);
      this.#seen.delete(uid);
    } catch (error) {
      log[failures === 0 ? "warn" : "debug"](
        { guest: name },
        `the snapshots of its ended mirror stay for the moment: ${classify(error).message}`,
      );
      throw error;
    }
  }
}
