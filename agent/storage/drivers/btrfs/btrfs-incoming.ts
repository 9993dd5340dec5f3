import { QuorateError } from "../../../../lib/errors.ts";
import { marksOfTakeOver } from "../base-tracker.ts";
import { DISK_FILE } from "../disk-file.ts";
import type { ActiveVolume, IncomingCopies } from "../incoming.ts";
import type { VolumeId } from "../names.ts";
import type { Stamp } from "../stamp.ts";
import type { BtrfsCli } from "./btrfs-cli.ts";
import { BtrfsVolume, snapshotsOf, withMarks } from "./btrfs-volume.ts";

/** Receives a live migration's writes in a separate subvolume, `incoming`, which failovers ignore. */
export class BtrfsIncoming implements IncomingCopies {
  readonly #btrfs: BtrfsCli;
  readonly #path: string;

  constructor(btrfs: BtrfsCli, path: string) {
    this.#btrfs = btrfs;
    this.#path = path;
  }

  /** Opens a writable disk for a live migration. @param content the subvolume to clone, instead of `snapshot` */
  async open(id: VolumeId, snapshot: string, content?: string): Promise<ActiveVolume> {
    const { volume, incoming } = this.#of(id);
    await volume.change(async (record) => {
      const newest = record.versions.at(-1);
      if (record.replicaOf === undefined || newest?.id !== snapshot)
        throw new QuorateError("StaleData", `${volume.path} is no copy that ends with snapshot ${snapshot}`);
      await this.#btrfs.destroy(incoming);
      await this.#btrfs.snapshot(content ?? volume.version(newest.name), incoming, "Writable");
      return { ...record, incomingFrom: snapshot };
    });
    // The virtual machine's unprivileged user must be able to traverse this folder.
    await this.#btrfs.host.run("chmod", ["0711", "--", volume.path], { timeoutMs: 30_000 });
    return { path: `${incoming}/${DISK_FILE}`, direct: false };
  }

  /**
   * Makes a live-migrated disk the guest's disk, by renaming the subvolume `incoming` to `live`. `volume.json` must
   * stop marking the volume as a copy first, or cleanup would delete `live`. The guest cannot start between these
   * steps.
   */
  async keep(id: VolumeId, stamp: Stamp | undefined): Promise<void> {
    const { volume, incoming } = this.#of(id);
    if (!(await this.#btrfs.host.folders.isThere(incoming))) return;
    await volume.change((record) => {
      const { replicaOf, incomingFrom, ...own } = record;
      const newest = record.versions.at(-1);
      if (replicaOf === undefined || newest === undefined || newest.id !== incomingFrom) return record;
      return withMarks(id, { ...own, stamp, tookOverAt: newest.order }, marksOfTakeOver(snapshotsOf(id, record)));
    });
    if (!(await this.#isHalfKept(volume))) return;
    await this.#btrfs.host.folders.rename(incoming, volume.live);
    await this.#btrfs.sync(this.#path);
  }

  async drop(id: VolumeId): Promise<void> {
    const { volume, incoming } = this.#of(id);
    if (!(await this.#isHalfKept(volume))) await this.#btrfs.destroy(incoming);
  }

  async #isHalfKept(volume: BtrfsVolume): Promise<boolean> {
    return (await volume.read())?.replicaOf === undefined && !(await this.#btrfs.host.folders.isThere(volume.live));
  }

  async leave(id: VolumeId, snapshot: string): Promise<void> {
    await this.#of(id).volume.change((record) => {
      const job = snapshotsOf(id, record).find((each) => each.id === snapshot)?.job;
      return record.replicaOf !== undefined || job === undefined ? record : { ...record, replicaOf: job };
    });
  }

  usedBytes(id: VolumeId): Promise<number> {
    return this.#product("-c", "%b %B", "--", `${this.#of(id).volume.live}/${DISK_FILE}`);
  }

  freeBytes(): Promise<number> {
    return this.#product("-f", "-c", "%a %S", "--", this.#path);
  }

  async #product(...args: string[]): Promise<number> {
    const [blocks, blockBytes] = (await this.#btrfs.host.run("stat", args, { timeoutMs: 30_000 })).stdout.split(" ");
    return Number(blocks) * Number(blockBytes);
  }

  #of(id: VolumeId): { volume: BtrfsVolume; incoming: string } {
    const volume = new BtrfsVolume(this.#btrfs, this.#path, id);
    return { volume, incoming: `${volume.path}/incoming` };
  }
}
