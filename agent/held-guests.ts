import type { Logger } from "../lib/log.ts";
import type { Guests } from "./guests/drivers/index.ts";

export const RESUME_MS = 5_000;

/** Resumes guests that a snapshot left paused or frozen. Works without the API server, which may run in one of them. */
export async function resumeHeldGuests(guests: Pick<Guests, "resumeForgotten">, log: Logger): Promise<void> {
  const resumed = await guests.resumeForgotten();
  if (resumed.length > 0) log.warn({ guests: resumed }, "resumed guests left paused or frozen by a snapshot");
}
