/** Whether a guest can write. Pure. */
import type { GuestStatus } from "../types.ts";

/**
 * It has no process, or is paused because a write has failed. Its agent moves the transition time of Ready when this
 * begins.
 */
export function isHalted(state: GuestStatus["state"], readyReason: string | undefined): boolean {
  return state === "Stopped" || readyReason === "NoSpace" || readyReason === "IOError";
}
