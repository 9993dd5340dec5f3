import type { QuorateError } from "../../lib/errors.ts";
import type { JobId, VolumeId } from "./names.ts";
import type { Stamp } from "./stamp.ts";
import type { CopyMark, Version, VersionRef } from "./version.ts";
import type { VolumeState } from "./volume-state.ts";

/** A command and its arguments: never a shell string. */
export interface Command {
  readonly command: string;
  readonly args: readonly string[];
}

/**
 * One stream of a run. It brings a copy from the version `from` to `to`. Without `from`, it contains the whole volume.
 */
export interface Step {
  readonly from?: VersionRef;
  readonly to: VersionRef;
  /** Both sides have this `Ability`. */
  readonly form?: "Compressed" | "Raw" | "LargeBlocks";
  /** Only the rest of the target's `partial` is sent. The token comes from there, so `send` does not trust it. */
  readonly resumeToken?: string;
  /** No job made `to`, and the user wants it sent. */
  readonly isForeign?: true;
  /** See `StreamOf`. */
  readonly removesEmpty?: true;
}

/** A step for its receiver. It has only ids, because the names are in the stream. */
export interface StreamOf {
  readonly from?: string;
  readonly to: string;
  /** The version gets this name, not the one in the stream. At another site, the guest has another vmid. */
  readonly name?: string;
  /** It is the rest of the volume's `partial`. Without this, the `partial` is dropped. */
  readonly resumes?: true;
  /** Versions that others made of a copy after `from` are removed first, if they are known to equal it. */
  readonly removesEmpty?: true;
  /** The volume is a file system, and may have links and devices. The receiver says so, never the source. */
  readonly isFileSystem?: true;
}

/** What a volume must record after a stream has arrived. */
export interface Arrival {
  /** The job whose copy it is from now on. */
  readonly job: JobId;
  /** The uid of the Guest object whose volume it is. Absent: an agent of an earlier version sent it. */
  readonly guest?: string | undefined;
  readonly marks?: readonly CopyMark[] | undefined;
  /** Of the version that has arrived. */
  readonly stamp?: Stamp | undefined;
}

/** One stream on its way into a volume. It ends with `commit` or `discard`, after the command is dead. */
export interface Receiving {
  /** Reads the stream from its standard input. */
  readonly command: Command;
  /** How many first bytes of the stream `check` needs. */
  readonly headBytes: number;
  /**
   * Told the first bytes (`headBytes`, or all when there are fewer) before any of it reaches the command. Throws
   * `StreamRefused` if `send` would not write such a stream, or if it is not the requested one. The source may be
   * compromised.
   */
  check(head: Buffer): void;
  /**
   * Likewise for each later piece, where the first bytes do not tell enough. A piece is overwritten later: copy what
   * you keep.
   */
  checkMore?(piece: Buffer): void;
  /**
   * Call this after the command has succeeded. Checks that the version exists (`StreamBroken`), holds it for the job
   * that made it, and stores the `Arrival`. A whole volume gets its final name only after that.
   */
  commit(arrival: Arrival): Promise<void>;
  /** Removes what has arrived, unless it can be resumed. */
  discard(): Promise<void>;
}

export interface Observed {
  readonly state: VolumeState;
  /** The disk is known to have the content of the last of `state.versions`. */
  readonly isUnchanged: boolean;
}

/** The operations that a storage needs for replication, as source and as target. */
export interface ReplicationStorage {
  /** False when snapshots of several volumes are made one after the other. Then the guest must be paused meanwhile. */
  atomicSnapshots(): Promise<boolean>;

  /**
   * Makes a version of each volume, all with the same name. With `atomicSnapshots`, they show the same moment.
   * @param newestOn a node for which `mark` will be called next. The storage may set that mark at once, if it saves a
   * command
   */
  snapshot(ids: readonly VolumeId[], name: string, job: JobId, stamp?: Stamp, newestOn?: string): Promise<void>;

  /**
   * Replaces or removes the stamp of a version, or without one that of the disk. On a copy, the latter takes effect
   * with `activate`.
   */
  stamp(id: VolumeId, stamp: Stamp | undefined, version?: VersionRef): Promise<void>;

  /**
   * Turns a guest's own disk into this job's copy. No guest may use it. Errors: `TargetModified`, if it is known to
   * have more than `newest`.
   */
  becomeCopy(id: VolumeId, job: JobId, newest: VersionRef): Promise<void>;

  /**
   * One answer for each of the guests' own disks, with all that was written until this call. The number of commands
   * does not grow with the number of disks. Absent: no disk is ever known to be unchanged.
   * @param how `Fresh`: no earlier answer is reused, because this one may make a copy final
   */
  observe?(ids: readonly VolumeId[], how?: "Fresh"): Promise<Observed[]>;

  /** Whether two versions are known to have the same content. `later` was made after `earlier`. Absent: never known. */
  isSame?(id: VolumeId, earlier: VersionRef, later: VersionRef): Promise<boolean>;

  /** The command that writes the stream of this step to its standard output. Versions in between are not in it. */
  send(id: VolumeId, step: Step): Command;

  /**
   * Prepares to receive. A whole volume arrives beside its final name; a difference is applied at once or not at all.
   * Errors: `NameTaken` (a whole volume onto an existing one), `DataMissing` (a difference onto nothing), `Locked`.
   */
  receive(id: VolumeId, stream: StreamOf): Promise<Receiving>;

  /**
   * Stores these marks, as `marked` (`guarantee.ts`) combines them with the present ones.
   * @param versions as they are now, if the caller knows. That may save a listing
   */
  mark(id: VolumeId, marks: readonly CopyMark[], versions?: readonly Version[]): Promise<void>;

  /**
   * Makes a cursor at `to`, and only then removes the `old` ones. A cursor takes no space, and is a base for
   * differences even after somebody has destroyed its version. Only with the ability `Cursors`. Errors: `NameTaken`.
   */
  moveCursor?(id: VolumeId, to: VersionRef | undefined, old: readonly VersionRef[]): Promise<void>;

  /** The holds of jobs on these versions, as far as the storage can say. */
  holdsOn?(id: VolumeId, names: readonly string[]): Promise<{ name: string; job: JobId }[]>;

  /** Holds these versions for the job, whoever made them. Repeated holds of one job count once. */
  hold(id: VolumeId, job: JobId, names: readonly string[]): Promise<void>;

  /** Releases the job's hold on these versions. Succeeds also if there is no hold or no version. */
  release(id: VolumeId, job: JobId, names: readonly string[]): Promise<void>;

  /**
   * Releases this job's and its maker's hold on each version and destroys it. One that no job of the guest made, or
   * whose name now has another id, is refused (`NotOurs`) before anything is destroyed; one that is gone already is a
   * success; one that somebody else holds, or that a kept branch depends on, is kept and returned.
   * @param versions as for `mark`
   */
  discard(
    id: VolumeId,
    job: JobId,
    old: readonly VersionRef[],
    versions?: readonly Version[],
  ): Promise<{ kept: readonly string[] }>;

  /**
   * Rolls a copy back to this version and removes the newer ones. Refused (`NotOurs`) when the volume is no copy, or
   * when no job of the guest made a newer version.
   */
  rollBack(id: VolumeId, job: JobId, to: VersionRef): Promise<void>;

  /**
   * Rolls a copy back to this version, but destroys nothing: all that came later is kept beside it, at the returned
   * path or dataset. Refused (`NotOurs`) when the volume is no copy.
   * @param ranElsewhere the guest has run on another node since it ran with this disk. So the disk becomes a copy, too
   */
  branchOff(id: VolumeId, job: JobId, to: VersionRef, wallMs: number, ranElsewhere?: boolean): Promise<string>;

  /** Completes an interrupted `branchOff` that left the volume without its name. @returns whether there was one */
  finishBranch(id: VolumeId): Promise<boolean>;

  /** Renames a diverged copy, so that it is kept. Returns its new name. */
  setAside(id: VolumeId, wallMs: number): Promise<string>;

  /**
   * Destroys the volume if it is this job's copy, else throws `NotOurs`. Succeeds if it is missing. Kept branches of it
   * stay, but lose our holds.
   */
  remove(id: VolumeId, job: JobId): Promise<void>;

  /**
   * The room that a volume takes with all its versions, and with a stream that was cut. Absent: it takes no mirrors.
   */
  usedBytes?(id: VolumeId): Promise<number>;

  /**
   * How far the stream of a resume token has come. Equal for two tokens if no progress lies between them. Absent: the
   * token itself says so.
   */
  positionOf?(token: string): string;

  /** Translates the failure of a sending or receiving command into an error with one of our reasons. */
  failure(error: QuorateError): QuorateError;
}
