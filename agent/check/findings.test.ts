import assert from "node:assert/strict";
import { test } from "node:test";
import { FakeHost } from "../host/testing/fake-host.ts";
import { checkHost } from "./findings.ts";

async function hardwareWatchdog(attributes: Record<string, string>) {
  using host = new FakeHost();
  for (const [name, value] of Object.entries(attributes))
    await host.writeFileAtomic(`/sys/class/watchdog/watchdog0/${name}`, `${value}\n`, { mode: 0o444 });
  return (await checkHost(host, "n1", [])).hardwareWatchdog;
}

test("only a watchdog that names another driver than softdog counts as hardware", async () => {
  assert.equal(await hardwareWatchdog({}), undefined);
  assert.equal(await hardwareWatchdog({ identity: "Software Watchdog", min_timeout: "1" }), undefined);
  assert.deepEqual(await hardwareWatchdog({ identity: "iTCO_wdt" }), {});
  assert.deepEqual(await hardwareWatchdog({ identity: "wdat_wdt", min_timeout: "30" }), { minTimeoutSeconds: 30 });
});
