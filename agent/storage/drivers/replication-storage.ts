import type { QuorateError } from "../../../lib/errors.ts";
import type { JobId, VolumeId } from "./names.ts";
import type { CopyMark, Snapshot, SnapshotRef } from "./snapshot.ts";
import type { Stamp } from "./stamp.ts";
import type { VolumeState } from "./volume-state.ts";

/** A command and its arguments: never a shell string. */
export interface Command {
  readonly command: string;
  readonly args: readonly string[];
}

/** One stream of a replication run: incremental from snapshot `from` to `to`, or a full stream without `from`. */
export interface SendStep {
  readonly from?: SnapshotRef;
  readonly to: SnapshotRef;
  /** The stream format, which both source and target must support. */
  readonly form?: "Compressed" | "Raw" | "LargeBlocks";
  /** Resumes an interrupted stream. The token comes from the target, so `send` validates it. */
  readonly resumeToken?: string;
  /** The snapshot `to` was taken outside Quorate, and the user has asked to replicate such snapshots. */
  readonly isForeign?: true;
  /** If set, the target node first destroys its copy's empty non-Quorate snapshots that are newer than `from`. */
  readonly removesEmpty?: true;
}

/** The send stream that a receiver expects. `from` (the incremental base) and `to` are snapshot ids, not names. */
export interface ExpectedStream {
  readonly from?: string;
  readonly to: string;
  /** Overrides the stream's snapshot name. That name contains the vmid, which differs between a mirror's sites. */
  readonly name?: string;
  /** Resumes an interrupted receive. If unset, that receive's partial data is discarded. */
  readonly resumes?: true;
  /** First removes snapshots that other tools took of the copy after `from`, if they are known to be empty. */
  readonly removesEmpty?: true;
  /** The volume is a file system, so symlinks and devices are allowed. Set by the receiver, never by the source. */
  readonly isFileSystem?: true;
}

/** The metadata to store on a copy after it has received a snapshot. */
export interface ReceiveMetadata {
  /** The replication job that maintains this copy from now on. */
  readonly job: JobId;
  /** The uid of the owning Guest. */
  readonly guest?: string | undefined;
  readonly marks?: readonly CopyMark[] | undefined;
  readonly stamp?: Stamp | undefined;
}

/** A receive in progress. Finish it with `commit` or `discard`, after its command has exited. */
export interface Receiving {
  /** The receive command, which reads the stream from standard input. */
  readonly command: Command;
  /** How many leading bytes of the stream the caller must collect for validation by `check`. */
  readonly headBytes: number;
  /**
   * Validates the stream's header before the receive command gets it, because the source node may be compromised.
   * Throws `StreamRefused` unless it matches the expected stream. `head` has `headBytes`, or fewer if the stream ends.
   */
  check(head: Buffer): void;
  /** Validates each chunk of the stream after its header. The buffer is reused, so copy what you keep. */
  checkMore?(piece: Buffer): void;
  /**
   * Completes a successful receive: protects the new snapshot from deletion, stores the metadata, and moves a new copy
   * from its staging name to its final one. Throws `StreamBroken` if the snapshot is missing.
   */
  commit(arrival: ReceiveMetadata): Promise<void>;
  /** Cleans up after a failed receive. The partial data is kept if the stream can be resumed. */
  discard(): Promise<void>;
}

export interface Observed {
  readonly state: VolumeState;
  /** The disk is known to be unchanged since its newest snapshot. */
  readonly isUnchanged: boolean;
}

/** The operations that a storage needs for replication, as source and as target. */
export interface ReplicationStorage {
  /** False when snapshots of several volumes are made one after the other. Then the guest must be paused meanwhile. */
  atomicSnapshots(): Promise<boolean>;

  /**
   * Snapshots all the volumes under one name, at the same instant if `atomicSnapshots` is true.
   * @param newestOn the target node. The driver may store it in `Snapshot.newestOn` now, to save a later command
   * @param onTaken may be called once all snapshots exist, so that the guest resumes while the driver records them
   */
  snapshot(
    ids: readonly VolumeId[],
    name: string,
    job: JobId,
    stamp?: Stamp,
    newestOn?: string,
    onTaken?: () => void,
  ): Promise<void>;

  /** Writes out cached data before a guest is paused, so that its snapshots have less to write during the pause. */
  flush?(): Promise<void>;

  /**
   * Sets or removes the stamp of a snapshot or, without `snapshot`, of the volume itself. A copy's own stamp is ignored
   * until the copy becomes the guest's disk.
   */
  stamp(id: VolumeId, stamp: Stamp | undefined, snapshot?: SnapshotRef): Promise<void>;

  /** Turns an unused disk into `job`'s copy. Throws `TargetModified` if it detects writes after snapshot `newest`. */
  becomeCopy(id: VolumeId, job: JobId, newest: SnapshotRef): Promise<void>;

  /**
   * Checks in one batch whether each disk was written to between its newest snapshot and this call. If a driver lacks
   * this method, its disks always count as changed.
   * @param how `Fresh` bypasses caches. Use it before concluding that a copy has the guest's last writes
   */
  observe?(ids: readonly VolumeId[], how?: "Fresh"): Promise<Observed[]>;

  /** Whether two snapshots are known to have the same content. Without this method, they count as different. */
  isSame?(id: VolumeId, earlier: SnapshotRef, later: SnapshotRef): Promise<boolean>;

  /** The command, such as `zfs send`, that writes snapshot `step.to` to stdout, without intermediate snapshots. */
  send(id: VolumeId, step: SendStep): Command;

  /**
   * Prepares to receive. A full stream goes to a staging name, and an incremental one is applied atomically. Errors:
   * `NameTaken` (full stream, but the volume exists), `DataMissing` (incremental, but it does not), `Locked`.
   */
  receive(id: VolumeId, stream: ExpectedStream): Promise<Receiving>;

  /**
   * Records the newest snapshot that each target node has, so that pruning keeps it as an incremental base.
   * @param snapshots the volume's current snapshots, if known, to avoid listing them again
   */
  mark(id: VolumeId, marks: readonly CopyMark[], snapshots?: readonly Snapshot[]): Promise<void>;

  /**
   * Creates a cursor (ZFS bookmark) at `to`, then removes the `old` ones. A cursor takes no space, and remains a valid
   * incremental base after its snapshot is destroyed. Requires the ability `Cursors`. Errors: `NameTaken`.
   */
  moveCursor?(id: VolumeId, to: SnapshotRef | undefined, old: readonly SnapshotRef[]): Promise<void>;

  /** Lists which jobs protect the named snapshots from deletion, like `zfs holds`, if the storage supports that. */
  holdsOn?(id: VolumeId, names: readonly string[]): Promise<{ name: string; job: JobId }[]>;

  /** Protects the named snapshots from deletion on behalf of `job`, as `zfs hold` does. Idempotent. */
  hold(id: VolumeId, job: JobId, names: readonly string[]): Promise<void>;

  /** Ends the job's protection of the named snapshots, as `zfs release` does. Ignores missing holds and snapshots. */
  release(id: VolumeId, job: JobId, names: readonly string[]): Promise<void>;

  /**
   * Destroys the `old` snapshots, ignoring missing ones. Releases only the holds of `job` and of each one's creator.
   * @param snapshots the volume's current snapshots, if known, to avoid listing them again
   * @returns the snapshots that another hold or a recovery point still needs
   * @throws NotOurs, before any change, if a snapshot has another id or is not from one of the guest's jobs
   */
  discard(
    id: VolumeId,
    job: JobId,
    old: readonly SnapshotRef[],
    snapshots?: readonly Snapshot[],
  ): Promise<{ kept: readonly string[] }>;

  /**
   * Rolls a copy back to a snapshot, and destroys the newer ones. Throws `NotOurs` if the volume is not a copy, or if a
   * newer snapshot is not from one of the guest's jobs.
   */
  rollBack(id: VolumeId, job: JobId, to: SnapshotRef): Promise<void>;

  /**
   * Rolls a copy back to a snapshot, and keeps all later data as a recovery point, whose path or dataset is returned.
   * @param ranElsewhere set if the guest has since run on another node, to turn its outdated disk here into a copy
   * @throws NotOurs if the volume is not a copy, unless `ranElsewhere` is set
   */
  rollBackWithRecoveryPoint(
    id: VolumeId,
    job: JobId,
    to: SnapshotRef,
    wallMs: number,
    ranElsewhere?: boolean,
  ): Promise<string>;

  /**
   * Completes a `rollBackWithRecoveryPoint` whose interruption left the copy under a temporary name.
   * @returns whether a rollback needed completing
   */
  finishRecoveryPoint(id: VolumeId): Promise<boolean>;

  /** Turns a whole diverged copy into a recovery point, and returns its path or dataset. */
  setAside(id: VolumeId, wallMs: number): Promise<string>;

  /**
   * Destroys the volume if it is this job's copy, else throws `NotOurs`. Succeeds if it is missing. Its recovery points
   * remain, but Quorate stops protecting their snapshots from deletion.
   */
  remove(id: VolumeId, job: JobId): Promise<void>;

  /** Space used by a volume, its snapshots and any partially received stream. Needed to receive mirrors. */
  usedBytes?(id: VolumeId): Promise<number>;

  /** The stream position in a resume token, to detect progress between retries. Default: the whole token. */
  positionOf?(token: string): string;

  /** Gives a failed send or receive command a specific reason, such as NoSpace, if its output is recognized. */
  failure(error: QuorateError): QuorateError;
}
