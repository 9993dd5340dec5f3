import assert from "node:assert/strict";
import { mkdirSync, readdirSync, readlinkSync, symlinkSync } from "node:fs";
import { test } from "node:test";
import { FakeHost } from "../../host/testing/fake-host.ts";
import { allowSleep, forbidSleep } from "./sleep-targets.ts";

const FOLDER = "/run/systemd/system";

test("masks sleep for this boot idempotently, and unmasks it", async () => {
  using host = new FakeHost();
  for (let round = 0; round < 2; round++) await forbidSleep(host);
  const names = readdirSync(host.path(FOLDER)).sort();
  assert.deepEqual(names, [
    "hibernate.target",
    "hybrid-sleep.target",
    "sleep.target",
    "suspend-then-hibernate.target",
    "suspend.target",
  ]);
  for (const name of names) assert.equal(readlinkSync(`${host.path(FOLDER)}/${name}`), "/dev/null");
  await allowSleep(host);
  assert.deepEqual(readdirSync(host.path(FOLDER)), []);
  assert.deepEqual(host.commands, []);
});

test("what somebody else masked stays masked", async () => {
  using host = new FakeHost();
  mkdirSync(host.path(FOLDER), { recursive: true });
  symlinkSync("/dev/null", `${host.path(FOLDER)}/suspend.target`);
  await forbidSleep(host);
  await allowSleep(host);
  assert.deepEqual(readdirSync(host.path(FOLDER)), ["suspend.target"]);
  await allowSleep(host);
});
