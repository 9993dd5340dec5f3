/** Whether a guest has ceased writing to its disks. Pure. */
import type { GuestStatus } from "../types.ts";

/** Whether the guest is stopped or paused by a write error. If so, its condition Ready records since when. */
export function isHalted(state: GuestStatus["state"], readyReason: string | undefined): boolean {
  return state === "Stopped" || readyReason === "NoSpace" || readyReason === "IOError";
}
