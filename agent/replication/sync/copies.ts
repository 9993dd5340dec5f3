/** Stores the state of the disk clones that receive synchronous writes here, and adds it to the DiskInventory. */
import { type DiskReport, type Guest, syncInForce } from "../../../crds/index.ts";
import { rfc3339 } from "../../../lib/kube/index.ts";
import type { NodeContext } from "../../context.ts";
import { boolean, list, number, PATHS, record, StateFile, text } from "../../runtime/index.ts";
import {
  type JobId,
  type SnapshotRef,
  type Stamp,
  stampOfSalvaged,
  type VolumeRef,
} from "../../storage/drivers/index.ts";
import type { Session } from "./mechanics/index.ts";

export const READ_EVERY_MS = 5_000;
/**
 * The target stops trusting `InSync` if its reads of `Guest.status.synchronous` are further apart than this. It could
 * have missed a change to `OutOfSync` that an etcd restore then reverted.
 */
const LONGEST_GAP_MS = 30_000;
const ABOVE_ALL_SECONDS = 2 ** 30;

/** When, and in which boot, the target read `Guest.status.synchronous` from the API server. */
export interface Reading {
  readonly bootId: string;
  /** When the Guest was requested from the API server, on the monotonic clock. */
  readonly askedAt: number;
  readonly askedWallMs: number;
  /** The status and transition time of the Cluster's StoreWentBack condition. A change indicates an etcd restore. */
  readonly restores: string;
}

/** A copy's newest snapshot and owning job, saved so that applying synchronous writes to the copy can be undone. */
export interface Base extends SnapshotRef {
  readonly volume: string;
  readonly job: JobId;
}

/**
 * The target node's record of a guest's synchronous copy: the disk clones that receive each write. The inherited
 * `Reading` fields show when `Guest.status.synchronous` last confirmed that the clones are current.
 */
export interface SyncCopy extends Session, Reading {
  readonly source: string;
  readonly run: number;
  readonly volumes: readonly VolumeRef[];
  readonly isConfirmed: boolean;
  /** Why `InSync` in the Guest's status may be stale: etcd was restored, or may have been while this host rebooted. */
  readonly doubt?: "Reboot" | "Restore";
  /** This node has seen `InSync` in the Guest's status, so the synchronous copy is complete and crash-consistent. */
  readonly wasInSync?: boolean;
  /** Why the synchronous writes are being applied to this node's volumes. Persisted before that begins. */
  readonly use?: "Start" | "RecoveryPoint" | undefined;
  /** What to roll each volume back to, if applying the synchronous writes to it must be undone. */
  readonly bases?: readonly Base[];
  /**
   * The clones that received the synchronous writes were applied to the volumes, and removed. The name is a stored key,
   * and has nothing to do with a site's Promotion.
   */
  readonly isPromoted?: true;
}

const VOLUMES = list(record({ vmid: number, volume: text, storage: text }));
/** The state file of a synchronous copy. If it is lost, a failover uses the last snapshot, and reports data loss. */
export const FILE = new StateFile<SyncCopy>(
  record({
    guest: text,
    id: text,
    source: text,
    run: number,
    volumes: VOLUMES,
    isConfirmed: boolean,
    askedAt: number,
    askedWallMs: number,
  }),
  { use: undefined },
);

/**
 * Decides, after each read of the Guest, whether the target can still trust that its synchronous copy is current. An
 * etcd restore, a reboot or a long gap between reads ends that trust permanently: the Guest's status may be stale.
 */
export function afterReading(copy: SyncCopy, reading: Reading, now: number): SyncCopy {
  if (copy.restores !== reading.restores) return { ...copy, isConfirmed: false, doubt: "Restore" };
  if (copy.bootId !== reading.bootId) return { doubt: "Reboot", ...copy, isConfirmed: false };
  return copy.isConfirmed && now - copy.askedAt <= LONGEST_GAP_MS
    ? { ...copy, ...reading }
    : { ...copy, isConfirmed: false };
}

/**
 * Builds the stamp by which a failover ranks a synchronous copy that may have missed writes.
 * - Normally, the copy ranks above all snapshots of its guest run.
 * - After a reboot or etcd restore, it ranks only above the snapshots from before the target last read `InSync`.
 * - `dataTime` is earlier than that read, which may itself have followed an unnoticed etcd restore.
 * @returns undefined if the newest snapshot may have newer data
 */
export function unconfirmedStamp({ askedWallMs, doubt }: SyncCopy, newest: Stamp): Stamp | undefined {
  const [snapshotMs, marginMs] = [Date.parse(newest.dataTime), 2 * LONGEST_GAP_MS];
  if (doubt && snapshotMs > askedWallMs + (doubt === "Restore" ? -marginMs : marginMs)) return undefined;
  const seconds = doubt ? Math.ceil((askedWallMs + READ_EVERY_MS - snapshotMs) / 1000) : ABOVE_ALL_SECONDS;
  return stampOfSalvaged(newest, rfc3339(Math.max(snapshotMs, askedWallMs - marginMs)), Math.max(0, seconds));
}

export class SyncCopies {
  /** By guest: when (monotonic time) its synchronous copy could not become its disks for lack of space. */
  readonly noSpaceAt = new Map<string, number>();
  readonly #options: Pick<NodeContext, "host" | "namespace">;
  #all = new Map<string, SyncCopy>();
  #loaded: Promise<void> | undefined;

  constructor(options: Pick<NodeContext, "host" | "namespace">) {
    this.#options = options;
  }

  /** The synchronous copies on this node, by guest name. Only the first call reads their state files. */
  async all(): Promise<ReadonlyMap<string, SyncCopy>> {
    this.#loaded ??= this.#load().catch((error: unknown) => {
      this.#loaded = undefined;
      throw error;
    });
    await this.#loaded;
    return this.#all;
  }

  async ofVmid(vmid: number): Promise<SyncCopy | undefined> {
    return [...(await this.all()).values()].find(({ volumes }) => volumes[0]?.vmid === vmid);
  }

  async set(guest: string, copy: SyncCopy | undefined): Promise<void> {
    const { host, namespace } = this.#options;
    const path = `${PATHS.syncCopies}/${namespace}.${guest}.json`;
    await (copy === undefined ? host.removeFile(path) : FILE.write(host, path, copy));
    if (copy === undefined) this.#all.delete(guest);
    else this.#all.set(guest, copy);
  }

  /** Amends a guest's DiskInventory entries to show its synchronous copy, which is newer than the last snapshot. */
  async shownIn(reports: readonly DiskReport[], guest: Guest): Promise<readonly DiskReport[]> {
    const copy = (await this.all()).get(guest.metadata.name);
    if (!copy || copy.isPromoted) return reports;
    const record = syncInForce(guest);
    return reports.map((report) => {
      const { role, run = 0, sequence = 0, dataTime = "", final, storageName, volume } = report;
      const isCloned = copy.volumes.some((ref) => ref.storage === storageName && ref.volume === volume);
      if (role === "Copy" && this.noSpaceAt.has(copy.guest)) return { ...report, role: "Incomplete" };
      if (role !== "Copy" || final || !isCloned || copy.use === "RecoveryPoint") return report;
      if (copy.isConfirmed) return { ...report, syncId: copy.id };
      const isRecorded = record?.id === copy.id && record.state === "InSync" && record.run === run;
      return isRecorded ? { ...report, ...unconfirmedStamp(copy, { run, sequence, dataTime }) } : report;
    });
  }

  async #load(): Promise<void> {
    const { host, namespace } = this.#options;
    for (const copy of await FILE.readAll(host, PATHS.syncCopies, namespace))
      this.#all.set(copy.guest, afterReading(copy, { ...copy, bootId: await host.bootId() }, copy.askedAt));
  }
}
