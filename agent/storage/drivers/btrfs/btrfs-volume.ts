/**
 * The layout of one volume on btrfs:
 *
 *     vm-100-root/
 *       volume.json        the owning guest, and the snapshots with their holds and marks
 *       live/disk.raw      the writable subvolume, absent in a copy. A container uses `live` itself
 *       next/              a subvolume that is about to replace a container's `live`
 *       incoming/disk.raw  the subvolume that a live migration writes to, in a copy
 *       versions/NAME/     read-only snapshots
 *
 * Replacing `volume.json` commits a change. Subvolumes are created before that, and removed after it. So an
 * interruption leaves at most an unlisted subvolume, which the next change removes.
 */

import { randomUUID } from "node:crypto";
import { QuorateError } from "../../../../lib/errors.ts";
import type { Host } from "../../../host/index.ts";
import { count, KeyedMutex, list, record, StateFile, text } from "../../../runtime/index.ts";
import { markUpdates } from "../base-tracker.ts";
import { DISK_FILE } from "../disk-file.ts";
import type { VolumeState } from "../driver.ts";
import {
  checkedJobOfSnapshot,
  type JobId,
  jobOfSnapshot,
  timeInName,
  type VolumeId,
  volumeName,
  volumeOf,
} from "../names.ts";
import type { CopyMark, Snapshot } from "../snapshot.ts";
import type { BtrfsCli } from "./btrfs-cli.ts";

/** The storage's subfolder for data that is being created or deleted. */
export const STAGING = ".quorate-staging";

export interface StoredSnapshot extends Pick<Snapshot, "id" | "name" | "order" | "createdAt" | "newestOn" | "stamp"> {
  readonly heldBy: readonly JobId[];
}

/** The content of `volume.json`. */
export interface VolumeRecord
  extends Pick<VolumeState, "guest" | "replicaOf" | "tookOverAt" | "stamp" | "isFileSystem"> {
  readonly incarnation: string;
  /** UUID of the guest's former writable subvolume. It may be deleted: a snapshot or recovery point has its data. */
  readonly endedLive?: string | undefined;
  /** The id of the snapshot that was cloned to receive a live migration's writes. */
  readonly incomingFrom?: string;
  /** Name of the cached image from which the container's file system was created. */
  readonly image?: string;
  /** The sequence number (`Snapshot.order`) for the volume's next snapshot. */
  readonly next: number;
  readonly versions: readonly StoredSnapshot[];
}

const REMEDY = "The volume is neither used nor changed. Put the file back, or rename the folder";
export const VOLUME = new StateFile<VolumeRecord>(
  record({ incarnation: text, next: count, versions: list(record({ id: text, name: text, order: count })) }),
  { reason: "StorageFailed", remedy: REMEDY },
);

export class BtrfsVolume {
  /** Serializes the changes to each volume, across instances of this class. Keyed by host, then by volume path. */
  static readonly #mutex = new WeakMap<Host, KeyedMutex>();
  readonly id: VolumeId;
  readonly path: string;
  readonly live: string;
  readonly recordFile: string;
  readonly #btrfs: BtrfsCli;
  readonly #storage: string;

  /** @param folder another location for the volume, while it is being received and must not be visible yet */
  constructor(btrfs: BtrfsCli, storage: string, id: VolumeId, folder = `${storage}/${volumeName(id)}`) {
    this.#btrfs = btrfs;
    this.#storage = storage;
    this.id = id;
    this.path = folder;
    this.live = `${folder}/live`;
    this.recordFile = `${folder}/volume.json`;
  }

  /** A snapshot's path. @throws QuorateError NotOurs unless `name` is a Quorate snapshot name for this guest */
  version(name: string): string {
    checkedJobOfSnapshot(this.id, name);
    return `${this.path}/versions/${name}`;
  }

  staging(purpose: "receive" | "compare" | "keep" | "fill" | "remove"): string {
    return `${this.#storage}/${STAGING}/${volumeName(this.id)}.${purpose}`;
  }

  /**
   * Reads `volume.json`, omitting snapshots that are missing on disk. Undefined if the volume does not exist.
   * @throws QuorateError StorageMissing, StorageFailed
   */
  async read(): Promise<VolumeRecord | undefined> {
    const { host } = this.#btrfs;
    await this.#btrfs.requireFileSystem(this.#storage);
    const stored = await VOLUME.read(host, this.recordFile);
    const present = new Set(await host.folders.list(`${this.path}/versions`));
    if (stored !== undefined) return { ...stored, versions: stored.versions.filter(({ name }) => present.has(name)) };
    if (present.size > 0 || (await host.folders.isThere(this.live)))
      throw new QuorateError("StorageFailed", `${this.recordFile} is missing. ${REMEDY}`);
    return undefined;
  }

  async state(): Promise<VolumeState> {
    const [{ id }, record] = [this, await this.read()];
    if (record === undefined) return { id, exists: false, versions: [] };
    const { next: _next, endedLive: _ended, incomingFrom: _from, image: _image, stamp, ...fields } = record;
    const own = stamp !== undefined && fields.replicaOf === undefined && { stamp };
    return { ...fields, ...own, id, exists: true, versions: snapshotsOf(id, record) };
  }

  async require(): Promise<VolumeRecord> {
    const record = await this.read();
    if (record !== undefined) return record;
    throw new QuorateError("DataMissing", `volume ${volumeName(this.id)} is not on this host: no ${this.path}`);
  }

  /** Creates the volume's folder and `volume.json`, without a disk or snapshots. */
  async make(guest: string | undefined, isFileSystem = false): Promise<void> {
    await this.#btrfs.host.folders.make(this.path, 0o700);
    const attributes = { ...(guest !== undefined && { guest }), ...(isFileSystem && { isFileSystem }) };
    await this.#write({ incarnation: randomUUID(), next: 1, versions: [], ...attributes });
  }

  /** Atomically replaces a container's writable subvolume. @param make creates the new one at the given path */
  async replaceLive(make: (path: string) => Promise<void>): Promise<void> {
    const [btrfs, staged] = [this.#btrfs, this.staging("fill")];
    await btrfs.destroy(staged);
    await btrfs.host.folders.make(staged, 0o700);
    try {
      await make(`${staged}/next`);
      await btrfs.host.folders.rename(`${staged}/next`, `${this.path}/next`);
    } finally {
      await btrfs.destroy(staged);
    }
    await this.change((same) => same);
  }

  /** Replaces a container's writable subvolume with the prepared one, `next`, if any. Also recovers from a crash. */
  async #finishReplace(): Promise<void> {
    const [btrfs, next] = [this.#btrfs, `${this.path}/next`];
    if (!(await btrfs.host.folders.isThere(next))) return;
    await btrfs.destroy(this.live);
    await btrfs.host.folders.rename(next, this.live);
    await btrfs.sync(this.path);
  }

  /** Updates `volume.json` under the volume's lock, and removes unlisted snapshots. @throws QuorateError DataMissing */
  change(next: (record: VolumeRecord) => VolumeRecord | Promise<VolumeRecord>): Promise<void> {
    const mutex = BtrfsVolume.#mutex.getOrInsertComputed(this.#btrfs.host, () => new KeyedMutex());
    return mutex.run(this.path, async () => {
      const before = await this.require();
      await this.#sweep(before);
      const wanted = await next(before);
      if (JSON.stringify(wanted) === JSON.stringify(before)) return;
      const becomesCopy = before.replicaOf === undefined && wanted.replicaOf !== undefined;
      const after = becomesCopy ? { ...wanted, endedLive: await this.checkedLiveUuid() } : wanted;
      await this.#write(after);
      await this.#sweep(after);
    });
  }

  /**
   * The UUID of the guest's writable subvolume (`live`), if it exists.
   * @throws QuorateError UnexpectedChildren if a snapshot of it would omit data, such as a nested subvolume
   */
  async checkedLiveUuid(): Promise<string | undefined> {
    if (!(await this.#btrfs.host.folders.isThere(this.live))) return undefined;
    const first = await this.#btrfs.nestedSubvolumeIn(this.live);
    if (first === undefined) return (await this.#btrfs.show(this.live)).uuid;
    throw new QuorateError(
      "UnexpectedChildren",
      `${first} is not a subvolume of Quorate's; move it out of ${this.path}`,
    );
  }

  /** Destroys the volume and its contents. Renames it first, so that a half-deleted volume is never visible. */
  async destroy(): Promise<void> {
    await destroyAside(this.#btrfs, this.path, this.staging("remove"));
  }

  #write(record: VolumeRecord): Promise<void> {
    return VOLUME.write(this.#btrfs.host, this.recordFile, record);
  }

  async #sweep(record: VolumeRecord): Promise<void> {
    const { versions, replicaOf } = record;
    if (record.isFileSystem) await this.#finishReplace();
    if (replicaOf !== undefined) await this.#removeLive(record);
    const named = new Set(versions.map(({ name }) => name));
    for (const name of await this.#btrfs.host.folders.list(`${this.path}/versions`))
      if (!named.has(name) && jobOfSnapshot(this.id, name) !== undefined) await this.#btrfs.destroy(this.version(name));
  }

  /**
   * Removes the writable subvolume that remains after a disk became a copy. Throws if it has unsaved writes: an
   * outdated `volume.json`, such as one from a backup, may wrongly describe the guest's disk as a copy.
   */
  async #removeLive({ versions, endedLive, isFileSystem }: VolumeRecord): Promise<void> {
    const uuid = await this.checkedLiveUuid();
    if (uuid === undefined) return;
    const written = () =>
      this.#btrfs.writtenBytes(this.live, this.version(versions.at(-1)?.name ?? ""), this.staging("compare"), {
        isFileSystem,
      });
    if (uuid === endedLive || (await written()) === 0) return this.#btrfs.destroy(this.live);
    const message = `${this.recordFile} describes a copy, but ${this.live} has newer data, so nothing is changed. To use that data for the guest, remove replicaOf from that file; otherwise move the data away`;
    throw new QuorateError("StorageFailed", message);
  }
}

/** The path of the guest's data in a subvolume: the disk file, or the subvolume itself for a container. */
export function contentOf(subvolume: string, { isFileSystem }: { readonly isFileSystem?: true | undefined }): string {
  return isFileSystem ? subvolume : `${subvolume}/${DISK_FILE}`;
}

/** @throws QuorateError NameTaken if the volume is a disk where a file system is needed, or the reverse */
export function requireKind({ path }: BtrfsVolume, record: VolumeRecord, isFileSystem = false): void {
  if ((record.isFileSystem === true) === isFileSystem) return;
  const [is, wanted] = isFileSystem ? ["disk", "file system"] : ["file system", "disk"];
  throw new QuorateError("NameTaken", `${path} is a ${is}, and its guest needs a ${wanted}; rename the folder`);
}

export async function volumesIn(btrfs: BtrfsCli, storage: string): Promise<BtrfsVolume[]> {
  const ids = (await btrfs.host.folders.list(storage)).flatMap((name) => volumeOf(name) ?? []);
  return ids.map((id) => new BtrfsVolume(btrfs, storage, id));
}

/** Moves a folder to `aside` and destroys it there, along with leftovers of an interrupted call. */
export async function destroyAside(btrfs: BtrfsCli, folder: string, aside: string): Promise<void> {
  await btrfs.destroy(aside);
  await btrfs.host.folders.make(aside, 0o700);
  await btrfs.host.folders.rename(folder, `${aside}/gone`);
  await btrfs.destroy(aside);
}

/** Whether the folder of a volume or recovery point contains anything that Quorate did not create. */
export async function holdsForeignData({ folders }: Host, id: VolumeId, folder: string): Promise<boolean> {
  const isOurs = (name: string) => /^(live|next|incoming|last|base|versions)$|^\.?(volume|branch)\.json/.test(name);
  const snapshots = await folders.list(`${folder}/versions`);
  return !(await folders.list(folder)).every(isOurs) || snapshots.some((name) => jobOfSnapshot(id, name) === undefined);
}

export function snapshotsOf(id: VolumeId, { versions }: VolumeRecord): Snapshot[] {
  return versions.map(({ heldBy, ...snapshot }) => ({
    ...snapshot,
    job: checkedJobOfSnapshot(id, snapshot.name),
    holds: heldBy.length,
  }));
}

/** Adds a snapshot to the content of `volume.json`. Its time comes from its name, as btrfs streams carry none. */
export function withSnapshot(
  record: VolumeRecord,
  snapshot: Pick<StoredSnapshot, "id" | "name" | "heldBy" | "stamp">,
): VolumeRecord {
  const stored = { ...snapshot, order: record.next, createdAt: timeInName(snapshot.name) / 1000 };
  return { ...record, next: record.next + 1, versions: [...record.versions, stored] };
}

export function withMarks(id: VolumeId, record: VolumeRecord, marks: readonly CopyMark[]): VolumeRecord {
  const changed = new Map(
    markUpdates(snapshotsOf(id, record), marks).map(({ version, newestOn }) => [version.id, newestOn]),
  );
  const versions = record.versions.map(({ newestOn: before = [], ...snapshot }) => {
    const newestOn = changed.get(snapshot.id) ?? before;
    return newestOn.length === 0 ? snapshot : { ...snapshot, newestOn };
  });
  return { ...record, versions };
}
