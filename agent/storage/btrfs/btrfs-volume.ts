/**
 * One volume on a btrfs:
 *
 *     vm-100-root/
 *       volume.json        whose it is, and its versions with their holds and marks
 *       live/disk.raw      a subvolume. A copy has none. A file system is `live` itself
 *       next/              a subvolume that is about to become `live`, of a file system
 *       incoming/disk.raw  a subvolume of a copy, while a live migration writes to it
 *       versions/NAME/     read-only snapshots
 *
 * A change takes effect when `volume.json` is replaced. Subvolumes are made before that, and removed after it. So an
 * interruption leaves at most a subvolume that the file does not name, and the next change removes it.
 */

import { randomUUID } from "node:crypto";
import { QuorateError } from "../../../lib/errors.ts";
import type { Host } from "../../host/index.ts";
import { count, KeyedMutex, list, record, StateFile, text } from "../../runtime/index.ts";
import { DISK_FILE } from "../disk-file.ts";
import type { VolumeState } from "../driver.ts";
import { marked } from "../guarantee.ts";
import { checkedMaker, type JobId, makerOf, timeInName, type VolumeId, volumeName, volumeOf } from "../names.ts";
import type { CopyMark, Version } from "../version.ts";
import type { BtrfsCli } from "./btrfs-cli.ts";

/** Below the storage's path: what is not complete yet, or not any more. */
export const STAGING = ".quorate-staging";

export interface StoredVersion extends Pick<Version, "id" | "name" | "order" | "createdAt" | "newestOn" | "stamp"> {
  readonly heldBy: readonly JobId[];
}

/** The content of `volume.json`. */
export interface VolumeRecord
  extends Pick<VolumeState, "guest" | "replicaOf" | "tookOverAt" | "stamp" | "isFileSystem"> {
  readonly incarnation: string;
  /**
   * The UUID of the `live` that was given up when the volume became a copy. Its data are in a version or in a kept
   * branch.
   */
  readonly endedLive?: string | undefined;
  /** The id of the version from which `incoming` was made. */
  readonly incomingFrom?: string;
  /** The unpacked archive that the file system began as. */
  readonly image?: string;
  /** The `order` of the next version. */
  readonly next: number;
  readonly versions: readonly StoredVersion[];
}

const REMEDY = "The volume is neither used nor changed. Put the file back, or rename the folder";
export const VOLUME = new StateFile<VolumeRecord>(
  record({ incarnation: text, next: count, versions: list(record({ id: text, name: text, order: count })) }),
  { reason: "StorageFailed", remedy: REMEDY },
);

export class BtrfsVolume {
  /** By the path of the volume. */
  static readonly #turns = new WeakMap<Host, KeyedMutex>();
  readonly id: VolumeId;
  readonly path: string;
  readonly live: string;
  readonly recordFile: string;
  readonly #btrfs: BtrfsCli;
  readonly #storage: string;

  /** @param folder where it is, if not in its place yet */
  constructor(btrfs: BtrfsCli, storage: string, id: VolumeId, folder = `${storage}/${volumeName(id)}`) {
    this.#btrfs = btrfs;
    this.#storage = storage;
    this.id = id;
    this.path = folder;
    this.live = `${folder}/live`;
    this.recordFile = `${folder}/volume.json`;
  }

  /** @throws QuorateError NotOurs */
  version(name: string): string {
    checkedMaker(this.id, name);
    return `${this.path}/versions/${name}`;
  }

  staging(purpose: "receive" | "compare" | "keep" | "fill" | "remove"): string {
    return `${this.#storage}/${STAGING}/${volumeName(this.id)}.${purpose}`;
  }

  /**
   * Without the versions that somebody has deleted. Undefined: there is no such volume.
   * @throws QuorateError StorageMissing, StorageFailed
   */
  async read(): Promise<VolumeRecord | undefined> {
    const { host } = this.#btrfs;
    const stored = await VOLUME.read(host, this.recordFile);
    const present = new Set(await host.folders.list(`${this.path}/versions`));
    if (stored !== undefined) return { ...stored, versions: stored.versions.filter(({ name }) => present.has(name)) };
    if (present.size > 0 || (await host.folders.isThere(this.live)))
      throw new QuorateError("StorageFailed", `${this.recordFile} is missing. ${REMEDY}`);
    await this.#btrfs.requireFileSystem(this.#storage);
    return undefined;
  }

  async state(): Promise<VolumeState> {
    const [{ id }, record] = [this, await this.read()];
    if (record === undefined) return { id, exists: false, versions: [] };
    const { next: _next, endedLive: _ended, incomingFrom: _from, image: _image, stamp, ...said } = record;
    const own = stamp !== undefined && said.replicaOf === undefined && { stamp };
    return { ...said, ...own, id, exists: true, versions: versionsOf(id, record) };
  }

  /** @throws QuorateError DataMissing */
  async require(): Promise<VolumeRecord> {
    const record = await this.read();
    if (record !== undefined) return record;
    throw new QuorateError("DataMissing", `volume ${volumeName(this.id)} is not on this host: no ${this.path}`);
  }

  /** Makes the volume, without a disk and versions. */
  async make(guest: string | undefined, isFileSystem = false): Promise<void> {
    await this.#btrfs.host.folders.make(this.path, 0o700);
    const says = { ...(guest !== undefined && { guest }), ...(isFileSystem && { isFileSystem }) };
    await this.#write({ incarnation: randomUUID(), next: 1, versions: [], ...says });
  }

  /** Gives a file system a new `live`, at once or not at all. @param make makes a subvolume at this path */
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

  /** Each change begins with it, so an interrupted `replaceLive` is completed. */
  async #finishReplace(): Promise<void> {
    const [btrfs, next] = [this.#btrfs, `${this.path}/next`];
    if (!(await btrfs.host.folders.isThere(next))) return;
    await btrfs.destroy(this.live);
    await btrfs.host.folders.rename(next, this.live);
    await btrfs.sync(this.path);
  }

  /** Replaces the record. Changes of one volume wait for each other. @throws QuorateError DataMissing */
  change(next: (record: VolumeRecord) => VolumeRecord | Promise<VolumeRecord>): Promise<void> {
    const turns = BtrfsVolume.#turns.get(this.#btrfs.host) ?? new KeyedMutex();
    BtrfsVolume.#turns.set(this.#btrfs.host, turns);
    return turns.run(this.path, async () => {
      const before = await this.require();
      await this.#sweep(before);
      const wanted = await next(before);
      if (JSON.stringify(wanted) === JSON.stringify(before)) return;
      const becomesCopy = before.replicaOf === undefined && wanted.replicaOf !== undefined;
      const after = becomesCopy ? { ...wanted, endedLive: await this.liveToGiveUp() } : wanted;
      await this.#write(after);
      await this.#sweep(after);
    });
  }

  /**
   * The UUID of `live`, if there is one.
   * @throws QuorateError UnexpectedChildren: a snapshot would not hold all of it
   */
  async liveToGiveUp(): Promise<string | undefined> {
    if (!(await this.#btrfs.host.folders.isThere(this.live))) return undefined;
    const first = await this.#btrfs.strangerIn(this.live);
    if (first === undefined) return (await this.#btrfs.show(this.live)).uuid;
    throw new QuorateError(
      "UnexpectedChildren",
      `${first} is not a subvolume of Quorate's; move it out of ${this.path}`,
    );
  }

  /** Removes the volume with all that is in it. It loses its name first, so that nobody finds half of it. */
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
      if (!named.has(name) && makerOf(this.id, name) !== undefined) await this.#btrfs.destroy(this.version(name));
  }

  /**
   * The record alone is no reason to destroy a disk: it may come from a backup. An interrupted `activate` leaves one
   * that nobody wrote to.
   */
  async #removeLive({ versions, endedLive, isFileSystem }: VolumeRecord): Promise<void> {
    const uuid = await this.liveToGiveUp();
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

/** What a guest or a reader gets of a subvolume of this volume. */
export function contentOf(subvolume: string, { isFileSystem }: { readonly isFileSystem?: true | undefined }): string {
  return isFileSystem ? subvolume : `${subvolume}/${DISK_FILE}`;
}

/** @throws QuorateError NameTaken */
export function requireKind({ path }: BtrfsVolume, record: VolumeRecord, isFileSystem = false): void {
  if ((record.isFileSystem === true) === isFileSystem) return;
  const [is, wanted] = isFileSystem ? ["disk", "file system"] : ["file system", "disk"];
  throw new QuorateError("NameTaken", `${path} is a ${is}, and its guest needs a ${wanted}; rename the folder`);
}

export async function volumesIn(btrfs: BtrfsCli, storage: string): Promise<BtrfsVolume[]> {
  const ids = (await btrfs.host.folders.list(storage)).flatMap((name) => volumeOf(name) ?? []);
  return ids.map((id) => new BtrfsVolume(btrfs, storage, id));
}

/** Moves a folder to `aside`, and destroys it there, with what an interrupted call has left. */
export async function destroyAside(btrfs: BtrfsCli, folder: string, aside: string): Promise<void> {
  await btrfs.destroy(aside);
  await btrfs.host.folders.make(aside, 0o700);
  await btrfs.host.folders.rename(folder, `${aside}/gone`);
  await btrfs.destroy(aside);
}

/** Whether a person has put something into the folder of a volume or of a kept branch. */
export async function holdsForeignData({ folders }: Host, id: VolumeId, folder: string): Promise<boolean> {
  const isOurs = (name: string) => /^(live|next|incoming|last|base|versions)$|^\.?(volume|branch)\.json/.test(name);
  const versions = await folders.list(`${folder}/versions`);
  return !(await folders.list(folder)).every(isOurs) || versions.some((name) => makerOf(id, name) === undefined);
}

export function versionsOf(id: VolumeId, { versions }: VolumeRecord): Version[] {
  return versions.map(({ heldBy, ...version }) => ({
    ...version,
    job: checkedMaker(id, version.name),
    holds: heldBy.length,
  }));
}

/** Btrfs does not send the time of a snapshot. So it is taken from the name, on every node. */
export function withVersion(
  record: VolumeRecord,
  version: Pick<StoredVersion, "id" | "name" | "heldBy" | "stamp">,
): VolumeRecord {
  const stored = { ...version, order: record.next, createdAt: timeInName(version.name) / 1000 };
  return { ...record, next: record.next + 1, versions: [...record.versions, stored] };
}

export function withMarks(id: VolumeId, record: VolumeRecord, marks: readonly CopyMark[]): VolumeRecord {
  const changed = new Map(marked(versionsOf(id, record), marks).map(({ version, newestOn }) => [version.id, newestOn]));
  const versions = record.versions.map(({ newestOn: before = [], ...version }) => {
    const newestOn = changed.get(version.id) ?? before;
    return newestOn.length === 0 ? version : { ...version, newestOn };
  });
  return { ...record, versions };
}
