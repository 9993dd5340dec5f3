import assert from "node:assert/strict";
import { test } from "node:test";
import { needsRestart } from "./missed-changes.ts";
import { sampleConf } from "./testing/recorded.ts";

const moved = (conf: string) => conf.replaceAll("10.9.0.", "10.8.0.");
/** @returns without quorum, and with it */
const restarts = (next: string, old = sampleConf(3)) =>
  [false, true].map((quorate) => needsRestart(old, next, quorate));

test("corosync restarts for another address, and when no peer can reach it", () => {
  assert.deepEqual(restarts(moved(sampleConf(5))), [true, true]);
  for (const voters of [[1, 2, 3, 4], [1]]) assert.deepEqual(restarts(sampleConf(4, voters)), [true, false]);
  assert.deepEqual(restarts(sampleConf(5).replaceAll("ring0", "ring1")), [true, false]);
  assert.deepEqual(restarts(sampleConf(5).replace("aes256", "aes128")), [true, false]);
});

test("corosync keeps running for a change that it can reload, or that would not be applied", () => {
  for (const next of [
    sampleConf(4, [1, 2, 3, 4]).replace("nodeid: 4", "nodeid: 4\n    quorum_votes: 0"),
    moved(sampleConf(3)),
    moved(sampleConf(5, [1, 2, 3], "other")),
  ])
    assert.deepEqual(restarts(next), [false, false]);
  assert.deepEqual(restarts(moved(sampleConf(5)), sampleConf(3).replace(/^#.*\n/, "")), [false, false], "of others");
});
