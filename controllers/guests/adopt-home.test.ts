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
  assert.match(homeOf(guest, [], disks, undefined).problem, /n3 has a copy.*n2 has its own disks/);
});
