import type { RecoveryPointCause } from "../../../crds/index.ts";
import { QuorateError } from "../../../lib/errors.ts";
import { compactTime, timeInName, type VolumeId, volumeName, volumeOf } from "./names.ts";

/** A recovery point: data that a guest's volume no longer has. It shares unchanged blocks with the volume. */
export interface StoredRecoveryPoint extends RecoveryPointName {
  /** The uid of the Guest whose data the recovery point holds. */
  readonly guest?: string | undefined;
  readonly cause: RecoveryPointCause;
  /** With the cause `Moved`: the `incarnation` of the disk to which a storage move copied all its data. */
  readonly successor?: string | undefined;
  /** The space used exclusively by the recovery point. */
  readonly bytes: number;
  /** The recovery point contains something that Quorate did not create, such as an administrator's snapshot. */
  readonly hasForeignData: boolean;
}

export interface RecoveryPointName {
  /** For example `kept-vm-100-root-20261121T000000Z`. Never a valid volume name, so guests and jobs ignore it. */
  readonly name: string;
  readonly volume: VolumeId;
  /** When the recovery point was created, in milliseconds since the epoch. */
  readonly keptAt: number;
}

/** Host paths of an opened recovery point's read-only disks. */
export interface OpenRecoveryPoint {
  readonly path: string;
  /** The disk's content when the recovery point diverged from the volume, if still available. */
  readonly basePath?: string;
}

/**
 * Manages a storage's recovery points. Each operation can be interrupted and repeated. A name that is not a recovery
 * point's is refused (`NotOurs`).
 */
export interface RecoveryPointStorage {
  list(): Promise<StoredRecoveryPoint[]>;
  /** The pool's total size: used plus free bytes. */
  poolBytes(): Promise<number>;
  /** Atomically replaces an active disk's content with that at `source`. The old content becomes a recovery point. */
  replace(id: VolumeId, source: string, wallMs: number): Promise<void>;
  /**
   * Turns a disk or copy into a recovery point with the cause `Moved`, after its volume has moved to another storage
   * or node. Succeeds if it is missing.
   * @param successor see `StoredRecoveryPoint.successor`
   */
  retire(id: VolumeId, wallMs: number, successor?: string): Promise<void>;
  /** Creates a recovery point from the named snapshot of a copy, for inspection. The copy is unchanged. */
  show(id: VolumeId, snapshot: string, wallMs: number): Promise<void>;
  open(name: string): Promise<OpenRecoveryPoint>;
  /** Unmounts what `open` has mounted. Errors: `Locked` while the recovery point is in use. */
  close(name: string): Promise<void>;
  /** Destroys a recovery point. Errors: `Locked` while it is in use, has a ZFS hold, or has dependent clones. */
  destroy(name: string): Promise<void>;
}

export function recoveryPointName(id: VolumeId, wallMs: number): string {
  return `kept-${volumeName(id)}-${compactTime(wallMs)}`;
}

/** The reverse of `recoveryPointName`; undefined for any other name. */
export function parseRecoveryPointName(name: string): RecoveryPointName | undefined {
  const volume = volumeOf(/^kept-(.+)-\d{8}T\d{6}Z$/.exec(name)?.[1] ?? "");
  const keptAt = timeInName(name);
  return volume === undefined || Number.isNaN(keptAt) ? undefined : { name, volume, keptAt };
}

export function checkedRecoveryPoint(name: string): string {
  if (parseRecoveryPointName(name) !== undefined) return name;
  throw new QuorateError("NotOurs", `${JSON.stringify(name)} is not the name of a kept branch`);
}
