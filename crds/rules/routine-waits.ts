import type { KubeObject } from "../../lib/kube/index.ts";

/** A routine wait on the way to a start is reported only after this time. Most end sooner, and then cost no write. */
export const ROUTINE_WAIT_MS = 10_000;

/**
 * Whether the object was created within that time. A clock that is far off makes it old, so nothing stays unreported.
 */
export function isJustCreated({ metadata }: Pick<KubeObject, "metadata">, wallMs: number): boolean {
  return Math.abs(wallMs - Date.parse(metadata.creationTimestamp ?? "")) < ROUTINE_WAIT_MS;
}
