import { QuorateError } from "../../../../lib/errors.ts";
import { writeDifferences } from "../../../host/index.ts";
import { copyDifferences } from "../file-system.ts";
import {
  checkedJobOfSnapshot,
  checkedLabel,
  checkedUid,
  snapshotName,
  type VolumeId,
  volumeName,
  volumeOf,
} from "../names.ts";
import type { RestoreOrder, SnapshotAccess } from "../snapshot-access.ts";
import { asOptions, GUEST_PROPERTY, REPLACED_PROPERTY, type Settings } from "./zfs-cli.ts";
import { liftQuota } from "./zfs-file-system.ts";
import { datasetOf, recoveryPointDataset } from "./zfs-names.ts";
import type { ZfsParts } from "./zfs-parts.ts";
import { localOf } from "./zfs-state.ts";

const RESTORE = "restore";

/** Exposes snapshots through clones, because userland ZFS has no `.zfs` folder and copies are never mounted. */
export class ZfsSnapshots implements SnapshotAccess {
  readonly #parts: ZfsParts;

  constructor(parts: ZfsParts) {
    this.#parts = parts;
  }

  async open(id: VolumeId, snapshotName: string, user: string): Promise<string> {
    const { zfs, formatOf, keys } = this.#parts;
    const view = this.#viewOf(id, user);
    await this.#clone(id, snapshotName, view, {});
    const own = (await zfs.own(view)) ?? new Map();
    await keys.load(own);
    return formatOf(own).open(view, own, "ReadOnly");
  }

  async close(id: VolumeId, user: string): Promise<void> {
    const view = this.#viewOf(id, user);
    if ((await this.#parts.zfs.own(view)) !== undefined) await this.#parts.zfs.change("destroy", "-r", view);
  }

  async opened(user: string): Promise<VolumeId[]> {
    const { zfs, dataset: parent } = this.#parts;
    const prefix = `${parent}/open-`;
    return [...(await zfs.datasets(parent, 1))].flatMap((view) => {
      const id = volumeOf(view.slice(prefix.length, view.lastIndexOf(".")));
      return id !== undefined && view === this.#viewOf(id, user) ? id : [];
    });
  }

  /**
   * Restores a volume from a snapshot without `zfs rollback`, which would destroy the newer snapshots. Only the blocks
   * that differ are written, to keep the next incremental stream small.
   */
  async restore(id: VolumeId, { version, disk, keptAt, signal }: RestoreOrder): Promise<void> {
    const { host, zfs, formatOf, dataset: parent } = this.#parts;
    const [dataset, kept] = [datasetOf(parent, id), recoveryPointDataset(parent, id, keptAt)];
    // Snapshot the data about to be overwritten, for a recovery point. No ReplicationJob has the id `<vmid>-0` used in
    // the name, so replication prunes the snapshot once the recovery point is deleted.
    const present = snapshotName(`${id.vmid}-0`, keptAt, new Set());
    if ((await zfs.own(`${dataset}@${present}`)) === undefined) await zfs.change("snapshot", `${dataset}@${present}`);
    const own = (await zfs.own(dataset)) ?? new Map();
    const [format, guest] = [formatOf(own), localOf(own, GUEST_PROPERTY)];
    const marks = { [REPLACED_PROPERTY]: "yes", ...(guest !== undefined && { [GUEST_PROPERTY]: checkedUid(guest) }) };
    await this.#clone(id, present, kept, marks);
    // Userland ZFS mounts every new clone, so unmount it.
    await format.close(kept, (await zfs.own(kept)) ?? new Map());
    // An interrupted call may have left its ZFS clone of another snapshot. Remove it, or the wrong data are restored.
    await this.close(id, RESTORE);
    // Lift a container volume's quota: while rsync replaces a file, both its old and new content take space.
    const quota = format.isFileSystem ? await liftQuota(zfs, dataset) : 0;
    try {
      const write = format.isFileSystem ? copyDifferences : writeDifferences;
      await write(host, await this.open(id, version, RESTORE), disk, signal);
    } finally {
      await this.close(id, RESTORE);
      if (quota > 0) await format.grow(dataset, own, quota);
    }
  }

  async link(to: VolumeId, guest: string, id: VolumeId, snapshotName: string): Promise<void> {
    await this.#clone(id, snapshotName, datasetOf(this.#parts.dataset, to), { [GUEST_PROPERTY]: checkedUid(guest) });
  }

  async #clone(id: VolumeId, snapshotName: string, name: string, marks: Settings): Promise<void> {
    const { zfs, formatOf, keys } = this.#parts;
    checkedJobOfSnapshot(id, snapshotName);
    const dataset = datasetOf(this.#parts.dataset, id);
    const snapshot = `${dataset}@${snapshotName}`;
    const known = await zfs.propertiesOnlyOf([dataset, snapshot, name]);
    if (known.has(name)) return;
    if (!known.has(snapshot)) throw new QuorateError("DataMissing", `${snapshot} is not on this host`);
    await keys.load(known.get(dataset));
    await zfs.change("clone", ...asOptions({ ...formatOf(known.get(dataset)).atRest, ...marks }), snapshot, name);
  }

  #viewOf(id: VolumeId, user: string): string {
    return `${this.#parts.dataset}/open-${volumeName(id)}.${checkedLabel("user of a snapshot", user)}`;
  }
}
