import type { Logger } from "../lib/log.ts";
import type { Guests } from "./guests/drivers/index.ts";

export const RESUME_MS = 5_000;

/** Lets guests go on that a snapshot left paused or frozen. It needs no API server: that may run in one of them. */
export async function resumeHeldGuests(guests: Pick<Guests, "resumeForgotten">, log: Logger): Promise<void> {
  const resumed = await guests.resumeForgotten();
  if (resumed.length > 0) log.warn({ guests: resumed }, "resumed guests left paused or frozen by a snapshot");
}
