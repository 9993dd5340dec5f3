import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { isPlainCommit, runOf, testedRevision } from "./history.ts";
import { passedRuns, runEach, runPaired } from "./long.ts";
import { readMinutes, usualMinutes } from "./minutes.ts";
import { listOfTopics, tableOf } from "./tables.ts";
import { TOPICS } from "./topics.ts";

const run = (topic, revision, minutes, outcome = "passed") => runOf(topic, revision, [{ outcome }], minutes * 60);
const cells = (text) => text.split("\n").map((line) => line.trim().split(/ {2,}/));
const table = (names, ...runs) => cells(tableOf(names, new Map(runs.map((each) => [each.topic, each]))));

test("a topic has passed only if each test that applies to it has passed", () => {
  const [passed, failed, skipped] = ["passed", "failed", "skipped"].map((outcome) => ({ outcome }));
  const notApplicable = { ...skipped, reason: "not applicable: only ZFS can show this" };
  const hasPassed = (...rows) => runOf("live", "a", rows, 60).hasPassed;
  assert.ok(hasPassed(passed) && hasPassed(passed, notApplicable));
  for (const rows of [
    [],
    [notApplicable],
    [passed, failed],
    [passed, skipped],
    [passed, { ...skipped, reason: "needs root" }],
  ])
    assert.ok(!hasPassed(...rows), JSON.stringify(rows));
});

test("uncommitted changes, new files and settings each make another revision", (t) => {
  const root = mkdtempSync(join(tmpdir(), "quorate-revision-"));
  t.after(() => rmSync(root, { recursive: true }));
  const git = (...args) =>
    execFileSync("git", ["-c", "user.name=t", "-c", "user.email=t@example.org", ...args], { cwd: root });
  git("init", "-q");
  writeFileSync(join(root, "a"), "1");
  git("add", "a");
  git("commit", "-qm", "a");
  const revisions = [{}, { QUORATE_ROUNDS: "1" }, { QUORATE_ROUNDS: "2" }, { SEED: "1" }].map((env) =>
    testedRevision(env, root),
  );
  assert.equal(testedRevision({ TERM: "dumb" }, root), revisions[0]);
  for (const [file, content] of ["a2", "a3", "b1", "b2"]) {
    writeFileSync(join(root, file), content);
    revisions.push(testedRevision({}, root));
  }
  assert.equal(new Set(revisions).size, revisions.length);
  assert.deepEqual(revisions.filter(isPlainCommit), [revisions[0]]);
});

test("a run resumes after the topics that last passed on its revision, unless they are named", () => {
  const history = [
    ...["live", "ui", "soak", "drain"].map((topic) => run(topic, "a", 1)),
    run("ui", "a", 1, "failed"),
    run("api", "a", 1, "skipped"),
    run("lab", "b", 1),
    run("model", "a+123456", 1),
  ];
  const topics = ["live", "ui", "soak", "api", "lab", "model", "pages"];
  assert.deepEqual([...passedRuns(history, "a", topics, ["soak"]).keys()], ["live"]);
});

test("each topic is recorded when it ends, and for no commit if the tree changed meanwhile", async () => {
  const events = [];
  let revision = "a";
  await runEach(["live", "ui", "soak"], {
    revision: () => revision,
    run: async (topic) => {
      events.push(topic);
      if (topic === "ui") revision = "b";
      return { rows: [{ outcome: topic === "live" ? "failed" : "passed" }], seconds: 61 };
    },
    record: (each) => events.push([each.revision, each.minutes, each.hasPassed]),
  });
  assert.deepEqual(events, ["live", ["a", 2, false], "ui", ["a+edited", 2, true], "soak", ["b", 2, true]]);
});

test("paired topics run once each, and two at a time", async () => {
  const [running, seen] = [new Set(), []];
  await runPaired(["a", "b", "c"], {
    revision: () => "a",
    run: async (topic) => {
      seen.push([...running.add(topic)].join(""));
      return { rows: [], seconds: 1 };
    },
    record: ({ topic }) => running.delete(topic),
  });
  assert.deepEqual(seen, ["a", "ab", "bc"]);
});

test("the table has each topic with its commit, minutes and result", () => {
  const runs = [run("ui", "a", 19), run("api", "a", 2, "failed"), run("lab", "a", 1, "skipped")];
  assert.deepEqual(table(["ui", "api", "lab", "soak"], ...runs), [
    ["TOPIC", "COMMIT", "MINUTES", "RESULT"],
    ["ui", "a", "19", "passed (1 passed, 0 failed, 0 skipped)"],
    ["api", "a", "2", "FAILED (0 passed, 1 failed, 0 skipped)"],
    ["lab", "a", "1", "INCOMPLETE (0 passed, 0 failed, 1 skipped)"],
    ["soak", "not run"],
    ["total", "22", "1 of 4 rows passed"],
  ]);
});

test("a merged topic has one row only if all its parts passed on one revision", () => {
  const [parts, live] = [["live", "live-faults"], run("live", "a", 5)];
  assert.deepEqual(table(parts, live, run("live-faults", "a", 20))[1], ["live-lab", "a", "25", "passed (2 parts)"]);
  const names = (rows) => rows.slice(1, -1).map(([name]) => name);
  for (const other of [[], [run("live-faults", "b", 20)], [run("live-faults", "a", 1, "skipped")]])
    assert.deepEqual(names(table(parts, live, ...other)), parts);
  assert.deepEqual(names(table(["live"], live)), ["live"]);
});

test("the usual minutes are the median of recent runs that passed on a plain commit, or else the recorded ones", () => {
  const history = [
    ...[90, 90, 90, 9, 7, 8].map((minutes) => run("live", "a", minutes)),
    run("ui", "a", 1, "failed"),
    run("soak", "a+123456", 44),
    run("removed", "a", 1),
  ];
  assert.deepEqual(usualMinutes(history, { live: 30, ui: 19, removed: 1 }), { live: 9, ui: 19 });
});

test("the list has minutes only for what was measured completely", () => {
  const shown = (minutes) =>
    cells(listOfTopics(minutes))
      .filter((row) => /^\d+ min$/.test(row[1]))
      .map((row) => row.slice(0, 2).join(" "));
  assert.deepEqual(shown({ live: 5 }), ["live 5 min"]);
  assert.deepEqual(shown({ live: 5, "live-faults": 20 }), ["live-lab 25 min", "live 5 min", "live-faults 20 min"]);
  const listed = cells(listOfTopics({})).map(([name]) => name);
  assert.deepEqual(
    Object.keys(TOPICS).filter((name) => !listed.includes(name)),
    [],
  );
});

test("minutes.json names only topics that exist", () => {
  assert.deepEqual(
    Object.keys(readMinutes()).filter((name) => !Object.hasOwn(TOPICS, name)),
    [],
  );
});
