import assert from "node:assert/strict";
import { test } from "node:test";
import { UnreachableError } from "../../lib/kube/index.ts";
import { collected } from "../testing/steps.ts";
import { forEachOf } from "./selection.ts";
import { waitFor, withinTimeout } from "./waiting.ts";

const goal = { what: "web1", advice: "It continues" };

test("a timeout names the goal, the last progress and what happens next", async () => {
  const { lines, waiter } = collected(2_000);
  const texts = ["on n1: 10 %", "on n1: 10 %", "on n1: 20 %"];
  await assert.rejects(
    waitFor(waiter, goal, async (report) => report(texts.shift() ?? "on n2: 20 %")),
    { reason: "NotInTime", message: "timed out after 2s waiting for web1 (on n2: 20 %)\nIt continues" },
  );
  assert.deepEqual(lines, ["on n1: 10 %", "~on n1: 20 %", "on n2: 20 %"]);
});

test("a wait without a timeout outlasts a restart of the API server, but not its loss", async () => {
  const downFor = (ms) =>
    waitFor(collected().waiter, goal, async (_, elapsedMs) => {
      if (elapsedMs < ms) throw new UnreachableError("WatchBroken", 0, "no answer");
      return "done";
    });
  assert.equal(await downFor(60_000), "done");
  await assert.rejects(downFor(600_000), UnreachableError);
});

test("work that is not polled is aborted at its timeout", async () => {
  const endless = (signal) =>
    new Promise((_, reject) => {
      const alive = setInterval(() => signal.aborted && reject(clearInterval(alive)), 1);
    });
  await assert.rejects(withinTimeout({ timeout: 1 }, goal, endless), { reason: "NotInTime" });
});

test("all requests are made before the first wait", async () => {
  const done = [];
  const request = async (name) => {
    done.push(`request ${name}`);
    return async () => void done.push(`wait ${name}`);
  };
  await forEachOf(["a", "b"], request, assert.fail);
  assert.deepEqual(done, ["request a", "request b", "wait a", "wait b"]);
});
