/** Errors for a target that cannot save its synchronously received writes, as its pool is full or a copy is missing. */
import { DISCARD_SYNC_COPY_ANNOTATION } from "../../../crds/index.ts";
import { QuorateError } from "../../../lib/errors.ts";
import type { SyncCopy } from "./copies.ts";
import type { SyncParts } from "./parts.ts";

/** The backoff after applying synchronous writes to the copies ran out of space. Each retry may fill the pool again. */
export const AFTER_NO_SPACE_MS = 60_000;

export function noSpace(parts: SyncParts, copy: SyncCopy, cause?: unknown): QuorateError {
  return new QuorateError("NoSpace", explain(parts, copy, "the space", "Free space there"), { cause });
}

export function notSaved(parts: SyncParts, copy: SyncCopy): QuorateError {
  return new QuorateError("Locked", explain(parts, copy, "a copy of a volume", "Replicate the guest there"));
}

function explain({ node, namespace }: SyncParts, { guest, id }: SyncCopy, lacking: string, remedy: string): string {
  const command = `kubectl annotate clusternode ${node} -n ${namespace} --overwrite ${DISCARD_SYNC_COPY_ANNOTATION}=${id}`;
  return `${node} lacks ${lacking} to save the synchronous copy of Guest "${guest}", whose last writes may exist nowhere else. ${remedy}, or discard those writes: ${command}`;
}

/** Whether the ClusterNode's `quorate.dev/discard-sync-copy` annotation names this unsaved synchronous copy. */
export function isGivenUp({ caches }: SyncParts, { id, use, isPromoted }: SyncCopy): boolean {
  return use !== undefined && !isPromoted && caches.self()?.metadata.annotations?.[DISCARD_SYNC_COPY_ANNOTATION] === id;
}
