import type { ReleaseHold } from "../guests/index.ts";
import type { ReplicationParts } from "./request.ts";

/** A run tries three times. */
const TRIES_WITHOUT_PAUSE = 2;

/**
 * For one run of a guest that must go on answering. One snapshot needs no hold. Several show one moment if the guest's
 * writes wait.
 */
export function withoutPause(
  holdWrites: () => Promise<ReleaseHold>,
  pause: ReplicationParts["quiesce"],
): ReplicationParts["quiesce"] {
  let tries = 0;
  return async (level) => {
    if (level === "Freeze") return async () => ({ consistency: "Crash" });
    return ++tries > TRIES_WITHOUT_PAUSE ? pause(level) : holdWrites().catch(() => pause(level));
  };
}
