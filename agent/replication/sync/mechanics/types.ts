/**
 * What synchronous replication needs from a host. The mechanics move bytes and decide nothing: in particular, they
 * never let a joined guest continue alone. All state is on the host, so each method works after a restart of the agent,
 * and all but `join` and `prepare` can be repeated. A guest has at most one session at each end of a host.
 */
import type { Stamp, VolumeRef, VolumeState } from "../../../storage/drivers/index.ts";

/** One attempt to keep one copy in sync with one process of a guest. */
export interface Session {
  readonly guest: string;
  /** Unique. Up to 64 lowercase letters, digits and hyphens. */
  readonly id: string;
}

/** How the source reaches the clones. Plain JSON with a secret: send it only over the agents' TLS, and never log it. */
export interface SyncExport {
  readonly address: string;
  readonly port: number;
  /** The pre-shared TLS key of this session. */
  readonly key: string;
  /** The ids of the snapshots that were cloned, by volume. */
  readonly versions: Readonly<Record<string, string>>;
}

export interface JoinOptions {
  /** The replicated disks, without UEFI variables and TPM state. The machine must have each of them. */
  readonly disks: readonly VolumeRef[];
  /** Begins an ordinary run that takes new snapshots, and resolves when the target has them. Called once. */
  readonly replicate: () => Promise<void>;
  /** Has the target call `SyncTarget.prepare`. Called once, after `replicate`. */
  readonly prepare: () => Promise<SyncExport>;
  readonly signal: AbortSignal;
}

export interface SourceStatus extends Session {
  /**
   * - `Joining`: `join` is running.
   * - `Joined`: each write completes on both hosts.
   * - `Stalled`: joined, but the target has not answered for 2 s. Writes wait. It may become `Joined` again.
   * - `Broken`: a link has failed, the process has ended, or `join` or `leave` did not finish. Only `leave` ends it.
   *
   * From the success of `join` until the call of `leave`, the clones have each write that this process saw completed,
   * in any state.
   */
  readonly state: "Joining" | "Joined" | "Stalled" | "Broken";
  readonly message?: string;
  /** The session is `Broken` because the guest's process has ended or is exiting. */
  readonly hasEnded?: true;
  /** The sizes of the joined disks in bytes, by volume. */
  readonly sizes: Readonly<Record<string, number>>;
}

export interface SyncSource {
  /** Why this running machine or this host cannot be a source. */
  whyUnsupported(guest: string): Promise<string | undefined>;
  /**
   * Sends the difference, and resolves when the clones are durable and get each write. Call `leave` after a failure.
   * Until `leave`, the machine's disks are not added, removed, grown or moved, and it does not migrate live.
   */
  join(session: Session, options: JoinOptions): Promise<void>;
  /** All sessions of this host. It waits for neither QEMU nor the target. Call it about twice a second. */
  observe(): Promise<SourceStatus[]>;
  /**
   * Detaches the guest from the target, which may be unreachable, and aborts a running `join`. Other sessions and later
   * processes are unaffected. With `hold`, the guest stays paused until `release`, even across runs and joins.
   */
  leave(session: Session, options?: { readonly hold?: boolean }): Promise<void>;
  /**
   * Pauses the process until `release`. If the pause fails, the guest's next reconcile repeats it.
   * @throws QuorateError Locked during a live migration
   */
  hold(guest: string): Promise<void>;
  /** The guests that wait for `release`. */
  held(): Promise<string[]>;
  /** @throws QuorateError Locked until an interrupted `leave` is repeated */
  release(guest: string): Promise<void>;
  /**
   * Changes with the UEFI variables and the TPM state. Empty without them, or without a session.
   * @param uid of the present Guest object. After an adoption, it is not the one that started the machine.
   */
  stateFingerprint(guest: string, uid: string | undefined): Promise<string>;
  /** Called when the agent exits. Sessions continue. */
  close(): void;
}

export interface PrepareOptions {
  /** As in `JoinOptions`, but from the target's own view of the guest. */
  readonly disks: readonly VolumeRef[];
  /** The other replicated volumes. `promote` takes over their newest snapshots, so that all get one stamp. */
  readonly others: readonly VolumeRef[];
  /** This host's address in the replication network. */
  readonly address: string;
}

export interface TargetStatus extends Session {
  /**
   * - `Incomplete`: `prepare` or `discard` has not finished.
   * - `Exported`: the source can write. Only the source knows whether the clones are in sync.
   * - `Closed`: the export has ended permanently. After a reboot, the clones have each write that the guest flushed.
   * - `Promoting`: some disks may be taken over. The guest must not start until `promote` or `discard` has succeeded.
   * - `Promoted`: the disks are this node's own. `discard` removes the clones and the session.
   */
  readonly state: "Incomplete" | "Exported" | "Closed" | "Promoting" | "Promoted";
}

export interface SyncTarget {
  /**
   * Clones the newest snapshot of each copy, and exports the clones. Call `discard` after a failure.
   * @throws QuorateError Locked while the guest has any session here; NotSupported
   */
  prepare(session: Session, options: PrepareOptions): Promise<SyncExport>;
  /** All sessions of this host. */
  observe(): Promise<TargetStatus[]>;
  /**
   * Closes the export, flushes, and makes the volumes this node's own, with the clones' content and all their
   * snapshots. No run may be received meanwhile. On ZFS, the time grows with what was written since `prepare`.
   * @param stampOf is given each copy
   * @throws QuorateError DataMissing if this host lacks the session or a clone; StaleData if a volume is no copy
   */
  promote(session: Session, stampOf: (copy: VolumeState) => Stamp | undefined): Promise<void>;
  /** Removes the export and the clones, after completing a `Promoting` session. Does nothing for another session. */
  discard(session: Session): Promise<void>;
}
