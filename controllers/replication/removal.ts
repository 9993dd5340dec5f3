/** Decides when a deleted job's finalizer is removed. Pure. */
import type { Cluster, ClusterNode, Guest, ReplicationJob } from "../../crds/index.ts";
import type { Namespace } from "../../lib/kube/index.ts";

export const FINALIZER = "quorate.dev/replication";

/**
 * Condition of a deleted ReplicationJob, set by the source node's agent: False while it removes the copies on the
 * target, True when they are gone.
 */
export const COPIES_REMOVED = "CopiesRemoved";

/**
 * The condition that agents require before they remove a deleted ReplicationJob's copies. The controllers omit it if
 * the job's namespace, Cluster or Guest is deleted too, so that the data survive.
 */
export const COPIES_UNWANTED = "CopiesUnwanted";

/**
 * How long after a ReplicationJob's deletion its copies are removed. The delay reveals whether its Guest or Cluster is
 * being deleted too, in which case the copies are kept.
 */
export const ALONE_AFTER_MS = 5_000;

/** If no agent begins to remove a deleted job's copies in this time, the finalizer is dropped and the copies remain. */
export const REMOVAL_PATIENCE_MS = 30_000;

export type Release =
  | { readonly release: false; readonly requeueAfterMs: number }
  /** The deleted job's finalizer can be removed. If its copies remain on the target, `left` is the reason. */
  | { readonly release: true; readonly left?: string };

/** A deleted job's Cluster, Guest and namespace. If any of them is being deleted too, the job's copies are kept. */
export interface RemovalContext {
  readonly cluster: Cluster | undefined;
  readonly guest: Guest | undefined;
  /** The job's Namespace object, if it was read from the API server. */
  readonly namespace?: Namespace;
}

/** Why a deleted job's copies must stay: its namespace, Cluster or Guest is deleted too. */
export function keptBecause(
  { spec, metadata }: ReplicationJob,
  { cluster, guest, namespace }: RemovalContext,
): string | undefined {
  if (namespace?.metadata.deletionTimestamp !== undefined) return `namespace "${metadata.namespace}" is being deleted`;
  if (cluster === undefined) return "there is no Cluster any more";
  if (cluster.metadata.deletionTimestamp !== undefined) return `Cluster "${cluster.metadata.name}" is being deleted`;
  if (guest === undefined) return `there is no Guest "${spec.guestName}" any more`;
  if (guest.metadata.deletionTimestamp !== undefined) return `Guest "${spec.guestName}" is being deleted`;
  return undefined;
}

/** Whether the controllers have allowed the removal of the job's copies. */
export function copiesUnwanted({ status }: ReplicationJob): boolean {
  return status?.conditions?.some((one) => one.type === COPIES_UNWANTED && one.status === "True") ?? false;
}

/**
 * Decides whether a deleted job's finalizer can be removed.
 * @param kept why the copies must be kept, if they must
 */
export function decideRelease(
  job: ReplicationJob,
  nodes: readonly ClusterNode[],
  wallMs: number,
  kept: string | undefined,
): Release {
  const { metadata, spec, status } = job;
  if (spec.removalPolicy === "Keep" || status?.lastAttemptTime === undefined) return { release: true };
  const answer = status.conditions?.find(({ type }) => type === COPIES_REMOVED);
  if (answer?.status === "True") return { release: true };
  if (kept !== undefined) return { release: true, left: kept };
  const target = status.targetNodeName ?? spec.targetNodeName;
  const exists = (name: string | undefined) => nodes.some((node) => node.metadata.name === name);
  if (!exists(target)) return { release: true, left: `${target} is no node of the cluster any more` };
  if (!exists(status.sourceNodeName))
    return { release: true, left: `${status.sourceNodeName ?? "the source"} is no node of the cluster any more` };
  if (answer !== undefined) return { release: false, requeueAfterMs: REMOVAL_PATIENCE_MS };
  const deletedMs = Date.parse(metadata.deletionTimestamp ?? "");
  if (!copiesUnwanted(job) && wallMs < deletedMs + ALONE_AFTER_MS)
    return { release: false, requeueAfterMs: deletedMs + ALONE_AFTER_MS - wallMs };
  const leftMs = deletedMs + ALONE_AFTER_MS + REMOVAL_PATIENCE_MS - wallMs;
  if (leftMs > 0) return { release: false, requeueAfterMs: leftMs };
  return { release: true, left: `the agent of ${status.sourceNodeName} did not remove them` };
}
