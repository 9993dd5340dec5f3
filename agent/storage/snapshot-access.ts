import type { VolumeId } from "./names.ts";

/** Reads the versions of a volume, and goes back to them. Each operation can be interrupted and repeated. */
export interface SnapshotAccess {
  /**
   * Shows the disk of a version, also of a copy, until `close`. If `user` has a version of the volume open, that one is
   * shown.
   * @returns its path on the host, to be read only. Errors: `DataMissing`, `NotOurs`
   */
  open(id: VolumeId, version: string, user: string): Promise<string>;
  close(id: VolumeId, user: string): Promise<void>;
  /** Closes all that `user` has open on this storage, also of volumes that no guest has any more. */
  closeAll(user: string): Promise<void>;
  /**
   * Gives a guest's own, active disk the content of one of its versions. Only blocks that differ are written. All
   * versions stay, and the present content becomes a kept branch.
   */
  restore(id: VolumeId, how: RestoreOrder): Promise<void>;
  /**
   * Makes the volume `to` for this Guest uid, without copying data. The version cannot be destroyed while `to` exists,
   * on some storages.
   */
  link(to: VolumeId, guest: string, id: VolumeId, version: string): Promise<void>;
}

export interface RestoreOrder {
  readonly version: string;
  /** As `StorageDriver.activate` returned it. */
  readonly disk: string;
  /** Names the branch, so a repeated call makes no second one. Milliseconds since the epoch. */
  readonly keptAt: number;
  readonly signal: AbortSignal;
}
