import type { VolumeId } from "./names.ts";
import type { Stamp } from "./stamp.ts";

/** The disk of a volume that a guest may use. */
export interface ActiveVolume {
  readonly path: string;
  /** Whether to open it with O_DIRECT. */
  readonly direct: boolean;
  /** `path` is its top folder. Only root can reach it, and it may be mounted nosuid and nodev. */
  readonly isFileSystem?: true;
}

/**
 * Copies that a live migration writes to. Until it ends, such a disk is of no one moment, so no guest starts from it: a
 * failover goes on from the snapshot. Each operation can be interrupted and repeated.
 */
export interface IncomingCopies {
  /**
   * Makes a writable disk of a copy, which stays a copy.
   * @param version the id of the snapshot that the copy must end with. Errors: `StaleData`
   */
  open(id: VolumeId, version: string): Promise<ActiveVolume>;
  /**
   * The migration has succeeded: the disk, which may be in use, becomes this node's own. Does nothing unless it is
   * still as `open` made it.
   */
  keep(id: VolumeId, stamp: Stamp | undefined): Promise<void>;
  /** The migration has failed: the copy is its snapshot again. Does nothing to any other volume. */
  drop(id: VolumeId): Promise<void>;
  /**
   * On the source: the guest's own disk goes back to its newest snapshot, and becomes a copy of the job that made
   * `version`.
   */
  leave(id: VolumeId, version: string): Promise<void>;
  /** What the disk of a running guest takes on the storage. */
  usedBytes(id: VolumeId): Promise<number>;
  freeBytes(): Promise<number>;
}
