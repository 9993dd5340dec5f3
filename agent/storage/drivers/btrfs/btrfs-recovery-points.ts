/**
 * Recovery points on btrfs. All their subvolumes are read-only snapshots:
 *
 *     kept-vm-100-root-20261121T000000Z/
 *       branch.json        the guest, the cause and the size
 *       last/disk.raw      the newest content
 *       base/disk.raw      the last content in common with the volume
 *       versions/NAME/     the snapshots in between
 */

import { QuorateError } from "../../../../lib/errors.ts";
import { number, record, StateFile, text } from "../../../runtime/index.ts";
import { DISK_FILE, fileSize, replaceDiskFile } from "../disk-file.ts";
import { copyDifferences } from "../file-system.ts";
import type { VolumeId } from "../names.ts";
import {
  checkedRecoveryPoint,
  type OpenRecoveryPoint,
  parseRecoveryPointName,
  type RecoveryPointStorage,
  recoveryPointName,
  type StoredRecoveryPoint,
} from "../recovery-points.ts";
import type { BtrfsCli } from "./btrfs-cli.ts";
import {
  BtrfsVolume,
  contentOf,
  destroyAside,
  holdsForeignData,
  STAGING,
  type StoredSnapshot,
  type VolumeRecord,
} from "./btrfs-volume.ts";

type RecoveryPointRecord = Pick<StoredRecoveryPoint, "guest" | "cause" | "successor" | "bytes"> & {
  readonly isFileSystem?: true | undefined;
  /** A random id of the volume that the recovery point was made from. A recreated volume has a different one. */
  readonly incarnation?: string;
};

export const RECOVERY_POINT = new StateFile<RecoveryPointRecord>(record({ cause: text, bytes: number }), {
  reason: "StorageFailed",
  remedy: "Put the file back, or move its folder out of the storage",
});

export class BtrfsRecoveryPoints implements RecoveryPointStorage {
  readonly #btrfs: BtrfsCli;
  readonly #path: string;

  constructor(btrfs: BtrfsCli, path: string) {
    this.#btrfs = btrfs;
    this.#path = path;
  }

  /**
   * Creates a recovery point with the volume's data after `base`, without changing the volume.
   * @returns its folder, already flushed to disk
   */
  async make(
    volume: BtrfsVolume,
    { guest, replicaOf, versions, isFileSystem, incarnation }: VolumeRecord,
    base: StoredSnapshot | undefined,
    wallMs: number,
    cause: StoredRecoveryPoint["cause"] = replicaOf === undefined ? "NodeLost" : "NewerCopy",
    successor?: string,
  ): Promise<string> {
    const btrfs = this.#btrfs;
    const staged = volume.staging("keep");
    await btrfs.destroy(staged);
    await btrfs.snapshot(
      (await volume.checkedLiveUuid()) !== undefined ? volume.live : volume.version(versions.at(-1)?.name ?? ""),
      `${staged}/last`,
    );
    if (base !== undefined) await btrfs.snapshot(volume.version(base.name), `${staged}/base`);
    for (const { name, order } of versions)
      if (order > (base?.order ?? 0)) await btrfs.snapshot(volume.version(name), `${staged}/versions/${name}`);
    const written =
      base &&
      (await btrfs.writtenBytes(`${staged}/last`, `${staged}/base`, volume.staging("compare"), { isFileSystem }));
    const whole =
      isFileSystem || cause === "Moved"
        ? await btrfs.usedBytes(cause === "Moved" ? staged : `${staged}/last`)
        : ((await fileSize(btrfs.host, `${staged}/last/${DISK_FILE}`)) ?? 0);
    const record: RecoveryPointRecord = {
      guest,
      cause,
      successor,
      bytes: Math.min(written ?? whole, whole),
      isFileSystem,
      incarnation,
    };
    return this.#publish(volume, staged, record, wallMs);
  }

  /** Creates a recovery point from a synchronous clone. The volume need not exist. */
  async makeFromClone(volume: BtrfsVolume, clone: string, guest: string | undefined, wallMs: number): Promise<void> {
    const staged = `${clone}.keep`;
    await this.#btrfs.destroy(staged);
    await this.#btrfs.snapshot(clone, `${staged}/last`);
    const bytes = await this.#btrfs.usedBytes(`${staged}/last`);
    await this.#publish(volume, staged, { guest, cause: "NodeLost", bytes }, wallMs);
  }

  async #publish(volume: BtrfsVolume, staged: string, record: RecoveryPointRecord, wallMs: number): Promise<string> {
    const btrfs = this.#btrfs;
    await RECOVERY_POINT.write(btrfs.host, `${staged}/branch.json`, record);
    let keptAt = wallMs;
    while (await btrfs.host.folders.isThere(this.#of(recoveryPointName(volume.id, keptAt)))) keptAt += 1000;
    const folder = this.#of(recoveryPointName(volume.id, keptAt));
    await btrfs.host.folders.rename(staged, folder);
    await btrfs.sync(this.#path);
    return folder;
  }

  async list(): Promise<(StoredRecoveryPoint & RecoveryPointRecord)[]> {
    const { host } = this.#btrfs;
    await this.#btrfs.requireFileSystem(this.#path);
    const recoveryPoints: (StoredRecoveryPoint & RecoveryPointRecord)[] = [];
    for (const point of (await host.folders.list(this.#path)).flatMap((name) => parseRecoveryPointName(name) ?? [])) {
      const folder = this.#of(point.name);
      const stored = await RECOVERY_POINT.read(host, `${folder}/branch.json`);
      if (stored === undefined) continue;
      recoveryPoints.push({
        ...stored,
        ...point,
        hasForeignData: await holdsForeignData(host, point.volume, folder),
      });
    }
    return recoveryPoints;
  }

  poolBytes(): Promise<number> {
    return this.#btrfs.requireFileSystem(this.#path);
  }

  async replace(id: VolumeId, source: string, wallMs: number): Promise<void> {
    const volume = new BtrfsVolume(this.#btrfs, this.#path, id);
    const record = await volume.require();
    await this.make(volume, record, record.versions.at(-1), wallMs, "Replaced");
    if (!record.isFileSystem) return replaceDiskFile(this.#btrfs.host, `${volume.live}/${DISK_FILE}`, source);
    await volume.replaceLive(async (path) => {
      await this.#btrfs.snapshot(volume.live, path, "Writable");
      await this.#btrfs.liftQuota(path);
      await copyDifferences(this.#btrfs.host, source, path);
    });
  }

  async retire(id: VolumeId, wallMs: number, successor?: string): Promise<void> {
    const { host } = this.#btrfs;
    const volume = new BtrfsVolume(this.#btrfs, this.#path, id);
    for (const purpose of ["receive", "fill", "remove"] as const) await this.#btrfs.destroy(volume.staging(purpose));
    const record = await volume.read();
    if (record === undefined) return;
    if (await holdsForeignData(host, id, volume.path))
      throw new QuorateError("NotOurs", `${volume.path} holds something that Quorate did not make; move that away`);
    // If an earlier call crashed before destroying the volume, delete the recovery point that it made, and start over.
    for (const { name, cause, incarnation } of await this.list())
      if (cause === "Moved" && incarnation === record.incarnation) await this.destroy(name);
    await volume.change((same) => same);
    if (record.versions.length > 0 || (await host.folders.isThere(volume.live)))
      await this.make(volume, record, undefined, wallMs, "Moved", successor);
    await volume.destroy();
  }

  async show(id: VolumeId, snapshot: string, wallMs: number): Promise<void> {
    const volume = new BtrfsVolume(this.#btrfs, this.#path, id);
    // `change` locks the volume, so that no replication run removes the snapshot meanwhile.
    await volume.change(async (record) => {
      const versions = record.versions.filter(({ name }) => name === snapshot);
      await this.make(volume, { ...record, versions }, versions[0], wallMs, "Inspected");
      return record;
    });
  }

  async open(name: string): Promise<OpenRecoveryPoint> {
    const folder = this.#of(name);
    const record = (await RECOVERY_POINT.read(this.#btrfs.host, `${folder}/branch.json`)) ?? {};
    const [path, basePath] = [contentOf(`${folder}/last`, record), contentOf(`${folder}/base`, record)];
    return (await this.#btrfs.host.folders.isThere(basePath)) ? { path, basePath } : { path };
  }

  /** Does nothing, because `open` mounts nothing. */
  async close(): Promise<void> {}

  async destroy(name: string): Promise<void> {
    await destroyAside(this.#btrfs, this.#of(name), `${this.#path}/${STAGING}/branch.remove`);
  }

  #of(name: string): string {
    return `${this.#path}/${checkedRecoveryPoint(name)}`;
  }
}
