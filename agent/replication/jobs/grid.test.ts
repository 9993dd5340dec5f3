import assert from "node:assert/strict";
import { test } from "node:test";
import type { Snapshot, VolumeState } from "../../storage/drivers/index.ts";
import { planCleanup } from "./cleanup-plan.ts";
import { keptUntilNow } from "./grid.ts";

const job = "100-2";
const retention = { source: 1, target: 1, sourceGrid: "2x2h", targetGrid: "3x1h|3x1d" };
const stateOf = (versions: Snapshot[]): VolumeState => ({ id: { vmid: 100, volume: "root" }, exists: true, versions });
const hours = (from: number, to: number) => Array.from({ length: to - from + 1 }, (_, index) => from + index);

/** Runs a job at these hours, with its clean-up. @returns the hours of the snapshots that each node has left */
function play(...legs: [direction: "there" | "back", at: number[]][]) {
  const nodes = { a: [] as Snapshot[], b: [] as Snapshot[] };
  let order = 0;
  for (const [direction, at] of legs)
    for (const hour of at) {
      const [from, to] = direction === "there" ? (["a", "b"] as const) : (["b", "a"] as const);
      order += 1;
      for (const node of [from, to])
        nodes[node].push({ id: `${hour}`, name: `${hour}`, order, job, holds: 1, createdAt: hour * 3600 });
      const old = planCleanup(job, stateOf(nodes[from]), stateOf(nodes[to]), retention);
      nodes[from] = nodes[from].filter(({ id }) => !old.source.some((gone) => gone.id === id));
      nodes[to] = nodes[to].filter(({ id }) => !old.target.some((gone) => gone.id === id));
    }
  return { a: nodes.a.map(({ id }) => Number(id)), b: nodes.b.map(({ id }) => Number(id)) };
}

test("each side keeps the first snapshot of its last intervals, and the base", () => {
  assert.deepEqual(play(["there", hours(0, 101)]), { a: [98, 100, 101], b: [48, 72, 96, 99, 100, 101] });
});

test("a long rest, or a run under a wrong clock, costs one interval", () => {
  assert.deepEqual(play(["there", [...hours(0, 101), 90_000]]).b, [72, 96, 100, 101, 90_000]);
});

test("the history survives a failover, and expires on schedule", () => {
  assert.deepEqual(play(["there", hours(0, 101)], ["back", hours(102, 109)]).b, [48, 72, 96, 106, 108, 109]);
  assert.deepEqual(play(["there", hours(0, 101)], ["back", hours(102, 201)]).b, [198, 200, 201]);
});

test("a grid that counts back from now keeps its snapshots until they expire, whatever arrives later", () => {
  const snapshot = (day, hour) => ({ name: `quorate-100-mirror-202601${day}T${hour}0000Z` });
  const honest = [snapshot(10, 10), snapshot(11, 10), snapshot(11, 20), snapshot(12, 10)];
  const forged = [snapshot(11, "00"), snapshot(12, "00"), snapshot(20, 10), snapshot(21, 10), snapshot(22, 10)];
  const kept = (day) => [...keptUntilNow([...honest, ...forged], "2x1d", Date.parse(`2026-01-${day}T12:00:00Z`))];
  assert.deepEqual(kept(12), [honest[0], honest[1], honest[3]]);
  assert.deepEqual(kept(14), [honest[3]]);
});
