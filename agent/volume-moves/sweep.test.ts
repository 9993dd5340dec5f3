import assert from "node:assert/strict";
import { test } from "node:test";
import { addsNothing } from "./sweep.ts";

const version = (name, run, sequence) => ({ name, job: "100-0", stamp: run && { run, sequence } });
const copy = (...versions) => ({ exists: true, replicaOf: "100-0", versions });

test("a copy on a former storage is destroyed only if the valid one has all of its data", () => {
  const stray = copy(version("a", 1, 5));
  assert.ok(addsNothing(stray, copy(version("b", 1, 6))));
  assert.ok(addsNothing(stray, copy(version("a", 1, 5), version("b", 2, 1))));
  assert.ok(!addsNothing(stray, copy(version("b", 1, 4))));
  assert.ok(!addsNothing(stray, copy(version("b", 2, 1))), "a failover may have begun that run with older data");
  assert.ok(!addsNothing(stray, copy(version("b"))), "nothing says what the valid copy has");
  assert.ok(!addsNothing(copy(version("old", 1, 1), version("a", 1, 5)), copy(version("b", 1, 6))));
});
