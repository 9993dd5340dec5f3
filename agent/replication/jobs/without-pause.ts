import type { ReleaseHold } from "../../guests/drivers/index.ts";
import type { ReplicationParts } from "./request.ts";

/** How many snapshot attempts of a replication run only delay the guest's writes. Later attempts pause the guest. */
const TRIES_WITHOUT_PAUSE = 2;

/**
 * A `quiesce` function for replicating a guest that must stay responsive. It does nothing if all volumes can be
 * snapshotted atomically. Otherwise it delays the guest's disk writes, and pauses the guest only as a fallback.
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
