import assert from "node:assert/strict";
import { it } from "node:test";
import { systemClock } from "../../lib/clock.ts";
import { neverTwo } from "./membership.ts";
import type { Scene } from "./scene.ts";
import { hostOf, processOf, untilOnline } from "./shared-guest.ts";

/** With the fast profile, the longer ones change corosync's membership. */
const OUTAGES_MS = [1_000, 2_000, 3_000, 3_000, 3_000, 500, 2_500, 1_500, 3_000, 3_000];
const UP_MS = 3_000;

export function flappingScenario(scene: () => Scene): void {
  it("a host whose links flap is not reset, and its guest keeps running", async () => {
    const { lab, installed } = scene();
    await installed.untilRunning("web1", 90_000);
    const host = await hostOf(installed);
    const observe = async () => ({
      resets: lab.hosts.map((each) => each.watchdogEvents().filter(({ event }) => event === "expired").length),
      owner: (await hostOf(installed)).name,
      fence: (await installed.node(host.name)).status?.fence?.lastFence,
      process: host.isOn() && (await processOf(host)),
    });
    const before = await observe();
    for (const downMs of OUTAGES_MS) {
      await host.cut();
      await systemClock.sleep(downMs);
      await host.heal();
      await systemClock.sleep(UP_MS);
    }
    assert.deepEqual(await observe(), before);
    await untilOnline(installed, host);
    assert.deepEqual(await observe(), before);
    neverTwo(scene());
  });
}
