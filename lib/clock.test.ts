import assert from "node:assert/strict";
import { closeSync, openSync, readdirSync, readFileSync, readlinkSync } from "node:fs";
import { test } from "node:test";
import { systemClock } from "./clock.ts";
import { timePasses } from "./kube/testing/until.ts";

const uptimeMs = () => Number.parseFloat(readFileSync("/proc/uptime", "utf8")) * 1000;

function requireUptime(): void {
  const [before, now, after] = [uptimeMs(), systemClock.elapsedMs(), uptimeMs()];
  assert.ok(before <= now + 1 && now <= after + 1, `${before} ${now} ${after}`);
}

test("the host's clock is its uptime, read at each call", async () => {
  for (let i = 0; i < 3; i++) {
    requireUptime();
    await timePasses(30, "another moment is asked for");
  }
});

test("continues when its file descriptor is broken or refers to another file", () => {
  systemClock.elapsedMs();
  const descriptor = () =>
    readdirSync("/proc/self/fd").find((fd) => {
      try {
        return readlinkSync(`/proc/self/fd/${fd}`) === "/proc/uptime";
      } catch {
        return false;
      }
    });
  closeSync(Number(descriptor()));
  requireUptime();
  systemClock.elapsedMs();
  const open = Number(descriptor());
  closeSync(open);
  const other = openSync("/proc/sys/kernel/pid_max", "r");
  assert.equal(other, open, "the number was given out again");
  requireUptime();
  closeSync(other);
});
