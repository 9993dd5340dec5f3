import assert from "node:assert/strict";
import { test } from "node:test";
import { pino } from "pino";
import { ManualClock } from "../../../lib/kube/testing/index.ts";
import { certificateExpiry, SignInWatch } from "./sign-in.ts";

const DAY_MS = 86_400_000;

test("a certificate counts as expiring in its last third, at most 30 days, and then as expired", () => {
  const reasonAt = (days: number, life: number) =>
    certificateExpiry({ file: "agent.kubeconfig", beginsAtMs: 0, endsAtMs: life * DAY_MS }, days * DAY_MS).reason;
  assert.deepEqual(
    [-1, 0, 334, 336, 365, 400].map((day) => reasonAt(day, 365)),
    ["NotYetValid", "Valid", "Valid", "EndsSoon", "Ended", "Ended"],
  );
  assert.deepEqual(
    [0.5, 0.7, 1].map((day) => reasonAt(day, 1)),
    ["Valid", "EndsSoon", "Ended"],
  );
});

test("logs an expiring certificate at once and then daily, with the remedy, until it is replaced", async () => {
  const clock = new ManualClock();
  const lines: { reason: string; msg: string }[] = [];
  const watch = new SignInWatch(clock, pino({ level: "info" }, { write: (line) => void lines.push(JSON.parse(line)) }));
  const certificate = {
    file: "agent.kubeconfig",
    beginsAtMs: clock.wallMs() - 9 * DAY_MS,
    endsAtMs: clock.wallMs() + DAY_MS,
  };
  const pass = async (hours: number, held: typeof certificate | undefined = certificate) => {
    for (let hour = 0; hour < hours; hour += 1) {
      watch.check(held);
      await clock.advance(3_600_000);
    }
  };
  watch.check(undefined);
  await pass(72);
  assert.deepEqual(
    lines.map(({ reason }) => reason),
    ["EndsSoon", "Ended", "Ended"],
  );
  assert.match(
    lines[1]?.msg ?? "",
    /\(agent\.kubeconfig\) ended at 2026-01-02T.*put a new certificate and its key in its place/,
  );
  await pass(48, { ...certificate, beginsAtMs: clock.wallMs(), endsAtMs: clock.wallMs() + 365 * DAY_MS });
  assert.equal(lines.length, 3);
});
