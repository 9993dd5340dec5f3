import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { isInMakeTest, ROOT, testFiles } from "./tiers.ts";
import { filesOf, TOPICS, topicsNamed } from "./topics.ts";

const files = testFiles();
const inTopics = new Set(Object.values(TOPICS).flatMap(filesOf));

test("each test that make test leaves out or shortens belongs to a topic of e2e/test/topics.ts", () => {
  const hasLongForm = (file: string) =>
    /env\.QUORATE_LONG|testing\/long\.ts/.test(readFileSync(join(ROOT, file), "utf8"));
  const homeless = files.filter((file) => !inTopics.has(file) && (!isInMakeTest(file) || hasLongForm(file)));
  assert.deepEqual(homeless, []);
});

test("each file of a topic exists", () => {
  assert.deepEqual(
    [...inTopics].filter((file) => !files.includes(file)),
    [],
  );
});

test("a word names a topic, a group of topics, or none", () => {
  assert.deepEqual(topicsNamed("btrfs"), ["btrfs"]);
  assert.ok(topicsNamed("zfs").includes("zfs-killed"));
  assert.deepEqual(topicsNamed("all"), Object.keys(TOPICS));
  assert.deepEqual(topicsNamed("constructor"), []);
});
