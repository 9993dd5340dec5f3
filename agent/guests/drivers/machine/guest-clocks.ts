import type { Clock } from "../../../../lib/clock.ts";
import { classify } from "../../../../lib/errors.ts";
import type { GuestKey } from "../driver.ts";
import { guestId } from "../names.ts";
import { answerWithin } from "./answer-within.ts";
import type { AgentConnection } from "./freezes.ts";

const ANSWER_WITHIN_MS = 3_000;
/** A guest clock that lags the host's by at most this is not set. The guest's NTP client corrects it gradually. */
const TOLERATED_LAG_MS = 1_000;
const NS_PER_MS = 1_000_000;

/**
 * Corrects machines' clocks, which stop during a pause. A clock is checked once after each pause, and once when this
 * agent first sees the machine. Setting it more often would interfere with the guest's NTP client.
 */
export class GuestClocks {
  readonly #clock: Clock;
  readonly #checked = new Set<string>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  isDue(key: GuestKey): boolean {
    return !this.#checked.has(guestId(key));
  }

  /** Makes the machine's clock due for a check. Call it when the machine has resumed or exited. */
  forget(key: GuestKey): void {
    this.#checked.delete(guestId(key));
  }

  /** If a check is due, advances a guest clock that lags behind the host's. Never throws. */
  async catchUp(key: GuestKey, agent: AgentConnection): Promise<void> {
    if (!this.isDue(key)) return;
    const clock = this.#clock;
    const ask = (name: string, args?: object) =>
      answerWithin(clock, ANSWER_WITHIN_MS, "the guest agent", agent.command(name, args));
    // Record the clock check before running it, or it would erase a request for a new check that arrives meanwhile.
    this.#checked.add(guestId(key));
    try {
      // Read the host's clock before the guest's, so that a slow `guest-get-time` does not look like a lagging clock.
      const lagMs = clock.wallMs() - Number(await ask("guest-get-time")) / NS_PER_MS;
      if (lagMs > TOLERATED_LAG_MS) await ask("guest-set-time", { time: clock.wallMs() * NS_PER_MS });
    } catch (error) {
      // Retry only after a timeout. If qemu-guest-agent has its time commands disabled, a retry would fail too.
      if (classify(error).reason === "NoAnswer") this.forget(key);
    }
  }
}
