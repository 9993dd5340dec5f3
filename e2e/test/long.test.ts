import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { share } from "../../lib/testing/long.ts";
import { resultOf, testedRevision } from "./history.ts";
import { passedRuns, runJobs, tableOf } from "./long.ts";

const job = (id, more = {}) => ({ id, suite: "migrate", topic: id, env: { QUORATE_SHARE_SEED: "1" }, ...more });
const run = (id, more = {}) => ({ id, revision: "a", seed: "1", seconds: 90, result: "passed", ...more });

test("a file has passed only if each test that applies has passed", () => {
  const [passed, failed, skipped] = ["passed", "failed", "skipped"].map((outcome) => ({ outcome }));
  const notApplicable = { ...skipped, reason: "not applicable: only ZFS can show this" };
  for (const rows of [[passed], [passed, notApplicable]]) assert.equal(resultOf(rows), "passed");
  assert.equal(resultOf([notApplicable]), "not applicable");
  for (const rows of [[], [passed, skipped, failed]]) assert.equal(resultOf(rows), "FAILED");
  for (const reason of [undefined, "needs root"])
    assert.equal(resultOf([passed, { ...skipped, reason }]), "INCOMPLETE");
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
  assert.match(revisions[0], /^[0-9a-f]+$/);
});

test("a run resumes after the files that last passed on its revision, with its share or whole", () => {
  const history = [
    run("same"),
    run("whole", { seed: "" }),
    run("broken"),
    run("broken", { result: "FAILED" }),
    run("skipped", { result: "INCOMPLETE" }),
    run("edited", { revision: "a+123456" }),
    run("other share", { seed: "2" }),
  ];
  const passed = (more) => [
    ...passedRuns(
      history,
      "a",
      history.map(({ id }) => job(id, more)),
    ).keys(),
  ];
  assert.deepEqual(passed(), ["same", "whole"]);
  assert.deepEqual(passed({ env: { QUORATE_SHARE_SEED: "" } }), ["whole"]);
});

test("each file is recorded when it ends, and for no commit if the tree changed meanwhile", async () => {
  const events = [];
  let revision = "a";
  const jobs = ["live", "ui", "soak"].map((id) => job(id, { isAlone: true }));
  await runJobs(jobs, {
    revision: () => revision,
    run: async ({ id }) => {
      events.push(id);
      if (id === "ui") revision = "b";
      return { rows: [{ outcome: id === "live" ? "failed" : "passed" }], seconds: 61 };
    },
    record: (each) => events.push(`${each.revision} ${each.seconds} ${each.result}`),
  });
  assert.deepEqual(events, ["live", "a 61 FAILED", "ui", "a+edited 61 passed", "soak", "b 61 passed"]);
});

test("two topics run at a time, the files of a topic in turn, and labs alone", async () => {
  const [running, seen] = [new Set(), []];
  await runJobs([job("lab", { isAlone: true }), job("a"), job("A", { topic: "a" }), job("b"), job("c")], {
    revision: () => "a",
    run: async ({ id }) => {
      seen.push([...running.add(id)].join(""));
      return { rows: [], seconds: 1 };
    },
    record: ({ id }) => running.delete(id),
  });
  assert.deepEqual(seen, ["a", "ab", "bA", "Ac", "lab"]);
});

test("the table has each suite and each file with its minutes, result and commit", () => {
  const runs = new Map([run("x"), run("y", { result: "FAILED" })].map((each) => [each.id, each]));
  const table = tableOf([job("x"), job("y"), job("z", { suite: "recover" })], runs);
  assert.deepEqual(
    table.split("\n").map((line) => line.trim().split(/ {2,}/)),
    [
      ["MINUTES", "RESULT", "COMMIT", "SUITE"],
      ["3.0", "1 of 2 passed", "migrate"],
      ["1.5", "passed", "a", "x: x"],
      ["1.5", "FAILED", "a", "y: y"],
      ["0.0", "0 of 1 passed", "recover"],
      ["not run", "z: z"],
      ["3.0", "1 of 3 passed", "total"],
    ],
  );
});

test("a share is a quarter of a row and never empty, and four consecutive seeds cover the row", () => {
  for (let length = 1; length < 10; length++) {
    const cases = Array.from({ length }, (_, index) => index);
    const shares = ["0", "1", "2", "3"].map((seed) => share(cases, { row: "power", seed }));
    for (const each of shares) assert.ok(each.length >= 1 && each.length <= Math.ceil(length / 4));
    assert.deepEqual(new Set(shares.flat()), new Set(cases));
    assert.deepEqual(share(cases, { seed: "" }), cases);
  }
});

test("every share has the cases that must always run", () => {
  for (const seed of "0123") assert.ok(share([..."abcdef"], { always: ["c"], seed }).includes("c"));
});
