/** Random worlds with machines that move live, and with faults that wait for a step of a migration. */
import { randomDiskWorld } from "../disks/random-disks.ts";
import type { Timed } from "../motif.ts";
import type { Random } from "../random.ts";
import { FIRST_FAULT, type World } from "../random-world.ts";
import { liveFaults } from "./faults.ts";
import { STEPS } from "./migrations.ts";

/**
 * A world with disks, whose guests are machines: what moves there moves live. One or two migrations with faults come
 * first.
 */
export function randomLiveWorld(random: Random, defect?: string): World {
  // The name of a machine is a DNS label.
  const world = JSON.parse(JSON.stringify(randomDiskWorld(random, defect)).replaceAll('"vm:', '"m')) as World;
  const ids = Object.keys(world.services);
  const history: Timed[] = [];
  let at = FIRST_FAULT + random.int(5, 20);
  for (let moves = random.int(1, 2); moves > 0; moves -= 1) {
    const service = random.pick(ids);
    const faults = Object.entries(liveFaults(service)).filter(([name]) => !/restored|applied again/.test(name));
    for (let count = random.pick([1, 1, 2]); count > 0; count -= 1) {
      const [, { ops, ends, seconds = 0 }] = random.pick(faults);
      const step = random.pick(random.chance(0.7) ? STEPS.slice(STEPS.indexOf("paused")) : STEPS);
      const waiting = { op: "migration.at", step, ops, ends: ends?.filter(({ op }) => op !== "repair") };
      history.push({ at, op: { ...waiting, seconds: random.int(1, seconds + 1) } });
    }
    const target = random.pick(world.nodes.filter((node) => node !== world.services[service]?.node));
    history.push({ at, op: { op: "service.move", service, target, mode: "live" } });
    at += random.int(8, 60);
  }
  const later = world.history.map((each) =>
    each.at < FIRST_FAULT ? each : { ...each, at: each.at + at - FIRST_FAULT },
  );
  const policy = () =>
    defect === undefined &&
    random.chance(0.3) && { migration_policy: random.pick(["LiveOnly", "LiveOnly", "Restart"]) };
  return {
    ...world,
    services: Object.fromEntries(ids.map((id) => [id, { ...world.services[id], machine: true, ...policy() }])),
    history: [...history, ...later].sort((a, b) => a.at - b.at),
  };
}
