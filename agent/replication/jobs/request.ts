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
  /** The job's settings for conflicting snapshots and volumes. */
  readonly settings?: Partial<
    Pick<ReplicationJobSpec, "existingSnapshots" | "emptySnapshotsOfOthers" | "setAsideOnNodeName">
  >;
  readonly job: JobId;
  /**
   * Set if the target is a standby copy at a peer site. It receives only the job's own snapshots, and no record of this
   * cluster's nodes and their bases.
   */
  readonly mirror?: { readonly epoch: number };
  /** This node. */
  readonly source: string;
  readonly target: string;
  readonly volumes: readonly GuestVolume[];
  /** Limit in bytes per second for the whole run. Absent: no limit. */
  readonly bytesPerSecond?: number;
  readonly retention?: Retention;
  /** If nothing was written since the copy's snapshot, only update the copy's data time, and take no snapshot. */
  readonly skipsUnchanged?: boolean;
  /** Do not freeze the guest if all its volumes can be snapshotted atomically. */
  readonly skipsFreeze?: boolean;
  /** The nodes of the cluster. Nothing is kept for a node that has left. Absent: not known, so everything is kept. */
  readonly nodes?: readonly string[];
  /** The nodes that may have a copy of this guest. Absent: not known, so any node may have one. */
  readonly mayHave?: readonly string[];
  /** The guest's jobs. Snapshots of jobs that are not listed are removed. If absent, none are. */
  readonly jobs?: readonly JobId[];
}

/** `Freeze`: freeze the file systems if the guest agent can. `Pause`: the guest must not write at all. */
export type QuiesceLevel = "Freeze" | "Pause";

export interface ReplicationParts {
  readonly host: Host;
  readonly storage: (name: string) => StorageDriver | undefined;
  readonly target: Omit<ReplicationTarget, "remove">;
  /**
   * Quiesces a running guest and returns a function that resumes it. That function is always called, even if the
   * snapshot fails.
   */
  readonly quiesce: (level: QuiesceLevel) => Promise<ReleaseHold>;
  /** Whether the guest has no process here, and is not being started. Absent: it may run. */
  readonly isAtRest?: () => Promise<boolean>;
  /** Whether a live migration is copying the guest's memory. Its target gets no snapshot taken meanwhile. */
  readonly isMigrating?: () => boolean;
  /** A storage check shared by idle jobs. With `skipsUnchanged`, the run tries it before reading the disks itself. */
  readonly survey?: ChangeCheck | undefined;
  /** Records the success in the status, with the log so far. Nothing old is removed before this has resolved. */
  readonly record: (success: ReplicationSuccess, log: readonly string[]) => Promise<void>;
  /** Called every two seconds at most. */
  readonly onProgress?: (progress: Progress) => void;
  /** Called for each chunk that is sent. */
  readonly onBytes?: (bytes: number) => void;
  readonly clock?: Clock;
}

export interface ReplicationSuccess {
  /** The snapshot's name, which is the same on every volume of the run. */
  readonly snapshot: string;
  /** The time of the copy's data, in Unix seconds. */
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
  /** Users' snapshots that the copy has skipped, for example while it was a standby copy. Absent: none. */
  readonly missing?: readonly string[];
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
