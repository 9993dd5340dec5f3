/** Determines from the API objects what blocks a guest's storage moves. Pure. */
import { resolve } from "node:path";
import {
  type Cluster,
  type Guest,
  type HAResource,
  nodeOfDisk,
  pausesWithoutTarget,
  pendingVolumes,
  type ReplicationJob,
  type VolumeMove,
  volumesOf,
  WOULD_WRITE_ALONE,
  whyNotMovable,
} from "../../../crds/index.ts";
import { copyOnTarget, targetOf } from "../../replication/jobs/index.ts";
import type { Obstacle } from "./reports.ts";

export interface MoveView {
  readonly node: string;
  readonly guest: Guest;
  readonly cluster: Cluster;
  readonly jobs: readonly ReplicationJob[];
  readonly record: HAResource["status"];
  readonly isMirrored: boolean;
  readonly isRunning: boolean;
}

export function waiting(why: string): Obstacle {
  return { reason: "Waiting", message: `the move waits: ${why}` };
}

/** Why the volumes cannot move to their new storages. An obstacle that appears during a move cancels the move. */
export function obstacleTo(moves: readonly VolumeMove[], view: MoveView): Obstacle | undefined {
  const { node, guest, record } = view;
  const refusal = moves.flatMap((move) => whyNotMovable(guest, move, view) ?? [])[0];
  if (refusal !== undefined) return refusal;
  const alias = moves.find((move) => areOnePlace(view.cluster, move.sourceStorageName, move.targetStorageName));
  if (alias !== undefined) {
    const { name, sourceStorageName: from, targetStorageName: to } = alias;
    const message = `volume "${name}" cannot move to storage "${to}": it has the dataset or path of "${from}"; choose another`;
    return { reason: "NotSupported", message };
  }
  if ((record?.targetNodeName ?? node) !== node) return waiting("the guest is being migrated");
  if (view.isRunning && pausesWithoutTarget(guest, view.jobs, view.cluster))
    return { reason: "WaitingForStop", message: `the move waits for a stop, because ${WOULD_WRITE_ALONE}` };
  const elsewhere = moves.find(({ name }) => nodeOfDisk(guest, name) !== node || guest.status?.lastNodeName !== node);
  if (elsewhere === undefined) return undefined;
  return waiting(`the guest has not run on ${node} with volume "${elsewhere.name}"; start it`);
}

/** Whether two storages have the same dataset or path, so that removing a disk from one removes it from both. */
export function areOnePlace({ spec }: Pick<Cluster, "spec">, ...names: [string, string]): boolean {
  const [one, other] = names.map((name) => {
    const { dataset, path } = spec.storages?.find((storage) => storage.name === name) ?? {};
    return dataset ?? (path && resolve(path));
  });
  return one !== undefined && one === other;
}

/** The ReplicationJobs whose targets must have copies of the moved disks before the guest switches to them. */
export function copyingJobs({ node, jobs }: Pick<MoveView, "node" | "jobs">): ReplicationJob[] {
  return jobs.filter(
    (job) =>
      job.metadata.deletionTimestamp === undefined &&
      !job.spec.suspend &&
      (job.status?.sourceNodeName !== node || targetOf(job) !== node),
  );
}

/**
 * Why a storage move must wait until replication has caught up: a job is failing or has no copy, or a volume is being
 * added. The move's last transfer blocks the guest's snapshots, and so must be short.
 */
export function obstacleToRuns(view: MoveView): Obstacle | undefined {
  const { node, guest, cluster } = view;
  const pending = volumesOf(guest).find(({ name }) => pendingVolumes(guest).has(name))?.name;
  if (pending !== undefined) return waiting(`volume "${pending}" is being added`);
  const isLocal = (storage: string) => !cluster.spec.storages?.some(({ name, shared }) => name === storage && shared);
  const hasCopies = volumesOf(guest).some(({ replicate, storageName }) => replicate && isLocal(storageName));
  const job = copyingJobs(view).find(
    (each) =>
      each.status?.sourceNodeName !== node ||
      each.status.jobId === undefined ||
      (hasCopies && (copyOnTarget(each) === undefined || (each.status.failCount ?? 0) > 0)),
  );
  return (
    job &&
    waiting(`ReplicationJob "${job.metadata.name}" needs a successful run; repair it, or suspend it and lose its copy`)
  );
}
