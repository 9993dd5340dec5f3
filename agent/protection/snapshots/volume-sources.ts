/**
 * Creates the disks of volumes that have a `source` (a backup, snapshot or recovery point) in the background. The guest
 * gets such a volume only once `status.volumeSources` reports it as Filled on the guest's node.
 */
import { isDeepStrictEqual } from "node:util";
import {
  GUESTS,
  type Guest,
  type GuestVolume,
  isNewestOn,
  isNewVolume,
  placedVolumes,
  unusedVolumes,
  type VolumeSource,
  wasNeverUsed,
} from "../../../crds/index.ts";
import { classify, QuorateError } from "../../../lib/errors.ts";
import { boolean, PATHS, record, runReconciler, StateFile, text } from "../../runtime/index.ts";
import type { VolumeRef, VolumeState } from "../../storage/drivers/index.ts";
import type { SnapshotParts } from "./parts.ts";
import { lacksDisks, ownerOf } from "./sources.ts";
import {
  definitionOfVolume,
  type FillParts,
  fillVolume,
  readerOf,
  requireFit,
  storageHere,
  type VolumeOrder,
  VolumeTooSmall,
} from "./volume-fill.ts";
import { SourcesStatus, type State, statusOf } from "./volume-status.ts";

export type VolumeSourcesOptions = FillParts & Pick<SnapshotParts, "caches" | "clock" | "locks" | "log">;

/**
 * A file on the host that tracks the creation of a disk from a volume's `source`, until the guest uses the volume.
 * Cleanup destroys only disks that have such a file.
 */
interface VolumeFill {
  readonly guest: string;
  readonly uid: string;
  readonly ref: VolumeRef;
  readonly source: VolumeSource;
  /** The volume being copied. Its snapshot is opened for reading, and must be closed even after a crash. */
  readonly from?: VolumeRef;
  readonly isDone: boolean;
}

type Report = (state: State) => Promise<void>;

export const FILL = new StateFile<VolumeFill>(
  record({ guest: text, uid: text, ref: record({ volume: text, storage: text }), source: record({}), isDone: boolean }),
  { use: undefined },
);
const PROGRESS_MS = 3_000;

export class VolumeSources {
  readonly #options: VolumeSourcesOptions;
  /** The progress of each disk that is created from a volume's `source`, by the path of its state file. */
  readonly #fills = new Map<string, VolumeFill>();

  constructor(options: VolumeSourcesOptions) {
    this.#options = options;
  }

  run(signal: AbortSignal): Promise<void> {
    const { caches, host, namespace } = this.#options;
    const fingerprints = () => {
      const found = new Map([...this.#fills.values()].map(({ uid }) => [uid, "gone"]));
      for (const guest of caches.guests()) {
        const { metadata: { uid = "", generation } = {}, spec, status = {} } = guest;
        if (!found.has(uid) && !spec.volumes?.some(({ source }) => source) && !status.volumeSources?.length) continue;
        const filled = status.volumeSources?.filter(({ state }) => state === "Filled") ?? [];
        found.set(
          uid,
          JSON.stringify([generation, status.nodeName, status.lastNodeName, status.vmid, status.volumes, filled]),
        );
      }
      return found;
    };
    const prepare = async () => {
      for (const fill of await FILL.readAll(host, PATHS.volumeSources, namespace))
        this.#fills.set(this.#file(fill), fill);
    };
    const cancels = (uid: string) =>
      this.#fillsOf(uid).some((fill) => !fill.isDone && !this.#isWanted(fill, caches.guest(fill.guest)));
    const reconcile = (uid: string, abort: AbortSignal) => this.#reconcile(uid, abort);
    const work = { name: "volume-sources", transfersData: true, prepare, fingerprints, cancels, reconcile };
    return runReconciler(this.#options, work, signal);
  }

  async #reconcile(uid: string, signal: AbortSignal): Promise<void> {
    const { caches, client, namespace, node } = this.#options;
    const cached = caches.guests().find(({ metadata }) => metadata.uid === uid);
    const isHere = (guest?: Guest): guest is Guest =>
      guest?.metadata.uid === uid && guest.status?.nodeName === node && guest.status.vmid !== undefined;
    // Read the Guest uncached: a stale status could show a volume as unfilled or unused when the guest already uses it.
    const guest = isHere(cached) ? await client.get(GUESTS, { namespace, name: cached.metadata.name }) : undefined;
    const failures: unknown[] = [];
    const attempt = (work: Promise<void>) => work.catch((error: unknown) => void failures.push(error));
    const status = isHere(guest) && !lacksDisks(guest) ? new SourcesStatus(this.#options, guest) : undefined;
    await status?.write();
    for (const fill of this.#fillsOf(uid)) await attempt(this.#tidy(fill));
    for (const volume of status?.volumes ?? [])
      if (guest && status && wasNeverUsed(guest, volume.name))
        await attempt(this.#serve(guest, volume, status, signal));
    if (failures.length > 0) throw failures[0];
  }

  async #serve(guest: Guest, { name, source = {} }: GuestVolume, status: SourcesStatus, signal: AbortSignal) {
    const report: Report = (state) => status.set(name, state);
    try {
      signal.throwIfAborted();
      const ref = definitionOfVolume(guest, name, this.#options.namespace);
      const { name: guestName, uid = "" } = guest.metadata;
      const id = { vmid: ref.vmid, volume: name, storage: ref.storage };
      const fill = { guest: guestName, uid, ref: id, source, isDone: false };
      if (!(await this.#isFilled(guest, fill))) await this.#fill(fill, { guest, ref, source, signal }, report);
      await report({ state: "Filled" });
    } catch (error) {
      signal.throwIfAborted();
      const { reason, message, class: kind } = classify(error);
      const size = error instanceof VolumeTooSmall && { requiredSize: error.requiredSize };
      const state = kind === "transient" ? "Filling" : "Failed";
      await report({ state, reason, message: message.slice(0, 1024), ...size });
      throw error;
    }
  }

  /**
   * Whether the volume's disk already exists with all the data of its `source`.
   * @throws QuorateError `NameTaken` for a disk of unknown origin, which may hold the guest's writes
   */
  async #isFilled(guest: Guest, fill: VolumeFill): Promise<boolean> {
    const storage = storageHere(this.#options, fill.ref.storage);
    const known = this.#fills.get(this.#file(fill));
    if (known !== undefined && !(known.isDone && this.#isWanted(known, guest)))
      throw new QuorateError("Locked", "the disk of an earlier attempt is not removed yet; see the log of the agent");
    const [disk] = await storage.inspect([fill.ref]);
    if (disk?.exists !== true) return false;
    if (unusedVolumes(guest).has(fill.ref.volume) && (await ownerOf(storage, fill.ref)) === fill.uid) {
      if (disk.replicaOf !== undefined) await this.#takeOver(guest, fill, disk);
      return true;
    }
    const reported = statusOf(guest, fill.ref.volume);
    const isReported = reported?.state === "Filled" && (storage.shared || reported.nodeName === this.#options.node);
    if (known !== undefined || (isReported && (await ownerOf(storage, fill.ref)) === fill.uid)) return true;
    throw new QuorateError(
      "NameTaken",
      `a disk of this name exists on ${this.#options.node}; choose another name, or remove the source to use that disk`,
    );
  }

  /**
   * Turns this node's copy of a new volume into its disk, if the guest moved here before the volume was attached. The
   * guest has never written to it, so the copy still equals the volume's `source`.
   */
  async #takeOver(guest: Guest, fill: VolumeFill, { versions }: VolumeState): Promise<void> {
    // Wait until the guest has started on this node. That start would replace the new volume's disk, because its run
    // number differs from that of the guest's other disks.
    if (!isNewestOn(this.#options.node, guest, fill.ref.volume))
      throw new QuorateError("Locked", "its copy is used once the guest has started on this node");
    using _lock = await this.#lock(fill);
    const storage = storageHere(this.#options, fill.ref.storage);
    await storage.replication?.stamp(fill.ref, versions.at(-1)?.stamp);
    await storage.activate(fill.ref, fill.uid);
  }

  async #fill(fill: VolumeFill, order: Omit<VolumeOrder, "check" | "onProgress">, report: Report): Promise<void> {
    const { caches, clock, locks } = this.#options;
    const { shared } = storageHere(this.#options, fill.ref.storage);
    using lock = await this.#lock(fill, order.signal);
    // Release the guest's lock when another operation requests it, although filling the volume continues. On shared
    // storage, do so only for a guest start: a migration must wait until the volume is filled.
    lock.signal.addEventListener("abort", () => {
      if (!shared || locks.waiting(fill.guest).some(({ operation }) => operation === "Start")) lock.release();
    });
    let reportedMs = 0;
    const reportProgress = (message: string) => {
      reportedMs = clock.elapsedMs();
      report({ state: "Filling", message }).catch(() => {});
    };
    const watched: VolumeOrder = {
      ...order,
      signal: lock.signal,
      check: (...offer) => {
        requireFit(order, ...offer);
        reportProgress("copying");
      },
      onProgress: (bytes, total) => {
        if (clock.elapsedMs() - reportedMs >= PROGRESS_MS)
          reportProgress(`downloading, ${Math.floor((100 * bytes) / (total || 1))} %`);
      },
    };
    await this.#keep(fill);
    try {
      if (!this.#isWanted(fill, caches.guest(fill.guest))) throw new QuorateError("Locked", "the Guest has changed");
      await fillVolume(this.#options, watched, (from) => this.#keep({ ...fill, from }));
    } catch (error) {
      const cause =
        lock.signal.aborted && new QuorateError("Locked", `${classify(lock.signal.reason).message}; it is retried`);
      lock.release();
      await this.#tidy(this.#fills.get(this.#file(fill)) ?? fill).catch(() => {});
      throw cause || error;
    }
    await this.#keep({ ...fill, isDone: true });
  }

  /**
   * Removes the leftovers of copying a volume's `source` to a new disk. Also destroys that disk if the guest will not
   * use it, as when the copying was cancelled.
   */
  async #tidy(fill: VolumeFill): Promise<void> {
    const { caches, client, host, namespace, node, sets } = this.#options;
    const { ref, uid } = fill;
    const cached = caches.guest(fill.guest);
    if (fill.isDone && this.#isWanted(fill, cached)) return;
    // Lock the guest, so that no concurrent start uses the disk that may be destroyed below.
    using _lock = cached?.status?.nodeName === node ? await this.#lock(fill) : undefined;
    const found = await client.get(GUESTS, { namespace, name: fill.guest });
    const guest = found?.metadata.uid === uid ? found : undefined;
    const reported = statusOf(guest, ref.volume);
    const isFilledOn = reported?.state === "Filled" ? reported.nodeName : undefined;
    const wasAttached = guest !== undefined && !isNewVolume(guest, ref.volume);
    const isHere = guest?.status?.nodeName === node;
    const isPlainVolume = guest?.spec.volumes?.some(({ name, source }) => name === ref.volume && !source) === true;
    // Keep a disk that was filled from its `source` but not attached yet. Even a guest that has moved may return to it.
    if (fill.isDone && !wasAttached && (isFilledOn === node || this.#isWanted(fill, guest))) return;
    const storage = storageHere(this.#options, ref.storage);
    const [{ versions = [], stamp = undefined, replicaOf = undefined } = {}] = await storage.inspect([ref]);
    const isUntouched = versions.length === 0 && stamp === undefined && replicaOf === undefined;
    // If another node has created this volume, the local disk is a duplicate that would block replication to this node.
    const isSuperseded = !storage.shared && (isFilledOn ?? node) !== node;
    // Filling the disk from its `source` was interrupted, and the guest never used it, so destroying it loses nothing.
    const isHalfMade = !fill.isDone && guest !== undefined && wasNeverUsed(guest, ref.volume);
    const isKept = fill.isDone && (guest === undefined || (isHere && isPlainVolume));
    const isUnused = wasAttached && !isHalfMade ? isSuperseded : !isKept && (isHere || !storage.shared);
    if (isUntouched && isUnused && ((await ownerOf(storage, ref)) ?? uid) === uid) await storage.destroy?.(ref);
    if (fill.from !== undefined) await sets.close([fill.from], readerOf(uid));
    await host.removeFile(this.#file(fill));
    this.#fills.delete(this.#file(fill));
  }

  #isWanted({ uid, ref, source }: VolumeFill, guest: Guest | undefined): boolean {
    if (guest?.metadata.uid !== uid || guest.status?.nodeName !== this.#options.node) return false;
    const volume = placedVolumes(guest).find(({ name }) => name === ref.volume);
    const isSame = volume?.storageName === ref.storage && isDeepStrictEqual(volume.source, source);
    return isSame && wasNeverUsed(guest, ref.volume);
  }

  /** Locks the guest against an in-place Restore, which would download into the same scratch folder. */
  #lock({ guest, ref }: VolumeFill, signal?: AbortSignal) {
    return this.#options.locks.acquire(
      guest,
      { operation: "RestoreDownload", name: `of volume ${ref.volume}` },
      signal,
    );
  }

  async #keep(fill: VolumeFill): Promise<void> {
    await FILL.write(this.#options.host, this.#file(fill), fill);
    this.#fills.set(this.#file(fill), fill);
  }

  #fillsOf(uid: string): VolumeFill[] {
    return [...this.#fills.values()].filter((fill) => fill.uid === uid);
  }

  #file({ uid, ref }: VolumeFill): string {
    return `${PATHS.volumeSources}/${this.#options.namespace}.${uid}.${ref.volume}.json`;
  }
}
