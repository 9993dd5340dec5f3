import type { Collaborators, ContextOf, NodeContext } from "../../context.ts";
import type { UnitFreezer } from "./hold.ts";

export interface SleepWatchOptions extends Pick<NodeContext, "clock" | "log"> {
  /** Milliseconds that this host was awake (CLOCK_MONOTONIC), from some fixed point. */
  readonly awakeMs: () => number;
  readonly hold: Pick<UnitFreezer, "hold" | "release" | "held">;
  /** Units of this cluster's guests that may run here. */
  readonly units: () => Promise<readonly string[]>;
  /** When the newest successful renewal of the node's Lease was sent. Undefined before the first. */
  readonly renewedAt: () => number | undefined;
}

/** The shortest host suspend that is detected. `Clock.elapsedMs` counts a suspend, and CLOCK_MONOTONIC does not. */
const SLEPT_MS = 1_000;

/**
 * Freezes the guests of a host that wakes from suspend. Its watchdog could not fire, so the guests may have failed over
 * without a reset. They are thawed only once the API server accepts a Lease renewal sent after the wake-up, which
 * proves that the host was not fenced.
 */
export class SleepWatch {
  readonly #options: SleepWatchOptions;
  #sleptMs: number | undefined;
  #heldAt: number | undefined;
  #isHeld = false;

  constructor(context: ContextOf<SleepWatchOptions>, collaborators: Collaborators<SleepWatchOptions>) {
    this.#options = { ...context, ...collaborators };
  }

  /** Freezes the guests after a host suspend, and thaws them after a Lease renewal. @throws NotHeld, NotReleased */
  async check(): Promise<void> {
    const { clock, awakeMs, hold, units, renewedAt, log } = this.#options;
    const sleptMs = clock.elapsedMs() - awakeMs();
    const before = this.#sleptMs;
    this.#sleptMs = sleptMs;
    if (before === undefined) {
      // The previous agent process may have frozen the guests after a host suspend, and exited before thawing them.
      if ((await hold.held()).length > 0) this.#heldAt = clock.elapsedMs();
      this.#isHeld = this.#heldAt !== undefined;
    } else if (sleptMs - before > SLEPT_MS) {
      this.#heldAt = clock.elapsedMs();
      this.#isHeld = false;
      log.warn(
        { sleptMs: Math.round(sleptMs - before) },
        "this host slept: its guests are frozen until its Lease is confirmed",
      );
    }
    if (this.#heldAt === undefined) return;
    const renewed = renewedAt();
    if (renewed !== undefined && renewed > this.#heldAt) {
      await hold.release();
      this.#heldAt = undefined;
      log.warn("the Lease is still this host's: its guests resume");
      return;
    }
    if (this.#isHeld) return;
    await hold.hold(await units());
    this.#isHeld = true;
  }
}
