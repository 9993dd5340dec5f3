/** What can happen to a synchronous session, and random worlds in which it does. */
import { type LiveFault, liveFaults } from "../live/faults.ts";
import type { Random } from "../random.ts";
import { FIRST_FAULT, type World } from "../random-world.ts";
import { SYNC_STEPS } from "./links.ts";

export function syncFaults(service: string): Record<string, LiveFault> {
  const ofPool = (op: string) => ({
    ops: [{ op, node: "$target" }],
    ends: [{ op: "pool.mend", node: "$target" }],
    seconds: 40,
  });
  return {
    ...Object.fromEntries(Object.entries(liveFaults(service)).filter(([name]) => !/Migration|disarmed/.test(name))),
    "the target is full": ofPool("pool.fill"),
    "the target's pool hangs": ofPool("pool.suspend"),
    "the guest panics": { ops: [{ op: "guest.panic", service, node: "$source" }] },
    "answers of the API server are late or lost": {
      ops: [{ op: "api.ails", nodes: ["$source"], controllers: false, delay_ms: 800, answers_lost: 0.6 }],
      ends: [{ op: "api.ails" }],
      seconds: 20,
    },
  };
}

/** Makes the jobs of a world of machines synchronous, and adds faults that wait for a step. */
export function withSynchronous(random: Random, world: World): World {
  const history = [...world.history];
  const services = Object.entries(world.services).map(([id, service]) => {
    const faults = Object.entries(syncFaults(id)).filter(([name]) => !/restored|applied again/.test(name));
    for (let count = random.int(1, 3); count > 0; count -= 1) {
      const [, { ops, ends, seconds = 0 }] = random.pick(faults);
      const op = { op: "sync.at", step: random.pick(SYNC_STEPS), ops, ends: ends?.filter(({ op }) => op !== "repair") };
      history.push({ at: FIRST_FAULT + random.int(0, 15), op: { ...op, seconds: random.int(1, seconds + 1) } });
    }
    const synchronous = random.pick(["Continue", "Continue", "Pause"]);
    const { jobs = {}, policy } = service as { jobs?: Record<string, object>; policy?: object };
    const changed = Object.entries(jobs).map(([target, job]) => [target, { ...job, synchronous }]);
    return [
      id,
      { ...service, jobs: Object.fromEntries(changed), ...(policy && { policy: { ...policy, synchronous } }) },
    ];
  });
  return { ...world, services: Object.fromEntries(services), history: history.sort((a, b) => a.at - b.at) };
}
