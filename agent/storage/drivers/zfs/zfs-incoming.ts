import { QuorateError } from "../../../../lib/errors.ts";
import { clusterClock } from "../../../../lib/remote-clock.ts";
import type { ActiveVolume, IncomingCopies } from "../incoming.ts";
import type { VolumeId } from "../names.ts";
import type { Stamp } from "../stamp.ts";
import { AUTO_SNAPSHOT_PROPERTY, REPLICA_PROPERTY, STAMP_PROPERTY } from "./zfs-cli.ts";
import { stampSetting } from "./zfs-marks.ts";
import { datasetOf } from "./zfs-names.ts";
import type { ZfsParts } from "./zfs-parts.ts";
import type { ZfsRollbacks } from "./zfs-rollbacks.ts";
import { localOf, stateOf } from "./zfs-state.ts";
import { requirePlainCopy } from "./zfs-stream.ts";

/** Set on a copy during live migration: the GUID of its last valid snapshot. Later writes are provisional. */
const INCOMING_PROPERTY = "dev.quorate:incoming";

/** Turns a copy into the guest's own disk, keeping its current content. */
type TakeOver = (id: VolumeId, guest: string | undefined) => Promise<unknown>;

/**
 * Receives a live migration's writes directly in the copy, after labelling it with INCOMING_PROPERTY. A clone would not
 * work, because it could not be renamed while the guest has it open.
 */
export class ZfsIncoming implements IncomingCopies {
  readonly #parts: ZfsParts;
  readonly #rollbacks: ZfsRollbacks;
  readonly #takeOver: TakeOver;

  constructor(parts: ZfsParts, rollbacks: ZfsRollbacks, takeOver: TakeOver) {
    this.#takeOver = takeOver;
    this.#parts = parts;
    this.#rollbacks = rollbacks;
  }

  async open(id: VolumeId, snapshot: string): Promise<ActiveVolume> {
    const { zfs, format, keys } = this.#parts;
    const { dataset, known, own, state, base } = await this.#read(id);
    if (own === undefined || state.replicaOf === undefined || state.versions.at(-1)?.id !== snapshot || base)
      throw new QuorateError("StaleData", `${dataset} is no copy that ends with snapshot ${snapshot}`);
    requirePlainCopy(dataset, known);
    await zfs.change("set", `${INCOMING_PROPERTY}=${snapshot}`, dataset);
    await keys.load(own);
    return { path: await format.open(dataset, own, "Writable"), direct: format.type === "volume" };
  }

  async keep(id: VolumeId, stamp: Stamp | undefined): Promise<void> {
    const { zfs } = this.#parts;
    const { dataset, state, base } = await this.#read(id);
    if (base === undefined) return;
    if (stamp === undefined) await zfs.change("inherit", STAMP_PROPERTY, dataset);
    else await zfs.set(dataset, undefined, stampSetting(stamp));
    await this.#takeOver(id, state.guest);
    await zfs.change("inherit", INCOMING_PROPERTY, dataset);
  }

  async drop(id: VolumeId): Promise<void> {
    const { zfs, format } = this.#parts;
    const { dataset, own, base } = await this.#read(id);
    if (own === undefined || base === undefined) return;
    if (own.get("mounted")?.value === "yes") await zfs.change("unmount", dataset);
    // Discard what the aborted live migration wrote to this copy. If the copy has a snapshot newer than `base`, the
    // rollback fails, and the next replication run saves that snapshot as a recovery point.
    await zfs.rollBack(`${dataset}@${base.name}`);
    // Make the copy read-only. This must follow the rollback: after a crash, a guest start checks only writable copies
    // for the writes of an aborted live migration.
    await format.close(dataset, (await zfs.own(dataset)) ?? own);
    await zfs.change("inherit", INCOMING_PROPERTY, dataset);
  }

  async leave(id: VolumeId, snapshot: string): Promise<void> {
    const { zfs, format } = this.#parts;
    const { dataset, own, state } = await this.#read(id);
    const newest = state.versions.at(-1);
    if (own === undefined) return;
    if (state.replicaOf === undefined) {
      const job = state.versions.find((each) => each.id === snapshot)?.job;
      if (newest?.job === undefined || job === undefined) return format.close(dataset, own);
      await zfs.change("set", `${INCOMING_PROPERTY}=${newest.id}`, dataset);
      await zfs.set(dataset, own, { [AUTO_SNAPSHOT_PROPERTY]: "false", [REPLICA_PROPERTY]: job });
    }
    await this.drop(id);
  }

  async usedBytes(id: VolumeId): Promise<number> {
    return (await this.#read(id)).state.referencedBytes ?? 0;
  }

  async freeBytes(): Promise<number> {
    return (await this.#parts.zfs.numbers(this.#parts.dataset, "available"))[0] ?? 0;
  }

  /**
   * Before a guest starts from a copy, moves the writes of a migration with unknown outcome into a recovery point.
   * @returns whether there was such a migration
   */
  async setAsideUnsettled(id: VolumeId): Promise<boolean> {
    const { state, base } = await this.#read(id);
    if (base === undefined || state.replicaOf === undefined) return false;
    await this.#rollbacks.rollBackWithRecoveryPoint(id, state.replicaOf, state, base, clusterClock.wallMs());
    return true;
  }

  /** Reads the volume's state. If a migration is writing to the copy, `base` is the snapshot to roll back to. */
  async #read(id: VolumeId) {
    const dataset = datasetOf(this.#parts.dataset, id);
    const known = await this.#parts.zfs.properties([dataset], [INCOMING_PROPERTY]);
    const [own, state] = [known.get(dataset), stateOf(id, dataset, known)];
    const mark = own && state.replicaOf !== undefined ? localOf(own, INCOMING_PROPERTY) : undefined;
    const sinceLastRun = state.versions.slice(state.versions.findLastIndex(({ job }) => job !== undefined));
    return { dataset, known, own, state, base: sinceLastRun.find((snapshot) => snapshot.id === mark) };
  }
}
