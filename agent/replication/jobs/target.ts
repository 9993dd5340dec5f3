import type { ChildProcess } from "node:child_process";
import type { Socket } from "node:net";
import type { QuorateError } from "../../../lib/errors.ts";
import type {
  CopyMark,
  GuestVolume,
  JobId,
  SendStep,
  SnapshotRef,
  Stamp,
  VolumeState,
} from "../../storage/drivers/index.ts";

/** One send stream of a volume, with the metadata for its receiver. */
export interface VolumeStream {
  readonly job: JobId;
  readonly volume: GuestVolume;
  readonly step: SendStep;
  /** The incremental base of each other node's copy. The receiver records them, in case it becomes the source. */
  readonly marks?: readonly CopyMark[];
  readonly stamp?: Stamp | undefined;
  /** Starts the send command, such as `zfs send`, with `output` as its stdout. Its stderr is a pipe. */
  readonly produce: (output: "pipe" | Socket) => ChildProcess;
  /** Gives a failure of the send command a storage-specific reason and remedy. */
  readonly failure: (error: QuorateError) => QuorateError;
  readonly bytesPerSecond?: number;
  /** Called for each chunk that is sent. */
  readonly onBytes?: (bytes: number) => void;
  readonly signal?: AbortSignal;
}

/**
 * The operations that a replication source can request of the receiving node, which may refuse any of them.
 * Backup stores do not implement this interface, because it cannot read data back.
 */
export interface ReplicationTarget {
  /** Runs `work`, whose requests to the target share one connection. @param signal aborts those requests */
  session<T>(work: () => Promise<T>, signal?: AbortSignal): Promise<T>;
  /**
   * The states of these volumes on the target node, in the same order.
   * @param how `Recent` allows a cached answer for volumes that the target has just received
   */
  describe(volumes: readonly GuestVolume[], how?: "Recent"): Promise<VolumeState[]>;
  /** Receives one stream. Resolves with the number of bytes once the snapshot is durably stored. */
  receive(stream: VolumeStream): Promise<number>;
  /** Marks a copy as still current when the guest has written nothing, by updating its newest snapshot's stamp. */
  confirm(job: JobId, volume: GuestVolume, snapshot: SnapshotRef, stamp: Stamp): Promise<void>;
  /** Destroys snapshots of the copy. @returns the names of any that a ZFS hold or a recovery point still needs */
  discard(job: JobId, volume: GuestVolume, snapshots: readonly SnapshotRef[]): Promise<{ kept: readonly string[] }>;
  /** Rolls the copy back to this snapshot, and destroys newer ones. */
  rollBack(job: JobId, volume: GuestVolume, to: SnapshotRef): Promise<void>;
  /**
   * Rolls the copy back to this snapshot, and keeps the newer data as a recovery point.
   * @param unlessDuplicates if the newer snapshots have the same content as `to`, just destroy them. Any writes after
   * them remain, and make the next receive fail
   * @returns the recovery point's name, or "" if the snapshots were duplicates
   */
  rollBackWithRecoveryPoint(
    job: JobId,
    volume: GuestVolume,
    to: SnapshotRef,
    unlessDuplicates?: boolean,
  ): Promise<string>;
  /** Turns the whole copy into a recovery point, so that the volume can be resent. @returns its path or dataset */
  setAside(job: JobId, volume: GuestVolume): Promise<string>;
  /** Removes the job's copy of the volume. Refuses other volumes (`NotOurs`). */
  remove(job: JobId, volume: GuestVolume): Promise<void>;
}
