import { QuorateError } from "../../../../lib/errors.ts";
import { writeDifferences } from "../../../host/index.ts";
import { DISK_FILE } from "../disk-file.ts";
import { checkedLabel, checkedUid, type VolumeId, volumeName, volumeOf } from "../names.ts";
import { recoveryPointName } from "../recovery-points.ts";
import type { RestoreOrder, SnapshotAccess } from "../snapshot-access.ts";
import type { BtrfsCli } from "./btrfs-cli.ts";
import type { BtrfsRecoveryPoints } from "./btrfs-recovery-points.ts";
import { BtrfsVolume, contentOf, STAGING } from "./btrfs-volume.ts";

/** Snapshot access on btrfs. Each reader gets a clone, which stays readable if the snapshot is deleted. */
export class BtrfsSnapshots implements SnapshotAccess {
  readonly #btrfs: BtrfsCli;
  readonly #path: string;
  readonly #recoveryPoints: BtrfsRecoveryPoints;

  constructor(btrfs: BtrfsCli, path: string, kept: BtrfsRecoveryPoints) {
    this.#btrfs = btrfs;
    this.#path = path;
    this.#recoveryPoints = kept;
  }

  async open(id: VolumeId, snapshot: string, user: string): Promise<string> {
    const view = this.#viewOf(id, user);
    await this.#clone(id, snapshot, view);
    return contentOf(view, await this.#volume(id).require());
  }

  async close(id: VolumeId, user: string): Promise<void> {
    await this.#btrfs.destroy(this.#viewOf(id, user));
  }

  async opened(user: string): Promise<VolumeId[]> {
    const folder = `${this.#path}/${STAGING}`;
    return (await this.#btrfs.host.folders.list(folder)).flatMap((view) => {
      const id = volumeOf(view.slice(0, view.lastIndexOf(".")));
      return id !== undefined && `${folder}/${view}` === this.#viewOf(id, user) ? id : [];
    });
  }

  /** Restores a volume to a snapshot. Patches a disk file in place, because a new file would be replicated in full. */
  async restore(id: VolumeId, { version, disk, keptAt, signal }: RestoreOrder): Promise<void> {
    const { host } = this.#btrfs;
    const volume = this.#volume(id);
    const record = await volume.require();
    if (!(await host.folders.isThere(`${this.#path}/${recoveryPointName(id, keptAt)}`)))
      await this.#recoveryPoints.make(volume, record, record.versions.at(-1), keptAt, "Replaced");
    if (record.isFileSystem) return volume.replaceLive((path) => this.#clone(id, version, path));
    await writeDifferences(host, `${volume.version(version)}/${DISK_FILE}`, disk, signal);
  }

  async link(to: VolumeId, guest: string, id: VolumeId, snapshot: string): Promise<void> {
    const volume = this.#volume(to);
    if ((await volume.read()) === undefined)
      await volume.make(checkedUid(guest), (await this.#volume(id).read())?.isFileSystem);
    if ((await volume.require()).guest === guest) await this.#clone(id, snapshot, volume.live);
  }

  /**
   * Clones a snapshot to the path `to`. The clone is writable, because a read-only one would keep the snapshot's
   * received UUID, and `btrfs receive` could then pick the clone as the parent of an incremental stream.
   */
  async #clone(id: VolumeId, snapshot: string, to: string): Promise<void> {
    const { folders } = this.#btrfs.host;
    const of = this.#volume(id).version(snapshot);
    if (await folders.isThere(to)) return;
    if (!(await folders.isThere(of))) throw new QuorateError("DataMissing", `${of} is not on this host`);
    await this.#btrfs.snapshot(of, to, "Writable");
  }

  #volume(id: VolumeId): BtrfsVolume {
    return new BtrfsVolume(this.#btrfs, this.#path, id);
  }

  #viewOf(id: VolumeId, user: string): string {
    return `${this.#path}/${STAGING}/${volumeName(id)}.open-${checkedLabel("user of a snapshot", user)}`;
  }
}
