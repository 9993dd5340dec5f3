import { STABLE_AFTER_MS } from "../../../../crds/index.ts";
import type { Clock } from "../../../../lib/clock.ts";
import type { GuestFault } from "../driver.ts";
import { CRASH_LOOP } from "../unit-faults.ts";
import type { UnitStatus } from "../units.ts";

/** The number of consecutive failures that counts as a crash loop. */
const FAILURES = 3;

interface Failures {
  readonly count: number;
  readonly run: number;
  readonly result: string;
  readonly seenAt: number;
}

/**
 * Detects units that keep failing while systemd restarts them. It counts observed failures instead of restarts, because
 * a unit may be designed to exit cleanly and be restarted.
 */
export class CrashLoops {
  readonly #clock: Clock;
  readonly #failures = new Map<string, Failures>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Counts a systemd unit's failures. Returns a fault if the unit keeps failing and is currently down. */
  see(unit: string, { active, failedRun, result }: UnitStatus): GuestFault | undefined {
    if (failedRun === undefined && !this.#failures.has(unit)) return undefined;
    const now = this.#clock.elapsedMs();
    let known = this.#failures.get(unit);
    if (known !== undefined && now - known.seenAt >= STABLE_AFTER_MS) known = undefined;
    if (failedRun !== undefined) {
      const count = (known?.count ?? 0) + (known?.run === failedRun ? 0 : 1);
      known = { count, run: failedRun, result, seenAt: now };
      this.#failures.set(unit, known);
    }
    const isDown = failedRun !== undefined || active === "inactive" || active === "failed";
    if (known === undefined || known.count < FAILURES || !isDown) return undefined;
    return {
      reason: CRASH_LOOP,
      message: `${unit} fails again and again (${known.result}); see journalctl -u ${unit}`,
    };
  }

  forget(unit: string): void {
    this.#failures.delete(unit);
  }
}
