import assert from "node:assert/strict";
import { test } from "node:test";
import type { Clock } from "../../../lib/clock.ts";
import { FakeHost } from "../../host/testing/fake-host.ts";
import { ensureWatchdogDevice } from "./watchdog-module.ts";

const BOOT_FILE = "/etc/modules-load.d/quorate-watchdog.conf";

function virtualClock(): Clock {
  let now = 0;
  return {
    elapsedMs: () => now,
    wallMs: () => now,
    sleep: async (ms) => {
      now += ms;
    },
  };
}

test("a host with the device is left alone", async () => {
  using host = new FakeHost();
  await host.writeFileAtomic("/dev/watchdog0", "", { mode: 0o600 });
  assert.equal(await ensureWatchdogDevice(host, "/dev/watchdog0", "softdog", virtualClock()), false);
  assert.deepEqual(host.commands, []);
});

test("without a configured driver, softdog is loaded only where there is no watchdog at all", async () => {
  using host = new FakeHost();
  await host.writeFileAtomic("/dev/watchdog1", "", { mode: 0o600 });
  await assert.rejects(ensureWatchdogDevice(host, "/dev/watchdog0", undefined, virtualClock()), {
    reason: "WatchdogMissing",
    message: /but \/dev\/watchdog1: set spec.watchdog.device/,
  });
  assert.equal(host.commands.length, 0);
  await host.removeFile("/dev/watchdog1");
  host.on(["modprobe", "softdog"], async () => {
    await host.writeFileAtomic("/dev/watchdog0", "", { mode: 0o600 });
    return "";
  });
  assert.equal(await ensureWatchdogDevice(host, "/dev/watchdog0", undefined, virtualClock()), true);
});

test("a host without it gets the driver, now and at every boot", async () => {
  using host = new FakeHost();
  await host.writeFileAtomic("/dev/watchdog1", "", { mode: 0o600 });
  host.on(["modprobe", "softdog"], async () => {
    await host.writeFileAtomic("/dev/watchdog0", "", { mode: 0o600 });
    return "";
  });
  assert.equal(await ensureWatchdogDevice(host, "/dev/watchdog0", "softdog", virtualClock()), true);
  assert.equal(String(await host.readFile(BOOT_FILE)), "softdog\n");
});

test("reports a driver that fails to load or creates no device, and does not load it at boot", async () => {
  for (const [answer, message] of [
    [{ exitCode: 1, stderr: "Module softdog not found" }, /Module softdog not found.*spec.watchdog/],
    ["", /the device did not appear/],
  ] as const) {
    using host = new FakeHost().on(["modprobe"], answer);
    await host.writeFileAtomic("/dev/null", "", { mode: 0o600 });
    await assert.rejects(ensureWatchdogDevice(host, "/dev/watchdog0", "softdog", virtualClock()), {
      reason: "WatchdogMissing",
      message,
    });
    assert.equal(await host.readFile(BOOT_FILE), undefined);
  }
});

test("invalid names reach no command", async () => {
  using host = new FakeHost();
  await assert.rejects(ensureWatchdogDevice(host, "/dev/../etc/x", "softdog"), { reason: "InvalidWatchdog" });
  await assert.rejects(ensureWatchdogDevice(host, "/dev/watchdog0", "--show-depends"), { reason: "InvalidWatchdog" });
  assert.deepEqual(host.commands, []);
});

test("rejects a softdog configured not to reset the host, and loads softdog with resets enabled", async () => {
  using host = new FakeHost();
  await host.writeFileAtomic("/dev/watchdog0", "", { mode: 0o600 });
  await host.writeFileAtomic("/sys/class/watchdog/watchdog0/identity", "Software Watchdog\n", { mode: 0o444 });
  await host.writeFileAtomic("/etc/modprobe.d/other.conf", "# options softdog soft_noboot=1\n", { mode: 0o644 });
  await host.writeFileAtomic("/proc/cmdline", "quiet softdog.soft_noboot=0\n", { mode: 0o444 });
  assert.equal(await ensureWatchdogDevice(host, "/dev/watchdog0", undefined, virtualClock()), false);
  for (const [path, content] of [
    ["/etc/modprobe.d/dog.conf", "options softdog soft_margin=60 soft_noboot=1\n"],
    ["/proc/cmdline", "quiet softdog.soft_noboot=1\n"],
  ] as const) {
    const before = String((await host.readFile(path)) ?? "");
    await host.writeFileAtomic(path, content, { mode: 0o644 });
    for (const device of ["/dev/watchdog0", "/dev/watchdog"])
      await assert.rejects(ensureWatchdogDevice(host, device, undefined, virtualClock()), {
        reason: "WatchdogDoesNotReset",
        message: new RegExp(path),
      });
    await host.writeFileAtomic("/sys/class/watchdog/watchdog0/identity", "iTCO_wdt\n", { mode: 0o444 });
    assert.equal(await ensureWatchdogDevice(host, "/dev/watchdog0", undefined, virtualClock()), false);
    await host.writeFileAtomic("/sys/class/watchdog/watchdog0/identity", "Software Watchdog\n", { mode: 0o444 });
    await host.writeFileAtomic(path, before, { mode: 0o644 });
  }
});

test("the IPMI driver is loaded only for the one device that it makes", async () => {
  using host = new FakeHost().on(["modprobe", "ipmi_watchdog"], async () => {
    await host.writeFileAtomic("/dev/watchdog", "", { mode: 0o600 });
    return "";
  });
  await assert.rejects(ensureWatchdogDevice(host, "/dev/watchdog0", "ipmi_watchdog", virtualClock()), {
    message: /makes only \/dev\/watchdog: set spec.watchdog.device/,
  });
  assert.equal(await ensureWatchdogDevice(host, "/dev/watchdog", "ipmi_watchdog", virtualClock()), true);
});
