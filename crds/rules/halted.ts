/** Whether a guest has ceased writing to its disks. Pure. */
import type { GuestStatus } from "../types.ts";

/** Whether the guest has ceased writing: either it is stopped, or a write error has paused it. */
export function isHalted(state: GuestStatus["state"], readyReason: string | undefined): boolean {
  return state === "Stopped" || readyReason === "NoSpace" || readyReason === "IOError";
}
