import assert from "node:assert/strict";
import { mkdirSync, symlinkSync } from "node:fs";
import { test } from "node:test";
import { FakeHost } from "../../host/testing/fake-host.ts";
import { watchdogHolder } from "./watchdog-holder.ts";

test("names the process that holds the watchdog, by either device name", async () => {
  using host = new FakeHost();
  const opens = async (pid: number, comm: string, path: string) => {
    await host.writeFileAtomic(`/proc/${pid}/comm`, `${comm}\n`, { mode: 0o444 });
    mkdirSync(host.path(`/proc/${pid}/fd`), { recursive: true });
    symlinkSync(path, host.path(`/proc/${pid}/fd/3`));
  };
  assert.equal(await watchdogHolder(host, "/dev/watchdog0"), undefined);
  await opens(700, "sh", "/dev/null");
  await opens(812, "watchdogd", "/dev/watchdog");
  assert.equal(await watchdogHolder(host, "/dev/watchdog0"), "watchdogd (process 812)");
  assert.equal(await watchdogHolder(host, "/dev/watchdog1"), undefined);
  await opens(1, "systemd", "/dev/watchdog0");
  assert.match((await watchdogHolder(host, "/dev/watchdog0")) ?? "", /RuntimeWatchdogSec/);
});
