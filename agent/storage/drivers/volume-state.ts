import type { JobId, VolumeId } from "./names.ts";
import type { Snapshot } from "./snapshot.ts";
import type { Stamp } from "./stamp.ts";

/**
 * Optional storage capabilities. `Resume`: resume an interrupted stream. `Cursors`: use bookmarks as incremental bases.
 * `Compressed`: transfer blocks without decompressing them. `Raw`: without decrypting them. `LargeBlocks`: without
 * splitting them.
 */
export type Ability = "Resume" | "Cursors" | "Compressed" | "Raw" | "LargeBlocks";

/** The state of one volume on one node. */
export interface VolumeState {
  readonly id: VolumeId;
  readonly exists: boolean;
  /** The volume's snapshots, in creation order on this node. The field name is part of the protocol between agents. */
  readonly versions: readonly Snapshot[];
  /** An ID that changes when the volume is destroyed and recreated. Absent if the storage provides none. */
  readonly incarnation?: string;
  /** The uid of the owning Guest. Absent if an older release created the volume. */
  readonly guest?: string;
  /** Set on a copy: the job that maintains it. A copy is read-only and unmounted until `activate`. */
  readonly replicaOf?: JobId;
  /**
   * Where this volume's history may fork from other nodes': the `order` of its newest snapshot when it last became the
   * guest's disk, as in a failover. Later snapshots that only other nodes have contain abandoned writes.
   */
  readonly tookOverAt?: number;
  /** Unset on copies. A copy that becomes the guest's disk has the copied data's stamp until the guest runs on it. */
  readonly stamp?: Stamp | undefined;
  /** The volume is a container's file system rather than a disk. */
  readonly isFileSystem?: true;
  readonly referencedBytes?: number;
  /** The volume is encrypted at rest. Sending decrypts it, unless the stream is raw (`zfs send -w`). */
  readonly encrypted?: true;
  /** Bytes written since the newest snapshot, if the storage reports it. */
  readonly writtenBytes?: number;
  /** The storage's capabilities: `Ability` values, or unknown ones from a newer agent. */
  readonly abilities?: readonly string[];
  /** ZFS bookmarks of snapshots that jobs have sent. Each can be an incremental base after its snapshot is gone. */
  readonly cursors?: readonly Snapshot[];
  /** An interrupted receive, whose data is not visible yet. The source can resume it with the token. */
  readonly partial?: { readonly from?: string; readonly to: string; readonly token: string };
}
