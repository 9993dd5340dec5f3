import type { ChildProcess } from "node:child_process";
import type { Socket } from "node:net";
import type { QuorateError } from "../../lib/errors.ts";
import type { CopyMark, GuestVolume, JobId, Stamp, Step, VersionRef, VolumeState } from "../storage/index.ts";

/** One step of a run on its way to the target. */
export interface VolumeStream {
  readonly job: JobId;
  readonly volume: GuestVolume;
  readonly step: Step;
  /** The newest versions of the other nodes. The receiver remembers them, in case it becomes the source. */
  readonly marks?: readonly CopyMark[];
  /** Of the version that is sent. */
  readonly stamp?: Stamp | undefined;
  /** Starts the command that writes the stream to this standard output. Its standard error is a pipe. */
  readonly produce: (output: "pipe" | Socket) => ChildProcess;
  /** Translates a failure of the command. */
  readonly failure: (error: QuorateError) => QuorateError;
  readonly bytesPerSecond?: number;
  /** Called for every piece that was sent. */
  readonly onBytes?: (bytes: number) => void;
  readonly signal?: AbortSignal;
}

/**
 * A place that keeps copies of a guest's volumes. At present this is the agent of another node (`TransferClient`). The
 * target decides itself what it accepts. Runs know nothing else of it.
 */
export interface ReplicationTarget {
  /** Does work that makes several calls. They may share a connection. @param signal aborts each of them */
  session<T>(work: () => Promise<T>, signal?: AbortSignal): Promise<T>;
  /**
   * The target's states of these volumes, in their order.
   * @param how `Recent`: it has just received them. See `Inspection`
   */
  describe(volumes: readonly GuestVolume[], how?: "Recent"): Promise<VolumeState[]>;
  /** Receives one stream. Resolves with the number of bytes when the version is completely and durably stored. */
  receive(stream: VolumeStream): Promise<number>;
  /** Gives the newest version of a copy a later stamp, because nothing was written since. */
  confirm(job: JobId, volume: GuestVolume, version: VersionRef, stamp: Stamp): Promise<void>;
  /** As `ReplicationStorage.discard`. */
  discard(job: JobId, volume: GuestVolume, versions: readonly VersionRef[]): Promise<{ kept: readonly string[] }>;
  /** Rolls the copy back to this version. Newer versions are destroyed. */
  rollBack(job: JobId, volume: GuestVolume, to: VersionRef): Promise<void>;
  /**
   * Rolls the copy back to this version, but keeps the newer versions beside it.
   * @param unlessDuplicates newer versions with the content of `to` are only destroyed. What was written after them
   * stays, and refuses a stream
   * @returns the name under which they are kept; empty if they were duplicates
   */
  branchOff(job: JobId, volume: GuestVolume, to: VersionRef, unlessDuplicates?: boolean): Promise<string>;
  /** As `ReplicationStorage.setAside`. */
  setAside(job: JobId, volume: GuestVolume): Promise<string>;
  /** Removes the job's copy of the volume. Refuses other volumes (`NotOurs`). */
  remove(job: JobId, volume: GuestVolume): Promise<void>;
}
