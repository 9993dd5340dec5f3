/** Storage moves in random worlds. */
import type { Timed } from "../motif.ts";
import type { Random } from "../random.ts";
import { FIRST_FAULT, type World } from "../random-world.ts";
import type { Op } from "../scenario.ts";
import { moveFaults } from "./faults.ts";
import { MOVE_STEPS } from "./steps.ts";

/** It lacks the guest's name. */
export function randomMove(random: Random): Op {
  const storage = random.pick(["fast", "fast", "fast", "zvols", "zvols", "tank"]);
  return { op: "volume.move", storage, ...(random.chance(0.4) && { name: random.pick(["disk1", "disk1", "disk2"]) }) };
}

/** Adds moves around the world's other operations, and faults that wait for their steps. */
export function withStorageMoves(random: Random, world: World): World {
  const times = world.history.flatMap(({ at }) => (at < FIRST_FAULT ? [] : at));
  const added = Array.from({ length: random.int(1, 3) }, (): Timed[] => {
    const service = random.pick(Object.keys(world.services));
    const at = Math.round(10 * (random.pick(times) + random.between(-10, 5))) / 10;
    const faults = Object.entries(moveFaults(service, random.pick(world.nodes)));
    const [, { ops, ends, seconds = 0 }] = random.pick(faults.filter(([name]) => !/restored|applied again/.test(name)));
    const waiting = {
      op: "volume.at",
      step: random.pick(MOVE_STEPS),
      ops,
      ends: ends?.filter(({ op }) => op !== "repair"),
    };
    return [
      ...random.some([{ at, op: { ...waiting, seconds: random.int(1, seconds + 1) } }], 0.6),
      { at, op: { ...randomMove(random), service } },
      ...random.some([{ at: at + random.int(1, 20), op: { op: "volume.revert", service } }], 0.2),
    ];
  });
  return { ...world, history: [...world.history, ...added.flat()].sort((a, b) => a.at - b.at) };
}
