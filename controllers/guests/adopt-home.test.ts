import assert from "node:assert/strict";
import { test } from "node:test";
import { homeOf } from "./adopt-home.ts";

const guest = { metadata: { name: "db1" }, spec: { volumes: [{ name: "root" }] } };
const disk = (node, more) => ({ node, what: { vmid: 100, volume: "root", run: 1, ...more } });

test("the disks of a failed start do not outrank a newer copy", () => {
  const failed = disk("n3", { sequence: 20, sessionId: "a" });
  const copy = (more) => disk("n2", { replicaOf: "100-2", ...more });
  for (const newer of [copy({ sequence: 30 }), copy({ sequence: 10, sessionId: "a", includedSessionIds: ["a"] })]) {
    assert.match(homeOf(guest, [], [failed, newer], undefined).problem, /--node NODE/);
    assert.equal(homeOf(guest, [], [failed, newer], "n2").node, "n2");
  }
  assert.equal(homeOf(guest, [], [failed, copy({ sequence: 20 })], undefined).node, "n3");
});

test("promoted clones do not outrank the first snapshot after their session", () => {
  const later = { sequence: 11, includedSessionIds: ["a"] };
  const disks = [disk("n2", { ...later, sessionId: "a" }), disk("n3", { ...later, replicaOf: "100-3" })];
  assert.match(homeOf(guest, [], disks, undefined).problem, /n2 has its own disks.*n3 has a copy/);
});

test("a failover's disks replace the end of the failed run, and other diverged disks wait for a choice", () => {
  const ran = (node, run, ancestry) => disk(node, { run, final: true, ancestry });
  const failedOver = ran("n2", 7, "x@5.10,y");
  assert.deepEqual(homeOf(guest, [], [ran("n1", 5, "x"), failedOver], undefined), { node: "n2", run: 7 });
  for (const run of [6, 7, 9]) {
    const disks = [ran("n1", run, "x"), failedOver];
    assert.match(homeOf(guest, [], disks, undefined).problem, /have diverged.*adopt db1 .* --node NODE/);
    for (const node of ["n1", "n2"])
      assert.deepEqual(homeOf(guest, [], disks, node), { node, run: Math.max(run, 7) + 1 });
  }
});
