import type { KubeObject } from "../../lib/kube/index.ts";

/** To save API writes, a status reports a normal wait, such as for a guest's placement, only after this long. */
export const ROUTINE_WAIT_MS = 10_000;

/** Whether the object was created within `ROUTINE_WAIT_MS` of now. A timestamp far in the future gives false. */
export function isJustCreated({ metadata }: Pick<KubeObject, "metadata">, wallMs: number): boolean {
  return Math.abs(wallMs - Date.parse(metadata.creationTimestamp ?? "")) < ROUTINE_WAIT_MS;
}
