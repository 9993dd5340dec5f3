import type { ReleaseHold } from "../../guests/drivers/index.ts";
import type { ReplicationParts } from "./request.ts";

/** A run makes three attempts at its snapshots, and the last one pauses the guest. */
const TRIES_WITHOUT_PAUSE = 2;

/**
 * A `quiesce` function for one run of a guest that must stay responsive. An atomic snapshot needs nothing. For several
 * snapshots it holds back the guest's writes, and pauses the guest only as a fallback.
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
