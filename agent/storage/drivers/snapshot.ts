import type { JobId } from "./names.ts";
import type { Stamp } from "./stamp.ts";

/** A snapshot of a volume, on any type of storage. It keeps its identity when it is replicated. */
export interface Snapshot {
  /**
   * A unique id that is the same on every copy: the ZFS GUID, or the btrfs received UUID. It satisfies `isSnapshotId`,
   * and is opaque outside the driver.
   */
  readonly id: string;
  /** Orders the snapshots of a volume on one node. Not comparable between nodes. */
  readonly order: number;
  readonly name: string;
  /** The job that took the snapshot. Absent for a snapshot taken outside Quorate, which is exempt from pruning. */
  readonly job?: JobId;
  /** Creation time in seconds since the epoch, by the source's clock. Use `order` to sort a volume's snapshots. */
  readonly createdAt: number;
  /** The number of locks against the snapshot's deletion (as by `zfs hold`), including Quorate's. */
  readonly holds: number;
  /** Bytes written between the previous snapshot and this one, if the storage reports it. */
  readonly writtenBytes?: number;
  /** Set if this is a cursor (ZFS bookmark): it has no data, but can be the base of an incremental stream. */
  readonly isCursor?: true;
  /** The nodes whose copy ends with this snapshot, as far as this node knows. See base-tracker.ts. */
  readonly newestOn?: readonly string[];
  /** How recent the data is. Absent if the snapshot was taken outside Quorate, or handled by an older agent. */
  readonly stamp?: Stamp | undefined;
}

/** Identifies a snapshot or ZFS bookmark. Both the id and the name must match. */
export type SnapshotRef = Pick<Snapshot, "id" | "name" | "isCursor">;

/** Used in place of a node name in `Snapshot.newestOn`, when any node's copy may need the snapshot as its base. */
export const ANY_NODE = "*";

/** Records snapshot `id` as the newest on `node`, so that it is not pruned. Omit `id` to clear the node's records. */
export interface CopyMark {
  readonly node: string;
  readonly id?: string;
  /**
   * If set, earlier snapshots recorded for `node` stay protected from pruning too. Used when it is unknown which
   * snapshot that node's copy ends with. Implied for `ANY_NODE`.
   */
  readonly also?: true;
}

/** Whether a snapshot id is well-formed: one word that is safe in an argument, a path and a message. */
export function isSnapshotId(id: string): boolean {
  return /^[A-Za-z0-9][-A-Za-z0-9]{0,63}$/.test(id);
}
