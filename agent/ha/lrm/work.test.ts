import assert from "node:assert/strict";
import { test } from "node:test";
import { pino } from "pino";
import { ManualClock } from "../../../lib/kube/testing/index.ts";
import { StartRefused } from "../../guests/drivers/index.ts";
import { WorkTable } from "./work.ts";

test("an aborted move fails, and other operations are unaffected", async () => {
  const ends: (() => void)[] = [];
  const ended = () => new Promise<void>((resolve) => void ends.push(resolve));
  const untilAborted = (signal: AbortSignal) =>
    new Promise<void>((_, reject) => signal.addEventListener("abort", () => reject(signal.reason)));
  const operations = {
    start: (_guest: string, _uid: string, signal: AbortSignal) => untilAborted(signal),
    stop: async () => {},
    handOver: async () => {},
    isStopSlow: () => false,
    move: (_guest: string, _target: string, _mode: string, signal: AbortSignal) => untilAborted(signal),
  };
  const work = new WorkTable(operations, new ManualClock(), pino({ level: "silent" }), () => ends.shift()?.());
  const move = { action: "move", target: "n2", mode: "restart" } as const;
  work.begin("web", "u1", move);
  work.begin("db", "u2", move);
  work.begin("app", "u3", { action: "start" });
  work.giveUp("app");
  const end = ended();
  work.giveUp("web");
  await end;
  const outcomes = Object.entries(work.view).map(([guest, { outcome }]) => [guest, outcome]);
  assert.deepEqual(outcomes, [
    ["web", "Failed"],
    ["db", undefined],
    ["app", undefined],
  ]);
  work.stop();
});

test("a start during an update of its Guest is refused without a warning", async () => {
  const { promise, resolve } = Promise.withResolvers<void>();
  const refuse = () => Promise.reject(new StartRefused("GuestChanged", "it has changed"));
  const operations = { start: refuse, stop: refuse, handOver: refuse, isStopSlow: () => false, move: refuse };
  const work = new WorkTable(operations, new ManualClock(), pino({ level: "silent" }), resolve);
  work.begin("web", "u1", { action: "start" });
  await promise;
  assert.deepEqual([work.view.web?.outcome, work.view.web?.isRoutine], ["TryAgain", true]);
});
