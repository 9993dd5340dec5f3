import type { ReplicationJobSpec, SnapshotConsistency } from "../../../crds/index.ts";
import type { Clock } from "../../../lib/clock.ts";
import type { ErrorClass } from "../../../lib/errors.ts";
import type { ReleaseHold } from "../../guests/drivers/index.ts";
import type { Host } from "../../host/index.ts";
import type { GuestVolume, JobId, StorageDriver } from "../../storage/drivers/index.ts";
import type { ChangeCheck } from "./change-check.ts";
import type { Retention } from "./cleanup-plan.ts";
import type { Progress } from "./progress.ts";
import type { ReplicationTarget } from "./target.ts";

/** What one replication run should send, and where. */
export interface ReplicationRequest {
  /** The ReplicationJob's spec fields that decide how pre-existing snapshots and conflicting copies are handled. */
  readonly settings?: Partial<
    Pick<ReplicationJobSpec, "existingSnapshots" | "emptySnapshotsOfOthers" | "setAsideOnNodeName">
  >;
  readonly job: JobId;
  /**
   * Set if the target is a mirror's standby at a peer site. A standby gets neither other jobs' snapshots nor the
   * records of which snapshots this cluster's nodes have.
   */
  readonly mirror?: { readonly epoch: number };
  /** The snapshot of the mirror's last run. The standby may return to a node that has it, from one without a copy. */
  readonly lastSent?: string | undefined;
  /** The name of this node, which sends. */
  readonly source: string;
  readonly target: string;
  readonly volumes: readonly GuestVolume[];
  /** The replicated volumes that the guest uses. A run without one, such as a new volume's first copy, is incomplete. */
  readonly inUse?: readonly string[];
  /** The bandwidth limit of the replication run. Absent: no limit. */
  readonly bytesPerSecond?: number;
  readonly retention?: Retention;
  /** If nothing was written since the copy's snapshot, take no new one. Only advance the time in the copy's stamp. */
  readonly skipsUnchanged?: boolean;
  /** Do not freeze the guest if all its volumes can be snapshotted atomically. */
  readonly skipsFreeze?: boolean;
  /** The cluster's nodes. If given, pruning keeps incremental bases only for these nodes. */
  readonly nodes?: readonly string[];
  /** The nodes that may have a copy of this guest. Absent: not known, so any node may have one. */
  readonly mayHave?: readonly string[];
  /** The ids of all the guest's replication jobs. If given, the snapshots of unlisted jobs are pruned. */
  readonly jobs?: readonly JobId[];
}

/** How to quiesce a guest for a snapshot. `Freeze`: freeze its file systems if possible. `Pause`: stop all writes. */
export type QuiesceLevel = "Freeze" | "Pause";

export interface ReplicationParts {
  readonly host: Host;
  readonly storage: (name: string) => StorageDriver | undefined;
  readonly target: Omit<ReplicationTarget, "remove">;
  /**
   * Quiesces a running guest and returns a function that resumes it. That function is always called, even if the
   * snapshot fails. With `Unfrozen`, a pause does not freeze a machine's file systems first.
   */
  readonly quiesce: (level: QuiesceLevel, how?: "Unfrozen") => Promise<ReleaseHold>;
  /** The uids that the guest's disks may carry. If absent, any is accepted. */
  readonly uids?: readonly (string | undefined)[];
  /** Whether the guest has no process here, and is not being started. If absent, the guest is assumed to run. */
  readonly isAtRest?: () => Promise<boolean>;
  /** See `NodeReplication.mayBeStale`. */
  readonly mayBeStale?: () => Promise<boolean>;
  /** Whether a live migration is copying the guest's memory. The new node will lack snapshots taken meanwhile. */
  readonly isMigrating?: () => boolean;
  /** Detects unchanged disks for `skipsUnchanged`. Idle jobs share it, so that each need not query the storage. */
  readonly survey?: ChangeCheck | undefined;
  /** Writes the success and the log so far to the job's status. Old snapshots are pruned only after this resolves. */
  readonly record: (success: ReplicationSuccess, log: readonly string[]) => Promise<void>;
  /** Receives the progress of the volume being sent, at most every two seconds. */
  readonly onProgress?: (progress: Progress) => void;
  /** Called for each chunk that is sent. */
  readonly onBytes?: (bytes: number) => void;
  readonly clock?: Clock;
}

export interface ReplicationSuccess {
  /** The name of the replicated snapshot, which is the same on every volume. */
  readonly snapshot: string;
  /** When the replicated data was captured on the source, in Unix seconds. */
  readonly createdAt: number;
  readonly consistency?: SnapshotConsistency | undefined;
  readonly volumes: readonly {
    readonly volume: string;
    readonly kind: "full" | "incremental";
    /** The id of the snapshot that the target received. */
    readonly id: string;
    readonly bytes: number;
  }[];
  readonly bytes: number;
  readonly durationSeconds: number;
  /** The on-disk names of the GuestSnapshots that the target's copy still lacks after this replication run. */
  readonly missing?: readonly string[];
  /** After a mirror run: the nodes of this site whose copies have no snapshot in common with the standby's. */
  readonly nodesWithoutBase?: readonly string[];
}

export type ReplicationResult =
  | ({ readonly outcome: "Succeeded"; readonly log: readonly string[] } & ReplicationSuccess)
  | {
      readonly outcome: "Failed";
      readonly reason: string;
      readonly class: ErrorClass;
      readonly message: string;
      readonly log: readonly string[];
    };
