import type { Clock } from "../../../lib/clock.ts";
import { RecentMap } from "../../../lib/recent-map.ts";
import type { ReplicationParts } from "./request.ts";

/** The share of a guest's time for which routine runs may freeze it: 300 ms a minute. */
const SHARE = 0.005;
/** How much unused time a guest saves up, so that all its jobs can freeze it when they are due together. */
const SAVED_MS = 60_000;
/** The assumed duration of a freeze that continues in the guest after its timeout, as a multiple of the wait for it. */
const UNFINISHED_FACTOR = 10;

/**
 * Limits how long frequent replication runs freeze each guest. A freeze lasts until the guest has flushed its caches,
 * or seconds on Windows, and cannot be interrupted. So the runs after a slow one take crash-consistent snapshots.
 */
export class FreezeBudget {
  readonly #clock: Clock;
  /** When each guest may be frozen again, on the monotonic clock. */
  readonly #allowedFrom = new RecentMap<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Wraps `quiesce`. Volumes that cannot be snapshotted atomically still get their pause, but without a freeze. */
  limit(guest: string, quiesce: ReplicationParts["quiesce"]): ReplicationParts["quiesce"] {
    return async (level) => {
      const sinceMs = this.#clock.elapsedMs();
      if (sinceMs < (this.#allowedFrom.get(guest) ?? -Infinity)) {
        if (level === "Pause") return quiesce(level, "Unfrozen");
        return async () => ({ consistency: "Crash", note: "the guest kept running, as its last freezes were slow" });
      }
      const release = await quiesce(level);
      return async () => {
        let factor = 1;
        try {
          const held = (await release()) ?? undefined;
          if (held?.isFreezeUnfinished) factor = UNFINISHED_FACTOR;
          return held;
        } finally {
          const from = Math.max(this.#allowedFrom.get(guest) ?? -Infinity, sinceMs - SAVED_MS);
          this.#allowedFrom.set(guest, from + (factor * (this.#clock.elapsedMs() - sinceMs)) / SHARE);
        }
      };
    };
  }
}
