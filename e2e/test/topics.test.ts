import assert from "node:assert/strict";
import { test } from "node:test";
import { TEST_FILES, testFilesWith } from "./files.ts";
import { MERGED, topicsNamed } from "./merged.ts";
import { isInMakeTest } from "./tiers.ts";
import { filesOf, TOPICS } from "./topics.ts";

const inTopics = new Set(Object.values(TOPICS).flatMap(filesOf));

test("each test that make test leaves out or shortens belongs to a topic of e2e/test/topics.ts", () => {
  const shortened = testFilesWith(/env\.QUORATE_LONG|testing\/long\.ts/);
  const leftOut = TEST_FILES.filter((file) => !isInMakeTest(file));
  assert.deepEqual(
    [...leftOut, ...shortened].filter((file) => !inTopics.has(file)),
    [],
  );
});

test("each file of a topic exists", () => {
  assert.deepEqual(
    [...inTopics].filter((file) => !TEST_FILES.includes(file)),
    [],
  );
});

test("an argument names a topic, a group of topics, or nothing", () => {
  assert.deepEqual(topicsNamed("btrfs"), ["btrfs"]);
  assert.ok(topicsNamed("zfs").includes("zfs-cases"));
  assert.deepEqual(topicsNamed("live-lab"), ["live", "live-faults"]);
  assert.deepEqual(topicsNamed("two"), ["two-sites", "two-hosts"]);
  assert.deepEqual(topicsNamed("all"), Object.keys(TOPICS));
  assert.deepEqual(topicsNamed("constructor"), []);
});

test("a merged topic hides no name, and its parts are topics that belong to no other", () => {
  const parts = Object.values(MERGED).flatMap((merged) => merged.parts);
  assert.equal(new Set(parts).size, parts.length);
  for (const part of parts) assert.ok(Object.hasOwn(TOPICS, part), part);
  for (const name of Object.keys(MERGED)) assert.ok(!Object.hasOwn(TOPICS, name), name);
});

test("property tests have a seed: that of lib/testing/properties.ts, or their own", () => {
  const seeded = testFilesWith(/\bseed\b/);
  assert.deepEqual(
    testFilesWith(/^import .* from "fast-check"/m).filter((file) => !seeded.includes(file)),
    [],
  );
});
