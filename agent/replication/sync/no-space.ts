/** Errors for when a node cannot merge synchronously replicated writes into a copy: no space, or a missing copy. */
import { DISCARD_SYNC_COPY_ANNOTATION } from "../../../crds/index.ts";
import { QuorateError } from "../../../lib/errors.ts";
import type { SyncCopy } from "./copies.ts";
import type { SyncParts } from "./parts.ts";

/** The retry delay if the pool fills up while synchronous writes are merged into a copy. A retry may fill it again. */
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

/** Whether a user has allowed discarding this synchronous copy's writes, with `quorate.dev/discard-sync-copy`. */
export function isGivenUp({ caches }: SyncParts, { id, use, isPromoted }: SyncCopy): boolean {
  return use !== undefined && !isPromoted && caches.self()?.metadata.annotations?.[DISCARD_SYNC_COPY_ANNOTATION] === id;
}
