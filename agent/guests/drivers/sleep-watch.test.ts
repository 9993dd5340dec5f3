import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import { processLog } from "../../../lib/log.ts";
import { FakeHost } from "../../host/testing/fake-host.ts";
import { UnitFreezer } from "./hold.ts";
import { SleepWatch } from "./sleep-watch.ts";

const log = processLog("test");
log.level = "silent";

describe("a host that slept", () => {
  let host: FakeHost;
  let boottime = 0;
  let awake = 0;
  let renewedAt: number | undefined;
  const passes = (ms: number, asleepMs = 0) => {
    awake += ms;
    boottime += ms + asleepMs;
  };
  const watch = () =>
    new SleepWatch(
      { clock: { elapsedMs: () => boottime, wallMs: () => boottime, sleep: async () => {} }, log },
      {
        awakeMs: () => awake,
        hold: new UnitFreezer(host, "lab"),
        units: async () => ["quorate-guest-lab.web1.service", "db.service"],
        renewedAt: () => renewedAt,
      },
    );
  beforeEach((t) => {
    host = new FakeHost().on(["systemctl", "--no-ask-password"], "");
    boottime = 50_000;
    awake = 0;
    renewedAt = undefined;
    if ("after" in t) t.after(() => host[Symbol.dispose]());
  });
  const FROZEN = ["quorate-guest-lab.web1.service", "db.service"].map(
    (unit) => `systemctl --no-ask-password freeze -- ${unit}`,
  );
  const THAWED = FROZEN.map((command) => command.replace("freeze", "thaw"));

  it("pauses its guests, and resumes them after a renewal that was sent after it woke up", async () => {
    const sleep = watch();
    await sleep.check();
    passes(250);
    await sleep.check();
    assert.deepEqual(host.commands, [], "awake");
    renewedAt = boottime;
    passes(10, 8_000);
    await sleep.check();
    assert.deepEqual(host.commands, FROZEN);
    passes(250);
    await sleep.check();
    assert.deepEqual(host.commands, FROZEN, "held once; the renewal is from before");
    renewedAt = boottime;
    await sleep.check();
    assert.deepEqual(host.commands, [...FROZEN, ...THAWED]);
    passes(250);
    await sleep.check();
    assert.equal(host.commands.length, 4);
  });

  it("is held again when it sleeps again", async () => {
    const sleep = watch();
    await sleep.check();
    for (let nap = 0; nap < 2; nap++) {
      passes(10, 2_000);
      await sleep.check();
    }
    assert.deepEqual(host.commands, [...FROZEN, ...FROZEN]);
  });

  it("stays paused across an agent restart", async () => {
    const sleep = watch();
    await sleep.check();
    passes(10, 5_000);
    await sleep.check();
    const next = watch();
    await next.check();
    assert.deepEqual(host.commands, FROZEN);
    passes(100);
    renewedAt = boottime;
    await next.check();
    assert.deepEqual(host.commands, [...FROZEN, ...THAWED]);
  });

  it("retries a failed pause and a failed resume", async () => {
    const sleep = watch();
    await sleep.check();
    passes(10, 5_000);
    host.on(["systemctl", "--no-ask-password", "freeze"], { exitCode: 1, stderr: "no freezer" });
    await assert.rejects(sleep.check(), { reason: "NotHeld", message: /web1.service, db.service: .*no freezer/ });
    host.on(["systemctl", "--no-ask-password", "freeze"], "");
    passes(250);
    await sleep.check();
    passes(250);
    renewedAt = boottime;
    host
      .on(["systemctl", "--no-ask-password", "thaw"], { exitCode: 1, stderr: "busy" })
      .on(["systemctl", "show"], "frozen\n");
    await assert.rejects(sleep.check(), { reason: "NotReleased" });
    host.on(["systemctl", "show"], "running\n");
    await sleep.check();
    assert.deepEqual(await new UnitFreezer(host, "lab").held(), []);
  });
});
