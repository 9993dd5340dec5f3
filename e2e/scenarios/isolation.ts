import assert from "node:assert/strict";
import { before, it } from "node:test";
import { systemClock } from "../../lib/clock.ts";
import { sized } from "../../lib/testing/long.ts";
import { type Lab, type LabHost, waitFor } from "../lab/index.ts";
import type { Installed } from "../lab/installed/index.ts";
import type { Scene } from "./scene.ts";
import { hostOf, processOf, SHARED, untilOnline } from "./shared-guest.ts";
import { Timeline, untilRecovered } from "./timeline.ts";
import { witnessOf } from "./twice.ts";

const WITHOUT_NETWORK_MS = sized(60_000, 600_000);
const CLUSTER_NETWORK = { traffic: "corosync" } as const;

/**
 * Hosts that lose the network of the cluster, or their corosync, and still reach the API server. None of them is ever
 * reset for that.
 */
export function isolationScenarios(scene: () => Scene): void {
  let lab: Lab;
  let installed: Installed;

  before(() => {
    ({ lab, installed } = scene());
  });

  function noHostWasReset(): void {
    for (const host of lab.hosts) assert.equal(host.isOn(), true, `${host.name} was reset`);
    assert.equal(witnessOf(lab, SHARED).twice, undefined, "the guest met itself");
  }

  /** Injects a fault, and checks that the guest stops and restarts elsewhere without a host reset. */
  async function givesUp(
    what: string,
    fault: (host: LabHost) => Promise<void>,
    mend: (host: LabHost) => Promise<void>,
  ) {
    const host = await hostOf(installed);
    const timeline = new Timeline(what);
    try {
      await fault(host);
      await untilRecovered(installed, host, timeline, 60_000);
      assert.equal(await processOf(host), "", "the guest still runs on the host that gave it up");
      noHostWasReset();
    } finally {
      timeline.record();
      await mend(host);
    }
    await untilOnline(installed, host);
    noHostWasReset();
    return timeline.seconds;
  }

  it("the cluster's network of one host is cut: its guest starts elsewhere, and no host resets", async () => {
    await givesUp(
      "cluster network cut",
      (host) => host.cut(CLUSTER_NETWORK),
      (host) => host.heal(CLUSTER_NETWORK),
    );
  });

  it("corosync is permanently dead on one host: its guest starts elsewhere, and no host resets", async () => {
    await givesUp(
      "corosync dead",
      async (host) => {
        await host.run("systemctl", ["mask", "--runtime", "corosync.service"]);
        await host.kill("corosync");
      },
      async (host) => {
        await host.run("systemctl", ["unmask", "--runtime", "corosync.service"]);
        await host.run("systemctl", ["start", "corosync.service"]);
      },
    );
  });

  it(`a cluster network outage of ${WITHOUT_NETWORK_MS / 1000} s resets no host and stops no guest`, async () => {
    const host = await hostOf(installed);
    const pid = await processOf(host);
    for (const each of lab.hosts) await each.cut(CLUSTER_NETWORK);
    await systemClock.sleep(WITHOUT_NETWORK_MS);
    assert.equal(await processOf(host), pid, "the guest was started anew, or ended");
    noHostWasReset();
    for (const each of lab.hosts) await each.heal(CLUSTER_NETWORK);
    for (const each of lab.hosts) await untilOnline(installed, each);
    await systemClock.sleep(5_000);
    assert.equal(await processOf(host), pid, "the guest was started anew after the network was back");
    noHostWasReset();
  });

  it("the cluster's network is dead, then the API server is, too: hosts reset, and guests start once", async () => {
    for (const each of lab.hosts) await each.cut(CLUSTER_NETWORK);
    await systemClock.sleep(30_000);
    noHostWasReset();
    await lab.controlPlane.stopApiServer();
    await waitFor(() => lab.hosts.some((each) => !each.isOn()), 30_000, "the host with the guest to be reset");
    await lab.controlPlane.startApiServer();
    for (const each of lab.hosts) {
      await each.heal();
      await each.powerOn();
    }
    for (const each of lab.hosts) await untilOnline(installed, each);
    await installed.untilRunning("web1", 120_000);
    assert.equal(witnessOf(lab, SHARED).twice, undefined, "the guest met itself");
  });
}
