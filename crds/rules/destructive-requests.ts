/**
 * Requests that replace or destroy data once. An etcd restore can revive one that was completed or cancelled, so the
 * controllers withdraw all that are open. Agents read a request again after they have ruled out a restore. Pure.
 */
import { findCondition } from "../conditions.ts";
import type { KubeObject } from "../resource.ts";
import type { BackupStore, DiskInventory, GuestSnapshot, RecoveryPoint, ReplicationJob, Restore } from "../types.ts";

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

export function requestsReplacement({ spec, status }: Restore): boolean {
  return spec.inPlace === true && status?.completionTime === undefined;
}

const REQUESTS: Readonly<Record<string, (object: never) => boolean | string | undefined>> = {
  // A store's request changes with the set of discarded Backups, which agents do not cache.
  BackupStore: ({ status }: BackupStore) => status?.request,
  DiskInventory: requestsRemoval,
  GuestSnapshot: requestsRollback,
  RecoveryPoint: requestsPromotionOrDiscard,
  ReplicationJob: requestsCopyRemoval,
  Restore: requestsReplacement,
};

/** A fingerprint of the object's open request to an agent. Empty if it has none. */
export function openRequestOf({ kind }: { readonly kind: string }, object: KubeObject | undefined): string {
  const request = object && REQUESTS[kind]?.(object as never);
  return request ? `${object?.metadata.generation} ${request}` : "";
}
