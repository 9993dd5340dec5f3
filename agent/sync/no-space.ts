/** A target that lacks the space to write its clones to the volumes. */
import { DISCARD_SYNC_COPY_ANNOTATION } from "../../crds/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import type { SyncCopy } from "./copies.ts";
import type { SyncParts } from "./parts.ts";

/** Between two attempts. Each may fill the pool. */
export const AFTER_NO_SPACE_MS = 60_000;

export function noSpace({ node, namespace }: SyncParts, { guest, id }: SyncCopy, cause?: unknown): QuorateError {
  const command = `kubectl annotate clusternode ${node} -n ${namespace} --overwrite ${DISCARD_SYNC_COPY_ANNOTATION}=${id}`;
  const message = `${node} lacks the space to save the synchronous copy of Guest "${guest}", whose last writes may exist nowhere else. Free space there, or discard those writes: ${command}`;
  return new QuorateError("NoSpace", message, { cause });
}

/** The annotation never affects a session that is in use. */
export function isGivenUp({ caches }: SyncParts, { id, use, isPromoted }: SyncCopy): boolean {
  return use !== undefined && !isPromoted && caches.self()?.metadata.annotations?.[DISCARD_SYNC_COPY_ANNOTATION] === id;
}
