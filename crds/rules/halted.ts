/** Whether a guest can write. Pure. */
import type { GuestStatus } from "../types.ts";

/** Whether the guest is stopped, or paused by a write error. Its agent updates Ready's transition time at the onset. */
export function isHalted(state: GuestStatus["state"], readyReason: string | undefined): boolean {
  return state === "Stopped" || readyReason === "NoSpace" || readyReason === "IOError";
}
