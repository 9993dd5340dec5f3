import type { JobId, VolumeId } from "./names.ts";
import type { Stamp } from "./stamp.ts";
import type { Version } from "./version.ts";

/**
 * What not every storage can do. `Resume`: resume an interrupted stream. `Cursors`: see
 * `ReplicationStorage.moveCursor`. `Compressed`: send and receive blocks as they are stored. `Raw`: the same for
 * encrypted ones. `LargeBlocks`: at least in their size.
 */
export type Ability = "Resume" | "Cursors" | "Compressed" | "Raw" | "LargeBlocks";

/** The state of one volume on one node. `versions` are in the order of their creation on this node. */
export interface VolumeState {
  readonly id: VolumeId;
  readonly exists: boolean;
  readonly versions: readonly Version[];
  /**
   * Identifies this volume among all that had the same name on this node. A recreated copy has another value. Absent if
   * the storage has no such value.
   */
  readonly incarnation?: string;
  /** The uid of the Guest object whose volume this is; absent: an earlier version made it, so it is not known. */
  readonly guest?: string;
  /**
   * The job whose copy this is. A copy is read-only and not mounted. A guest may start from it only after `activate`.
   */
  readonly replicaOf?: JobId;
  /**
   * The `order` of the version from which the guest continued here after the last take-over. Later versions that only
   * other copies have belong to an ended history.
   */
  readonly tookOverAt?: number;
  /**
   * Of a disk that is no copy: the run that writes or wrote it, or the stamp of the copy that it was taken over from.
   */
  readonly stamp?: Stamp | undefined;
  /** The volume is a file system, and no disk. */
  readonly isFileSystem?: true;
  readonly referencedBytes?: number;
  /** The storage encrypts the volume. Only a raw stream of it is encrypted. */
  readonly encrypted?: true;
  /** Bytes written after the newest version, where the storage can say. */
  readonly writtenBytes?: number;
  /** Each is an `Ability`, or one of a later release. Absent: none. */
  readonly abilities?: readonly string[];
  /** Those of the guest's jobs. */
  readonly cursors?: readonly Version[];
  /** A stream that was cut. Nothing of it is visible. With the token, the source can send the rest. */
  readonly partial?: { readonly from?: string; readonly to: string; readonly token: string };
}
