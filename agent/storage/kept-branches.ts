import type { RecoveryPointCause } from "../../crds/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import { compactTime, timeInName, type VolumeId, volumeName, volumeOf } from "./names.ts";

/**
 * Data of a volume that its guest did not go on with. It shares its blocks with the volume, as far as they are the
 * same.
 */
export interface KeptBranch extends BranchName {
  /** The uid of the Guest object. */
  readonly guest?: string | undefined;
  readonly cause: RecoveryPointCause;
  /** What only the branch uses. */
  readonly bytes: number;
  /** It holds something that Quorate did not make, such as a person's snapshot. */
  readonly hasForeignData: boolean;
}

export interface BranchName {
  /** `kept-vm-100-root-20261121T000000Z`: no volume's name, so no guest and no job uses it. */
  readonly name: string;
  readonly volume: VolumeId;
  /** Milliseconds since the epoch. */
  readonly keptAt: number;
}

/** Paths of read-only disks on the host. */
export interface OpenBranch {
  readonly path: string;
  /** The disk as it was when the branch parted from the volume. Absent: that is not known any more. */
  readonly basePath?: string;
}

/**
 * The branches that `ReplicationStorage.branchOff` keeps. Each operation can be interrupted and repeated. Any other
 * name is refused (`NotOurs`).
 */
export interface KeptBranches {
  /** Errors: `StorageMissing`. */
  list(): Promise<KeptBranch[]>;
  /** The size of the pool, used and free. */
  poolBytes(): Promise<number>;
  /**
   * Gives a guest's own, active disk the content at the path `source`, at once or not at all. Its present content
   * becomes a branch.
   */
  replace(id: VolumeId, source: string, wallMs: number): Promise<void>;
  /**
   * Turns a volume that has moved to another storage into a branch with the cause `Moved`, be it a disk or a copy.
   * Succeeds if it is missing.
   */
  retire(id: VolumeId, wallMs: number): Promise<void>;
  /** Makes a branch of a copy's version with this name, for a person to look at. The copy stays as it is. */
  show(id: VolumeId, version: string, wallMs: number): Promise<void>;
  open(name: string): Promise<OpenBranch>;
  /** Errors: `Locked`, while somebody uses it. */
  close(name: string): Promise<void>;
  /** Errors: `Locked`, while somebody uses it, holds it, or depends on it. */
  destroy(name: string): Promise<void>;
}

export function branchName(id: VolumeId, wallMs: number): string {
  return `kept-${volumeName(id)}-${compactTime(wallMs)}`;
}

/** The reverse of `branchName`; undefined for any other name. */
export function parseBranchName(name: string): BranchName | undefined {
  const volume = volumeOf(/^kept-(.+)-\d{8}T\d{6}Z$/.exec(name)?.[1] ?? "");
  const keptAt = timeInName(name);
  return volume === undefined || Number.isNaN(keptAt) ? undefined : { name, volume, keptAt };
}

/** @throws QuorateError NotOurs */
export function checkedBranch(name: string): string {
  if (parseBranchName(name) !== undefined) return name;
  throw new QuorateError("NotOurs", `${JSON.stringify(name)} is not the name of a kept branch`);
}
