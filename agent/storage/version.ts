import type { JobId } from "./names.ts";
import type { Stamp } from "./stamp.ts";

/** A version of a volume: a snapshot, however the storage makes it. All copies of the volume share their versions. */
export interface Version {
  /**
   * The same on every copy, and unique for ever. The driver chooses it (the GUID of ZFS, the received UUID of btrfs).
   * Other code only compares it. `isVersionId` holds for it.
   */
  readonly id: string;
  /** Orders the versions of one side. Means nothing on the other. */
  readonly order: number;
  readonly name: string;
  /**
   * The job of the guest that made the version. Absent: a user or another tool made it, and Quorate never removes it.
   */
  readonly job?: JobId;
  /** Seconds since the epoch as the source's clock said. For people only. */
  readonly createdAt: number;
  /** How many holds keep it, ours included. */
  readonly holds: number;
  /** Bytes written between the version before and this one, where the storage can say. */
  readonly writtenBytes?: number;
  /** Only a cursor is left of it: see `ReplicationStorage.moveCursor`. */
  readonly isCursor?: true;
  /** The nodes whose newest copy this is, as far as this node knows: see `guarantee.ts`. Absent: none. */
  readonly newestOn?: readonly string[];
  /** Absent: a user made it, or an agent of an earlier release made or received it. */
  readonly stamp?: Stamp | undefined;
}

/** Refers to a version. The id decides, and the name must match. */
export type VersionRef = Pick<Version, "id" | "name" | "isCursor">;

/** Stands for any node. It is never the name of a node. */
export const ANY_NODE = "*";

/** The newest version of which a node has a copy. Without an id: the node no longer has a copy. */
export interface CopyMark {
  readonly node: string;
  readonly id?: string;
  /** The node may have this version, too, so its other mark stays. Always the case for `ANY_NODE`. */
  readonly also?: true;
}

/** What ids look like, whichever storage made them: one word that is safe in an argument, a path and a message. */
export function isVersionId(id: string): boolean {
  return /^[A-Za-z0-9][-A-Za-z0-9]{0,63}$/.test(id);
}
