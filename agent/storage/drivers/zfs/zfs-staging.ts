import { classify } from "../../../../lib/errors.ts";
import { snapshotJob, type VolumeId } from "../names.ts";
import { AUTO_SNAPSHOT_PROPERTY, asOptions, type ZfsCli } from "./zfs-cli.ts";
import type { ZfsHolds } from "./zfs-holds.ts";
import { STAGING, stagedOf } from "./zfs-names.ts";

/** Manages the unmounted staging dataset, in which full streams are received and replacement volumes are prepared. */
export class ZfsStaging {
  readonly #zfs: ZfsCli;
  readonly #holds: ZfsHolds;
  readonly #dataset: string;

  constructor(zfs: ZfsCli, holds: ZfsHolds, dataset: string) {
    this.#zfs = zfs;
    this.#holds = holds;
    this.#dataset = dataset;
  }

  /** Returns the temporary dataset name under which to build a volume, after destroying any leftover of that name. */
  async prepare(id: VolumeId): Promise<string> {
    await this.discard(id);
    const staging = `${this.#dataset}/${STAGING}`;
    const settings = { mountpoint: "none", canmount: "off", [AUTO_SNAPSHOT_PROPERTY]: "false" };
    if ((await this.#zfs.own(staging)) === undefined)
      await this.#zfs.change("create", ...asOptions(settings), staging).catch((error: unknown) => {
        // A concurrent receive for another guest may have just created the shared staging dataset.
        if (classify(error).reason !== "NameTaken") throw error;
      });
    return stagedOf(this.#dataset, id);
  }

  /** Destroys the temporary dataset in which the volume was being received or built, if it exists. */
  async discard(id: VolumeId): Promise<void> {
    const staged = stagedOf(this.#dataset, id);
    const known = await this.#zfs.properties([staged]);
    if (!known.has(staged)) return;
    for (const [name, of] of known) {
      const maker = name.startsWith(`${staged}@`) ? snapshotJob(name.slice(staged.length + 1)) : undefined;
      if (maker !== undefined && Number(of.get("userrefs")?.value) > 0) await this.#holds.release(maker, name);
    }
    await this.#zfs.change("destroy", "-r", staged);
  }
}
