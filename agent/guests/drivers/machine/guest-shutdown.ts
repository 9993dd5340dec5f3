import type { Clock } from "../../../../lib/clock.ts";
import { classify } from "../../../../lib/errors.ts";
import { answerWithin } from "./answer-within.ts";
import type { AgentConnection } from "./freezes.ts";

const ANSWER_WITHIN_MS = 1_000;

/**
 * Asks the guest agent to power the guest off. Guests can ignore the power button, as Windows does on a locked screen.
 * @returns false if there is no guest agent, or it refuses
 */
export async function requestShutdown(clock: Clock, connect: () => Promise<AgentConnection>): Promise<boolean> {
  try {
    using agent = await connect();
    const ask = (name: string) => answerWithin(clock, ANSWER_WITHIN_MS, "the guest agent", agent.command(name));
    // Check that qemu-guest-agent runs. Otherwise `guest-shutdown` would stay queued, and could take effect much later.
    await ask("guest-ping");
    // `guest-shutdown` has a reply only if it fails, so NoAnswer means success.
    return await ask("guest-shutdown").then(
      () => true,
      (error: unknown) => classify(error).reason === "NoAnswer",
    );
  } catch {
    return false;
  }
}
