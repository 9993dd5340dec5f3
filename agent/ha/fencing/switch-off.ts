import type { Clock } from "../../../lib/clock.ts";
import { classify, QuorateError } from "../../../lib/errors.ts";
import type { FenceAgent } from "./fence-agent.ts";

const POLL_MS = 1_000;

/**
 * Powers a host off through all its fence devices with the same `level`, such as the switches of two power supplies.
 * Returns once all of them report "off" in the same poll after the power-off command.
 * @param requireInForce called just before the power-off command. Throws to cancel the fence.
 * @throws QuorateError DeviceFailed, or the error of `requireInForce`
 */
export async function switchOff(
  devices: readonly FenceAgent[],
  requireInForce: () => Promise<void>,
  clock: Clock,
): Promise<void> {
  const all = <T>(ask: (device: FenceAgent) => Promise<T>) => Promise.allSettled(devices.map(ask));
  const [unreachable] = failures(await all((device) => device.status()));
  if (unreachable !== undefined) throw unreachable;
  await requireInForce();
  const confirmMs = Math.max(...devices.map(({ timeouts }) => timeouts.confirmMs));
  const until = clock.elapsedMs() + confirmMs;
  // A fence device may fail the action `off` and still cut the power, so only the action `status` decides.
  let [problem] = failures(await all((device) => device.off()));
  for (;;) {
    const answers = await all((device) => device.status());
    if (answers.every((answer) => answer.status === "fulfilled" && answer.value === "Off")) return;
    problem = failures(answers)[0] ?? problem;
    if (clock.elapsedMs() + POLL_MS > until) break;
    await clock.sleep(POLL_MS);
  }
  const names = devices.map(({ name }) => name).join(", ");
  const why = problem === undefined ? "" : `; ${problem.message}`;
  throw new QuorateError(
    "DeviceFailed",
    `the host still has power ${confirmMs / 1000} s after the order to ${names}${why}`,
  );
}

function failures(results: readonly PromiseSettledResult<unknown>[]): QuorateError[] {
  return results.flatMap((result) => (result.status === "rejected" ? [classify(result.reason)] : []));
}
