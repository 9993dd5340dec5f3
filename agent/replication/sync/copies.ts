/** The target's persistent state for its clones, and how its DiskInventory reports them. */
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
/** A longer gap between two reads of the record could hide an `OutOfSync` and an etcd restore. */
const LONGEST_GAP_MS = 30_000;
const ABOVE_ALL_SECONDS = 2 ** 30;

/** One quorum read of the Guest's `status.synchronous` (the record). */
export interface Reading {
  readonly bootId: string;
  /** When the request was sent, as the clock's elapsedMs and wallMs. */
  readonly askedAt: number;
  readonly askedWallMs: number;
  /** Changes with the condition StoreWentBack. */
  readonly restores: string;
}

/** A copy's job and newest snapshot. */
export interface Base extends SnapshotRef {
  readonly volume: string;
  readonly job: JobId;
}

/** The clones of one session. The `Reading` fields are from the last read that confirmed them. */
export interface SyncCopy extends Session, Reading {
  readonly source: string;
  readonly run: number;
  readonly volumes: readonly VolumeRef[];
  readonly isConfirmed: boolean;
  /** An etcd restore, or a reboot that could hide one, occurred since the last confirmation. */
  readonly doubt?: "Reboot" | "Restore";
  /** The record was observed as InSync, so the clones are crash-consistent. */
  readonly wasInSync?: boolean;
  /** Why the clones are promoted. Persisted before the promotion begins. */
  readonly use?: "Start" | "RecoveryPoint" | undefined;
  /** Each volume's job and newest snapshot before the promotion. */
  readonly bases?: readonly Base[];
  /** The clones are gone. */
  readonly isPromoted?: true;
}

const VOLUMES = list(record({ vmid: number, volume: text, storage: text }));
/** Without the file, the clones are not used. A failover then starts from a snapshot, and shows its loss. */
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

/** Applies a read that was answered at `now`. An unconfirmed copy is never confirmed again. */
export function afterReading(copy: SyncCopy, reading: Reading, now: number): SyncCopy {
  if (copy.restores !== reading.restores) return { ...copy, isConfirmed: false, doubt: "Restore" };
  if (copy.bootId !== reading.bootId) return { doubt: "Reboot", ...copy, isConfirmed: false };
  return copy.isConfirmed && now - copy.askedAt <= LONGEST_GAP_MS
    ? { ...copy, ...reading }
    : { ...copy, isConfirmed: false };
}

/**
 * The stamp of clones that are recorded as InSync, but unconfirmed. They outrank the snapshots of their run; with
 * `doubt`, only those up to the last confirmation. Their data time is backdated, because that confirmation may have
 * followed an etcd restore that was detected later.
 * @returns undefined if the newest snapshot may be newer than the clones
 */
export function unconfirmedStamp({ askedWallMs, doubt }: SyncCopy, newest: Stamp): Stamp | undefined {
  const [snapshotMs, marginMs] = [Date.parse(newest.dataTime), 2 * LONGEST_GAP_MS];
  if (doubt && snapshotMs > askedWallMs + (doubt === "Restore" ? -marginMs : marginMs)) return undefined;
  const seconds = doubt ? Math.ceil((askedWallMs + READ_EVERY_MS - snapshotMs) / 1000) : ABOVE_ALL_SECONDS;
  return stampOfSalvaged(newest, rfc3339(Math.max(snapshotMs, askedWallMs - marginMs)), Math.max(0, seconds));
}

export class SyncCopies {
  /** By guest: when a promotion last lacked space, on the clock's elapsedMs. No guest can start from those copies. */
  readonly noSpaceAt = new Map<string, number>();
  readonly #options: Pick<NodeContext, "host" | "namespace">;
  #all = new Map<string, SyncCopy>();
  #loaded: Promise<void> | undefined;

  constructor(options: Pick<NodeContext, "host" | "namespace">) {
    this.#options = options;
  }

  /** By guest. Only the first call reads files. */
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

  /** Adds the state of the clones to a guest's disk reports. */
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
