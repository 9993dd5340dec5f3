/**
 * The host operations for synchronous replication. They never decide whether a guest may run without its target node.
 * Their state survives an agent restart, and all methods except `join` and `prepare` are idempotent.
 * For each guest, a host has at most one outgoing and one incoming session.
 */

import type { CloneUsage, SyncExport } from "../../../peer/index.ts";
import type { GuestVolume, Stamp, VolumeRef, VolumeState } from "../../../storage/drivers/index.ts";

/** One uninterrupted period of synchronous replication, from one QEMU process to one target node. */
export interface Session {
  readonly guest: string;
  /** Identifies one period of synchronous replication, and is never reused. Up to 64 of a-z, 0-9 and "-". */
  readonly id: string;
}

export type { CloneUsage, SyncExport };

export interface JoinOptions {
  /** The disks to replicate synchronously, without UEFI variables and TPM state. Detached ones get no writes. */
  readonly disks: readonly VolumeRef[];
  /** Performs an ordinary replication run with new snapshots, and resolves when the target has them. Called once. */
  readonly replicate: () => Promise<void>;
  /** Asks the target to export writable clones of the snapshots just replicated. Called once, after `replicate`. */
  readonly prepare: () => Promise<SyncExport>;
  readonly signal: AbortSignal;
}

export interface SourceStatus extends Session {
  /**
   * - `Joining`: the target is catching up.
   * - `Joined`: each write completes on both hosts.
   * - `Stalled`: the target has not answered for 2 s. Writes wait. It may become `Joined` again.
   * - `Broken`: a connection failed, QEMU exited, or `join` or `leave` did not finish. Only `leave` ends this state.
   *
   * From the success of `join` until the call of `leave`, the target has every completed guest write, in any state.
   */
  readonly state: "Joining" | "Joined" | "Stalled" | "Broken";
  readonly message?: string;
  /** A local disk has failed a read, which the target then served. */
  readonly warning?: string;
  /** Synchronous replication broke because the guest's QEMU has exited or is exiting, not because the target failed. */
  readonly hasEnded?: true;
  /** The sizes of the synchronously replicated disks in bytes, by volume name. Infinity if detached. */
  readonly sizes: Readonly<Record<string, number>>;
}

export interface SyncSource {
  /** Why the running guest cannot replicate synchronously from this host. Undefined if it can. */
  whyUnsupported(guest: string): Promise<string | undefined>;
  attachedVolumes(guest: string): Promise<string[]>;
  /**
   * Starts synchronous replication. Resolves when the target has durably caught up and gets each write. Call `leave`
   * after a failure. Until `leave`, disks cannot be added, removed, grown or moved, and the guest cannot migrate live.
   */
  join(session: Session, options: JoinOptions): Promise<void>;
  /** The state of all synchronous replication from this host. Never waits for QEMU or a target. Call twice a second. */
  observe(): Promise<SourceStatus[]>;
  /**
   * Ends this session of synchronous replication, even if it is still starting or its target is unreachable.
   * @param options with `hold`, the guest stays paused until `release` is called, even if a new session starts
   */
  leave(session: Session, options?: { readonly hold?: boolean }): Promise<void>;
  /**
   * Pauses the guest until `release`, to prevent unreplicated writes. The guest's reconcile retries a failed pause.
   * @throws QuorateError Locked during a live migration
   */
  hold(guest: string): Promise<void>;
  /** The guests that synchronous replication keeps paused until `release` is called. */
  held(): Promise<string[]>;
  /**
   * Resumes a guest that was paused to wait for its synchronous target.
   * @throws QuorateError Locked if detaching the target (`leave`) was interrupted, and must be repeated first
   */
  release(guest: string): Promise<void>;
  /**
   * A checksum of the guest's UEFI variables and TPM state. Empty if it has none, or is not replicating synchronously.
   * @param uid the uid of the current Guest object, which may have been recreated since the guest started
   */
  stateFingerprint(guest: string, uid: string | undefined): Promise<string>;
  /** Called when the agent exits. Synchronous replication continues without the agent. */
  close(): void;
}

export interface PrepareOptions {
  /** The disks that receive synchronous writes. The target reads them from the Guest, not from the source's request. */
  readonly disks: readonly VolumeRef[];
  /** Volumes replicated only by snapshots, such as TPM state. A failover activates them together with `disks`. */
  readonly others: readonly VolumeRef[];
  /** This host's address in the replication network. */
  readonly address: string;
}

export interface TargetStatus extends Session, Pick<PrepareOptions, "others"> {
  readonly volumes: readonly GuestVolume[];
  /**
   * The state of the disk clones that receive a guest's synchronous writes.
   * - `Incomplete`: they are being created or removed.
   * - `Exported`: the source can write. Only the source knows whether they are in sync.
   * - `Closed`: the export has ended permanently. After a reboot, they have each write that the guest flushed.
   * - `Promoting`: they are becoming the guest's disks. It must not start until `applyClones` or `discard` has
   * succeeded.
   * - `Promoted`: the guest's disks here have their content. `discard` removes the clones.
   */
  readonly state: "Incomplete" | "Exported" | "Closed" | "Promoting" | "Promoted";
}

export interface SyncTarget {
  /**
   * Prepares this host to receive synchronous writes: clones the newest snapshot of each of the guest's copies, and
   * exports the clones over NBD. Call `discard` after a failure.
   * @throws QuorateError Locked if an earlier session's clones still exist; NotSupported
   */
  prepare(session: Session, options: PrepareOptions): Promise<SyncExport>;
  /** The state of all synchronous copies on this host. */
  observe(): Promise<TargetStatus[]>;
  /**
   * Turns the synchronous copy into the guest's disks, for a failover. Closes the NBD export, and applies the received
   * writes to the replicated volumes, which keep their snapshots. On ZFS, the time grows with the amount written.
   * The caller must block incoming replication runs meanwhile.
   * @param stampOf returns the stamp for the disk that a copy becomes
   * @param added more copies to activate, like `PrepareOptions.others`
   * @throws QuorateError DataMissing if this host lacks the synchronous copy; StaleData if a volume is not a copy
   */
  applyClones(
    session: Session,
    stampOf: (copy: VolumeState) => Stamp | undefined,
    added?: readonly VolumeRef[],
  ): Promise<void>;
  /** Ends all writes to the clones, and keeps them. Completes or undoes an interrupted `applyClones`. */
  seal(session: Session): Promise<void>;
  /** Turns the sealed clones of these volumes into recovery points. */
  keep(volumes: readonly GuestVolume[], wallMs: number): Promise<void>;
  /** Seals and removes the session's clones, if any. */
  discard(session: Session): Promise<void>;
  usage(session: Session): Promise<CloneUsage>;
}
