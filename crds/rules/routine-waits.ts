import type { KubeObject } from "../../lib/kube/index.ts";

/** A routine wait on the way to a start is reported only after this time. Most end sooner, and then cost no write. */
export const ROUTINE_WAIT_MS = 10_000;

/** Whether the object is younger than `ROUTINE_WAIT_MS`. False under large clock skew, so waits are still reported. */
export function isJustCreated({ metadata }: Pick<KubeObject, "metadata">, wallMs: number): boolean {
  return Math.abs(wallMs - Date.parse(metadata.creationTimestamp ?? "")) < ROUTINE_WAIT_MS;
}
