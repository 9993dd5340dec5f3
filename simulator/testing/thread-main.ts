/** The other end of thread.ts. */
import { parentPort } from "node:worker_threads";
import type { Scenario } from "../scenario.ts";
import { search } from "../search.ts";
import { simulate, World } from "../world.ts";

async function simulateWithBound(scenario: Scenario) {
  const world = await World.make(scenario);
  return { events: await world.run(), recoveryBound: world.recoveryBound };
}

const jobs = { simulate, simulateWithBound, search };
export type Jobs = typeof jobs;

parentPort?.on("message", async ({ name, argument }: { name: keyof Jobs; argument: never }) => {
  parentPort?.postMessage(await jobs[name](argument));
});
