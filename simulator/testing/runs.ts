/** Simulations that end early, to save the tests' time. */
import { makeWorld } from "../make-world.ts";
import type { Scenario } from "../scenario.ts";
import { World } from "../world.ts";

/** A simulation may end after this long without events, which is longer than fencing takes. */
const QUIET_SECONDS = 35;

/** @param mayEndAfter seconds after which it ends early, as soon as nothing happens any more */
export async function simulateWithBound({ scenario, mayEndAfter }: { scenario: Scenario; mayEndAfter: number }) {
  const world = await World.make(scenario);
  const { time, recorder } = world;
  const endIfQuiet = () => {
    const quietAt = Math.ceil((recorder.events.at(-1)?.t ?? 0) + QUIET_SECONDS) * 1000;
    if (time.now >= quietAt) time.stop();
    else time.at(quietAt, endIfQuiet);
  };
  time.at((mayEndAfter + QUIET_SECONDS) * 1000, endIfQuiet);
  return { events: await world.run(), recoveryBound: world.recoveryBound };
}

export async function untilViolation(scenario: Scenario) {
  return (await makeWorld(scenario)).run({ untilViolation: true });
}
