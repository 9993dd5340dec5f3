import { classify, QuorateError } from "../../../../lib/errors.ts";
import { diskAt, guestId } from "../../../guests/drivers/index.ts";
import { KeyedMutex, list, mapSettled, PATHS, record, StateFile, text } from "../../../runtime/index.ts";
import {
  type GuestVolume,
  newestOfCopy,
  type Stamp,
  type VolumeRef,
  type VolumeState,
} from "../../../storage/drivers/index.ts";
import { type SyncParts, statesOf, storageOf } from "./parts.ts";
import type { CloneUsage, PrepareOptions, Session, SyncExport, SyncTarget, TargetStatus } from "./types.ts";

interface Journal extends Session, Pick<PrepareOptions, "disks" | "others"> {
  /** Until `Promoting`, applying the synchronous writes to the copies can be undone. After that it must complete. */
  readonly state: TargetStatus["state"];
  /** The stamps that the copies get when they become the guest's disks, by volume name. */
  readonly stamps?: Readonly<Record<string, Stamp | undefined>> | undefined;
}

const VOLUMES = list(record({ volume: text, storage: text }));
export const JOURNAL = new StateFile<Journal>(
  record({ guest: text, id: text, state: text, disks: VOLUMES, others: VOLUMES }),
  { remedy: "It lists the disks of a synchronous copy. Remove it once the guest runs on another host" },
);

/** The receiving end of synchronous replication on a real host: exports writable clones of the copies over NBD. */
export class HostSyncTarget implements SyncTarget {
  readonly #parts: SyncParts;
  readonly #mutex = new KeyedMutex();

  constructor(parts: SyncParts) {
    this.#parts = parts;
  }

  prepare({ guest, id }: Session, { disks, others, address }: PrepareOptions): Promise<SyncExport> {
    const parts = this.#parts;
    return this.#with(guest, async (earlier) => {
      if (earlier !== undefined)
        throw new QuorateError("Locked", `guest "${guest}" still has the synchronous copy ${earlier.id} on this host`);
      if (disks[0] === undefined) throw new QuorateError("NotSupported", `guest "${guest}" has no replicated disk`);
      (await statesOf(parts, [...disks, ...others])).forEach(newestOfCopy);
      const journal = await this.#save({ guest, id, disks, others, state: "Incomplete" });
      const clones = [];
      for (const ref of disks) {
        const { version, scratch, ...clone } = await storageOf(parts, ref).clones.create(ref);
        clones.push({ ...(await diskAt(parts.host, ref.volume, clone)), version, scratch });
      }
      const endpoint = await parts.drivers.sync.exports.open(this.#key(guest), disks[0].vmid, clones, address);
      await this.#save({ ...journal, state: "Exported" });
      return { ...endpoint, versions: Object.fromEntries(clones.map(({ volume, version }) => [volume, version])) };
    });
  }

  async observe(): Promise<TargetStatus[]> {
    const { host, namespace, drivers } = this.#parts;
    return mapSettled(await JOURNAL.readAll(host, PATHS.syncTargets, namespace), async (journal) => {
      const { guest, id, state, others } = journal;
      const hasEnded = state === "Exported" && !(await drivers.sync.exports.isOpen(this.#key(guest)));
      return { guest, id, state: hasEnded ? "Closed" : state, others, volumes: volumesOf(journal) };
    });
  }

  applyClones(
    { guest, id }: Session,
    stampOf: (copy: VolumeState) => Stamp | undefined,
    added: readonly VolumeRef[] = [],
  ): Promise<void> {
    return this.#with(guest, async (found) => {
      const isNew = ({ volume }: VolumeRef) => !found?.others.some((ref) => ref.volume === volume);
      const journal = found && { ...found, others: [...found.others, ...added.filter(isNew)] };
      if (journal?.id !== id || journal.state === "Incomplete")
        throw new QuorateError("DataMissing", `guest "${guest}" has no synchronous copy ${id} on this host`);
      if (journal.state === "Promoted") return;
      if (journal.state === "Promoting") return this.#takeOver(journal);
      await this.#parts.drivers.sync.exports.close(this.#key(guest));
      const copies = await statesOf(this.#parts, volumesOf(journal));
      copies.forEach(newestOfCopy);
      const stamps = Object.fromEntries(copies.map((copy) => [copy.id.volume, stampOf(copy)]));
      await this.#takeOver(await this.#save({ ...journal, stamps, state: "Closed" })).catch(async (error: unknown) => {
        // If applying the synchronous writes to the copies has filled the pool, undo it: other guests need the space.
        if (classify(error).reason === "NoSpace") await this.#unstage(guest).catch(() => {});
        throw error;
      });
    });
  }

  seal({ guest, id }: Session): Promise<void> {
    return this.#with(guest, async (journal) => {
      if (journal?.id !== id || (journal.state === "Closed" && !journal.stamps)) return;
      await this.#parts.drivers.sync.exports.close(this.#key(guest));
      if (journal.state === "Exported") await this.#save({ ...journal, state: "Closed" });
      if (journal.state === "Promoting") await this.#takeOver(journal);
      await this.#unstage(guest);
    });
  }

  async keep(volumes: readonly GuestVolume[], wallMs: number): Promise<void> {
    for (const ref of volumes) await storageOf(this.#parts, ref).clones.keep(ref, ref.guest, wallMs);
  }

  async usage({ guest }: Session): Promise<CloneUsage> {
    let [freeBytes, stagedBytes] = [Number.MAX_SAFE_INTEGER, 0];
    let warning: string | undefined;
    for (const ref of (await JOURNAL.read(this.#parts.host, this.#file(guest)))?.disks ?? []) {
      const { clones, incoming } = storageOf(this.#parts, ref);
      freeBytes = Math.min(freeBytes, await incoming.freeBytes());
      stagedBytes += (await clones.stagedBytes?.(ref)) ?? 0;
      warning ??= await clones.whyNotDurable?.();
    }
    return { freeBytes, stagedBytes, ...(warning && { warning }) };
  }

  async discard({ guest, id }: Session): Promise<void> {
    const parts = this.#parts;
    await this.seal({ guest, id });
    await this.#with(guest, async (journal) => {
      if (journal?.id !== id) return;
      await this.#save({ ...journal, state: "Incomplete" });
      for (const ref of journal.disks) await storageOf(parts, ref).clones.remove(ref);
      await parts.host.removeFile(this.#file(guest));
    });
  }

  async #unstage(guest: string): Promise<void> {
    const journal = await JOURNAL.read(this.#parts.host, this.#file(guest));
    if (journal?.state !== "Closed" || !journal.stamps) return;
    for (const ref of volumesOf(journal)) await storageOf(this.#parts, ref).incoming.drop(ref);
    await this.#save({ ...journal, stamps: undefined });
  }

  /**
   * Turns the synchronous copy into the guest's disks. It writes the data of all volumes before committing any, so that
   * running out of space can be undone for all of them.
   */
  async #takeOver(journal: Journal): Promise<void> {
    const [parts, volumes] = [this.#parts, volumesOf(journal)];
    await mapSettled(volumes, async (ref) => {
      const { driver, clones, incoming } = storageOf(parts, ref);
      const [state] = await driver.inspect([ref]);
      if (state?.replicaOf === undefined) return;
      if (journal.disks.includes(ref)) return await clones.stage(ref);
      await incoming.drop(ref);
      await incoming.open(ref, newestOfCopy(state).id);
    });
    await this.#save({ ...journal, state: "Promoting" });
    await mapSettled(volumes, (ref) => storageOf(parts, ref).incoming.keep(ref, journal.stamps?.[ref.volume]));
    const left = (await statesOf(parts, volumes)).find(({ replicaOf }) => replicaOf !== undefined);
    if (left !== undefined)
      throw new QuorateError("Locked", `volume "${left.id.volume}" changed while it was taken over; try again`);
    await this.#save({ ...journal, state: "Promoted" });
  }

  #with<T>(guest: string, work: (journal: Journal | undefined) => Promise<T>): Promise<T> {
    return this.#mutex.run(guest, async () => work(await JOURNAL.read(this.#parts.host, this.#file(guest))));
  }

  async #save(journal: Journal): Promise<Journal> {
    await JOURNAL.write(this.#parts.host, this.#file(journal.guest), journal);
    return journal;
  }

  #file(guest: string): string {
    return `${PATHS.syncTargets}/${guestId(this.#key(guest))}.json`;
  }

  #key(name: string) {
    return { namespace: this.#parts.namespace, name };
  }
}

function volumesOf({ disks, others }: Journal): VolumeRef[] {
  return [...disks, ...others];
}
