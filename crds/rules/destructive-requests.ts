/**
 * Requests that replace or destroy data once. An etcd restore can revive one that was completed or cancelled, so the
 * controllers withdraw all that are open. Agents read a request again after they have ruled out a restore. Pure.
 */
import { findCondition } from "../conditions.ts";
import type { DiskInventory, GuestSnapshot, RecoveryPoint, ReplicationJob } from "../types.ts";

/** Annotation of a GuestSnapshot: the `spec.restoreRequest` that was open after an etcd restore, and is refused. */
export const WITHDRAWN_REQUEST_ANNOTATION = "quorate.dev/withdrawn-request";

export function requestsRollback({ spec, status }: GuestSnapshot): boolean {
  return (spec.restoreRequest ?? 0) > (status?.restore?.request ?? 0);
}

export function requestsPromotionOrDiscard(point: RecoveryPoint): boolean {
  const { metadata, spec, status } = point;
  const isAnswered =
    status?.observedGeneration === metadata.generation && findCondition(point, "Ready")?.status !== "Unknown";
  return spec.state === "Discarded" || (spec.state === "Promoted" && !isAnswered);
}

export function requestsRemoval({ spec: { remove = [], removeLeftovers = [] } }: DiskInventory): boolean {
  return remove.length + removeLeftovers.length > 0;
}

export function requestsCopyRemoval({ metadata, spec }: ReplicationJob): boolean {
  return metadata.deletionTimestamp !== undefined && spec.removalPolicy !== "Keep";
}
