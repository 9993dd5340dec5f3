import assert from "node:assert/strict";
import { test } from "node:test";
import { TEST_FILES, testFilesWith } from "./files.ts";
import { planOf, topicsNamed } from "./plan.ts";
import { isInMakeTest } from "./tiers.ts";
import { filesOf, STORY, SUITES, TOPICS } from "./topics.ts";

const inTopics = new Set(Object.values(TOPICS).flatMap(filesOf));

test("each test that make test leaves out or shortens belongs to a topic of e2e/test/topics.ts", () => {
  const shortened = testFilesWith(/env\.QUORATE_LONG|testing\/long\.ts/).filter(
    (file) => file !== "e2e/test/long.test.ts",
  );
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
  assert.deepEqual(topicsNamed("two"), ["two-hosts", "two-sites"]);
  assert.deepEqual(topicsNamed("constructor"), []);
});

test("suites and topics have distinct names", () => {
  const names = Object.entries(SUITES).flatMap(([suite, topics]) => [suite, ...Object.keys(topics)]);
  assert.equal(new Set(names).size, names.length);
});

const SEEDS = ["7", "8", "9", "10"];
const RANDOM = ["endurance", "soak"].flatMap((name) => filesOf(TOPICS[name]));

test("every seed runs each file, apart from the labs with random faults and the lab of make test", () => {
  for (const seed of SEEDS) {
    const files = new Set([STORY, ...planOf(["all"], seed).map(({ file }) => file)]);
    assert.deepEqual([...inTopics.difference(files)], RANDOM);
  }
});

test("four consecutive seeds cover the storages and versions of full depth, and no job runs twice", () => {
  const ids = (seed) => planOf(["all"], seed).map(({ id }) => id);
  const full = new Set(ids(""));
  assert.equal(full.size, ids("").length);
  assert.deepEqual([...full.difference(new Set(SEEDS.flatMap(ids)))], RANDOM);
  for (const seed of SEEDS) assert.ok(ids(seed).length < full.size - RANDOM.length);
});

test("a suite is sampled, and a named topic runs whole", () => {
  const seeds = (word) => [...new Set(planOf([word], "7").map(({ env }) => env.QUORATE_SHARE_SEED))];
  assert.deepEqual(["migrate", "live-faults", "soak", "zvol"].map(seeds), [["7"], [""], [""], [""]]);
});

test("a file of two topics runs in the one that is named", () => {
  const [file] = filesOf(TOPICS["own-backups"]);
  const topics = planOf(["all", "own-backups"], "7").flatMap((job) => (job.file === file ? job.topic : []));
  assert.deepEqual(topics, ["own-backups"]);
});

test("property tests have a seed: that of lib/testing/properties.ts, or their own", () => {
  const seeded = testFilesWith(/\bseed\b/);
  assert.deepEqual(
    testFilesWith(/^import .* from "fast-check"/m).filter((file) => !seeded.includes(file)),
    [],
  );
});
