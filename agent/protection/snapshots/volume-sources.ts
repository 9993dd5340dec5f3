/**
 * Fills volumes from their `source` in the background. `volumesOf` omits a volume until it is reported as Filled on the
 * guest's node. After that, it is a new volume whose disk already exists.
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

/** The host's record of a fill, kept until the guest has the volume. Cleanup destroys only disks with a record. */
interface VolumeFill {
  readonly guest: string;
  readonly uid: string;
  readonly ref: VolumeRef;
  readonly source: VolumeSource;
  /** The source volume, whose snapshot may still need closing. */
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
  /** The records of fills, by file path. */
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
    // The cache may not show the last status write, or a start of the guest.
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
   * Whether the volume already has a completely filled disk.
   * @throws QuorateError `NameTaken` for a disk of unknown origin, which may hold data that a restored status omits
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
   * Uses this node's copy as the volume's disk, after the guest moved while the volume awaited hot-plug. Nothing has
   * written to it, so any copy equals the source.
   */
  async #takeOver(guest: Guest, fill: VolumeFill, { versions }: VolumeState): Promise<void> {
    // A start from copies would replace this disk if its run number differs from theirs.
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
    // Copying cannot be interrupted, so release the lock early. Only a move on shared storage must wait for the copy.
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

  /** Forgets a fill that has ended, and destroys its disk unless a guest has used it or may do so. */
  async #tidy(fill: VolumeFill): Promise<void> {
    const { caches, client, host, namespace, node, sets } = this.#options;
    const { ref, uid } = fill;
    const cached = caches.guest(fill.guest);
    if (fill.isDone && this.#isWanted(fill, cached)) return;
    // Lock out a start that read the spec while the volume was still in it.
    using _lock = cached?.status?.nodeName === node ? await this.#lock(fill) : undefined;
    const found = await client.get(GUESTS, { namespace, name: fill.guest });
    const guest = found?.metadata.uid === uid ? found : undefined;
    const reported = statusOf(guest, ref.volume);
    const isFilledOn = reported?.state === "Filled" ? reported.nodeName : undefined;
    const wasAttached = guest !== undefined && !isNewVolume(guest, ref.volume);
    const isHere = guest?.status?.nodeName === node;
    const isPlainVolume = guest?.spec.volumes?.some(({ name, source }) => name === ref.volume && !source) === true;
    // Keep the disk: a guest that returns before another node reports its own fill would start with it.
    if (fill.isDone && !wasAttached && (isFilledOn === node || this.#isWanted(fill, guest))) return;
    const storage = storageHere(this.#options, ref.storage);
    const [{ versions = [], stamp = undefined, replicaOf = undefined } = {}] = await storage.inspect([ref]);
    const isUntouched = versions.length === 0 && stamp === undefined && replicaOf === undefined;
    // Another node's disk was attached instead, and replication needs this name for its copy.
    const isSuperseded = !storage.shared && (isFilledOn ?? node) !== node;
    // The status may list an unused volume before this node has finished filling it again.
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

  /** Takes the guest's download lock, because an in-place restore downloads into the same folder. */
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
