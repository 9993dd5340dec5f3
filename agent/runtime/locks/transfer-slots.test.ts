import assert from "node:assert/strict";
import { it } from "node:test";
import { type TransferKind, TransferSlots } from "./transfer-slots.ts";

function admitted(limit: number, ...kinds: TransferKind[]) {
  const slots = new TransferSlots(() => limit);
  return kinds.map((kind) => slots.tryTake(kind) !== undefined);
}

it("keeps the limit for all kinds together, and never delays a final sync", () => {
  assert.deepEqual(admitted(3, "Incremental", "Full", "Migration", "Incremental", "Final"), [
    true,
    true,
    true,
    false,
    true,
  ]);
});

it("keeps the last slot from a target that has all incremental runs, if there are other targets", () => {
  const admits = (limit: number, ...targets: string[]) => {
    const slots = new TransferSlots(() => limit);
    slots.tryTake("Full", "n3")?.release();
    return targets.map((target) => slots.tryTake("Incremental", target) !== undefined);
  };
  assert.deepEqual(admits(3, "n2", "n2", "n2", "n3"), [true, true, false, true]);
  assert.deepEqual(admits(3, "n2", "n3", "n2", "n3"), [true, true, true, false]);
  assert.deepEqual(admits(3, "n3", "n3", "n3"), [true, true, true]);
  assert.deepEqual(admits(2, "n2", "n2"), [true, true]);
  assert.deepEqual(admits(1, "n2", "n3"), [true, false]);
});

it("leaves a slot to incremental runs", () => {
  assert.deepEqual(admitted(3, "Migration", "Migration", "Migration", "Full", "Incremental"), [
    true,
    true,
    false,
    false,
    true,
  ]);
  assert.deepEqual(admitted(1, "Migration", "Incremental", "Incremental"), [true, true, false]);
});

it("gives a free slot to a waiting migration first, and then to the schedulers round-robin", async () => {
  const slots = new TransferSlots(() => 1);
  const order: string[] = [];
  let slot = slots.tryTake("Full");
  for (const name of ["jobs", "mirrors"])
    slots.subscribe(() => {
      const taken = slots.tryTake("Full");
      if (taken !== undefined) order.push(name);
      slot = taken ?? slot;
    });
  const abort = new AbortController();
  const cancelled = slots.take("Migration", abort.signal);
  const migration = slots.take("Migration", new AbortController().signal);
  abort.abort(new Error("cancelled"));
  await assert.rejects(cancelled, /cancelled/);
  slot?.release();
  assert.deepEqual(order, []);
  (await migration).release();
  slot?.release();
  slot?.release();
  assert.deepEqual(order, ["jobs", "mirrors", "jobs"]);
});
