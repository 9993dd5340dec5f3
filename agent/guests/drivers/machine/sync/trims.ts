import type { Clock } from "../../../../../lib/clock.ts";
import type { GuestKey } from "../../driver.ts";
import { guestId } from "../../names.ts";
import { answerWithin } from "../answer-within.ts";
import type { AgentConnection } from "../freezes.ts";

const EVERY_MS = 86_400_000;
const ANSWER_WITHIN_MS = 3_000;
/** The time limit of fstrim in a guest, which runs while the guest's synchronous copy is detached. */
const TRIM_WITHIN_MS = 30_000;
/**
 * The minimum extent size for each of two `guest-fstrim` passes. ext4 skips the block groups that it has trimmed
 * before, even if QEMU dropped those discards, unless the minimum is lower than in the previous pass.
 */
const MINIMUM_BYTES = [4 * 1024 * 1024, 0];

/**
 * Runs fstrim in each synchronously replicated guest once a day, while its copy is detached. This frees unused blocks,
 * because QEMU drops the guest's discards while the copy is attached, and does not reliably record them.
 */
export class Trims {
  readonly #clock: Clock;
  /** By guest: QEMU's pid when its synchronous copy was last attached, and the start of the daily fstrim timer. */
  readonly #known = new Map<string, { readonly pid: number; readonly since: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Whether a guest's daily fstrim is due; if so, restarts its timer. False for a new QEMU, which may be booting. */
  takeTurn(key: GuestKey, pid: number): boolean {
    const now = this.#clock.elapsedMs();
    const last = this.#known.get(guestId(key)) ?? { pid, since: now };
    const isDue = last.pid === pid && now - last.since >= EVERY_MS;
    this.#known.set(guestId(key), { pid, since: isDue ? now : last.since });
    return isDue;
  }

  async trim(agent: AgentConnection): Promise<void> {
    const passes = async () => {
      for (const minimum of MINIMUM_BYTES) await agent.command("guest-fstrim", { minimum });
    };
    await answerWithin(this.#clock, ANSWER_WITHIN_MS, "the guest agent", agent.command("guest-ping"));
    await answerWithin(this.#clock, TRIM_WITHIN_MS, "the guest agent", passes());
  }
}
