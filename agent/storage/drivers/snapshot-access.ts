import type { VolumeId } from "./names.ts";

/** Reads, restores and clones the snapshots of a volume. Each operation can be interrupted and repeated. */
export interface SnapshotAccess {
  /**
   * Exposes a snapshot of a disk or copy until `close`. `user` names the reader, such as "restore". If that reader
   * already has a snapshot of this volume open, the open snapshot is returned instead.
   * @returns a host path, which must not be written to. Errors: `DataMissing`, `NotOurs`
   */
  open(id: VolumeId, snapshot: string, user: string): Promise<string>;
  close(id: VolumeId, user: string): Promise<void>;
  /** The volumes of which the reader named `user` has a snapshot open. */
  opened(user: string): Promise<VolumeId[]>;
  /**
   * Restores an active disk to one of its snapshots, writing only the blocks that differ. All snapshots remain, and the
   * previous content becomes a recovery point.
   */
  restore(id: VolumeId, how: RestoreOrder): Promise<void>;
  /**
   * Creates the volume `to` for this Guest uid as a linked clone of a snapshot. On some storages, the snapshot cannot
   * be destroyed while the clone exists.
   */
  link(to: VolumeId, guest: string, id: VolumeId, snapshot: string): Promise<void>;
}

export interface RestoreOrder {
  readonly version: string;
  /** The disk's path, as returned by `StorageDriver.activate`. */
  readonly disk: string;
  /** The overwritten data become a recovery point named after this time (Unix ms). Retries must pass the same time. */
  readonly keptAt: number;
  readonly signal: AbortSignal;
}
