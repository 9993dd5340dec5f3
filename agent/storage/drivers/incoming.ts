import type { VolumeId } from "./names.ts";
import type { Stamp } from "./stamp.ts";

/** A volume that is open for writing on this host. */
export interface ActiveVolume {
  readonly path: string;
  /** Whether to open the disk with O_DIRECT. */
  readonly direct: boolean;
  /** Set if `path` is a file system's top folder. Only root can reach it, and it may be mounted nosuid and nodev. */
  readonly isFileSystem?: true;
}

/**
 * Copies that a live migration writes to. Such a disk is inconsistent until the migration completes, so a failover
 * starts from the last snapshot instead. Each operation can be interrupted and repeated.
 */
export interface IncomingCopies {
  /**
   * Opens a copy for a live migration's writes. It does not become the guest's own disk until `keep`.
   * @param snapshot the id that the copy's newest snapshot must have. Errors: `StaleData`
   */
  open(id: VolumeId, snapshot: string): Promise<ActiveVolume>;
  /**
   * After a successful live migration, turns the copy into the guest's own disk, even while it is in use. Does nothing
   * unless the copy is still open for that migration's writes.
   */
  keep(id: VolumeId, stamp: Stamp | undefined): Promise<void>;
  /** After a failed migration, reverts the copy to its snapshot. Does nothing if `open` was not called on it. */
  drop(id: VolumeId): Promise<void>;
  /**
   * On a live migration's source node, rolls the disk back to its newest snapshot, and turns it into a copy.
   * @param snapshot a snapshot id. The replication job that took this snapshot will maintain the copy
   */
  leave(id: VolumeId, snapshot: string): Promise<void>;
  /** The space that a running guest's disk occupies on the storage. */
  usedBytes(id: VolumeId): Promise<number>;
  freeBytes(): Promise<number>;
}
