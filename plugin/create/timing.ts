/** When the copies of a new guest are updated, and what a failover can therefore lose. Pure. */

/**
 * The time between replication runs, unless the user chooses another. It is an interval and not a schedule, because an
 * interval leaves an idle guest alone, and repeats a failed run within a minute.
 */
export const INTERVAL_SECONDS = 60;

export interface Timing {
  readonly schedule?: string;
  /** Seconds between replication runs, instead of `schedule`. */
  readonly interval?: number;
  readonly synchronous?: boolean;
}

export function intervalOf({ schedule, interval }: Timing): number | undefined {
  return interval ?? (schedule === undefined ? INTERVAL_SECONDS : undefined);
}

/** Tells the user what the guest loses if its host fails. */
export function failoverLoss(name: string, timing: Timing): string {
  const seconds = intervalOf(timing);
  const period = seconds === 60 ? "minute" : `${seconds} seconds`;
  const when = seconds === undefined ? `on the schedule ${timing.schedule}` : `every ${period}`;
  const loss = "what it wrote since the last complete run";
  return timing.synchronous
    ? `A failover loses no write while the synchronous copy is in sync. ${name} is also replicated ${when}; any other failover loses ${loss}.`
    : `${name} is replicated ${when}. If its host fails, a failover loses ${loss}.`;
}
