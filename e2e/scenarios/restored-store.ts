import assert from "node:assert/strict";
import { join } from "node:path";
import { before, it } from "node:test";
import { findCondition, STORE_WENT_BACK } from "../../crds/index.ts";
import { systemClock } from "../../lib/clock.ts";
import { type Lab, type LabHost, waitFor } from "../lab/index.ts";
import type { Installed } from "../lab/installed/index.ts";
import type { Scene } from "./scene.ts";
import { untilOnline } from "./shared-guest.ts";
import { processesOf, ranTwice, THREE_GUESTS, type ThreeGuests, untilStartedOn, whereItRuns } from "./three-guests.ts";
import { Timeline } from "./timeline.ts";
import type { ProcessWatch } from "./twice.ts";

/**
 * A backup of etcd is restored while the cluster runs. Guests that have moved since then must neither start twice nor
 * end. No host may reset. In the end the objects must show the real state.
 */
export function restoredStoreScenarios(scene: () => Scene): void {
  let lab: Lab;
  let installed: Installed;
  let watch: ProcessWatch;

  before(() => {
    ({ lab, installed, watch } = scene());
  });

  const backup = () => join(lab.shared, "etcd.snapshot");

  /**
   * Restores the backup while everything runs. Afterwards all guests must run as before, and the objects must show it.
   */
  async function restoreAndSettle(what: string): Promise<void> {
    const before = await processesOf(lab);
    const on = lab.hosts.filter((host) => host.isOn());
    const timeline = new Timeline(what);
    const beganMs = systemClock.wallMs();
    await lab.controlPlane.restoreStore(backup());
    timeline.mark("API server is back");
    // As docs/how-to/disaster-recovery.md says. Their watches begin at a revision that does not exist yet, so they miss
    // pods that came back with the store.
    await Promise.all(on.map((host) => host.run("systemctl", ["restart", "kubelet"])));
    for (const { name } of lab.hosts.filter((host) => !host.isOn())) await confirmWhenAsked(name);
    for (const guest of THREE_GUESTS) await untilStartedOn(installed, guest, before[guest].node);
    timeline.mark("bindings corrected");
    await waitFor(
      async () => {
        const conditions = (await installed.cluster()).status?.conditions ?? [];
        const { status, lastTransitionTime = "" } = conditions.find(({ type }) => type === "StoreWentBack") ?? {};
        // It may be True for a moment only.
        return status === "False" && Date.parse(lastTransitionTime) >= beganMs;
      },
      120_000,
      "the return of the store to be settled",
      { intervalMs: 500 },
    );
    timeline.mark("settled");
    // Until its agent has answered under an armed watchdog, a guest that was believed is left where it is if its host
    // is lost.
    await waitFor(
      async () => {
        const resources = await Promise.all(THREE_GUESTS.map((guest) => installed.resource(guest)));
        return resources.every(({ status }) => status?.guarded === true);
      },
      60_000,
      "all guests to be guarded again",
      { intervalMs: 250 },
    );
    timeline.mark("guarded");
    timeline.record();
    for (const host of on) assert.equal(host.isOn(), true, `${host.name} was reset`);
    assert.deepEqual(await processesOf(lab), before, "a guest was ended, moved or restarted");
    assert.equal(ranTwice(lab, watch), undefined);
  }

  async function confirmWhenAsked(node: string): Promise<void> {
    const asks = async () =>
      findCondition(await installed.cluster(), STORE_WENT_BACK)?.message.includes(`confirm-off ${node}`);
    await waitFor(asks, 120_000, `the Cluster to ask whether ${node} is off`);
    // Longer than the fence delay, which must not end the wait.
    await systemClock.sleep(30_000);
    assert.equal(await asks(), true, `a timeout accounted for ${node}`);
    await installed.plugin("confirm-off", node, "--yes");
  }

  /** The pods' status may still be that of the backup, so the hosts are asked. */
  async function controllersRunBeside(lost: LabHost): Promise<boolean> {
    const others = lab.hosts.filter((host) => host !== lost && host.isOn());
    const counts = others.map((host) =>
      host.output("pgrep", ["-fc", "[q]uorate.mjs controllers"], { exitCodes: [0, 1] }),
    );
    return (await Promise.all(counts)).some((count) => Number(count) > 0);
  }

  async function moveAway(guest: ThreeGuests): Promise<string> {
    const from = (await installed.resource(guest)).status?.nodeName;
    const to = lab.hosts.find((host) => host.name !== from)?.name ?? "";
    await installed.kubectl(["create", "-f", "-"], {
      input: JSON.stringify({
        apiVersion: "quorate.dev/v1alpha1",
        kind: "Migration",
        metadata: { generateName: `move-${guest}-`, namespace: "lab" },
        spec: { guestName: guest, targetNodeName: to },
      }),
    });
    await untilStartedOn(installed, guest, to);
    return to;
  }

  it("after moves: guests stay where they were moved to, as the same processes", async () => {
    await installed.replicate("db1.n1");
    await installed.replicate("db1.n3");
    await lab.controlPlane.saveStore(backup());
    for (const guest of THREE_GUESTS) await moveAway(guest);
    await restoreAndSettle("store restored after moves");
  });

  it("after a failover: what was recovered is not started where it was, also when the lost host comes back", async () => {
    await installed.replicate("db1.n1").catch(() => undefined);
    await lab.controlPlane.saveStore(backup());
    const lost = await waitFor(() => whereItRuns(lab, "web1"), 60_000, "web1 to run");
    await lost.powerOff();
    const there = THREE_GUESTS.filter((guest) => guest === "web1");
    for (const guest of there)
      await waitFor(
        async () => {
          const host = await whereItRuns(lab, guest);
          return host !== undefined && host.name !== lost.name;
        },
        90_000,
        `${guest} to be recovered from ${lost.name}`,
      );
    await lost.powerOn();
    await untilOnline(installed, lost);
    await restoreAndSettle("store restored after a failover");
  });

  it("after a move and a power cut of all hosts: the guest starts from its newest disk", async () => {
    await lab.controlPlane.saveStore(backup());
    const to = await moveAway("db1");
    const inGuest = (line: string) => installed.inGuest(lab.host(to), "db1", line, 120_000);
    await inGuest("echo after-the-move >/data/note; sync");
    await Promise.all(lab.hosts.map((host) => host.powerOff()));
    await lab.controlPlane.restoreStore(backup());
    await Promise.all(lab.hosts.map((host) => host.powerOn()));
    await untilStartedOn(installed, "db1", to, 300_000);
    assert.match(await inGuest("cat /data/note"), /after-the-move/);
    assert.equal((await installed.resource("db1")).status?.lastFailover?.lossless, true);
    await waitFor(
      async () => (await installed.resource("web1")).status?.guarded === true,
      120_000,
      "web1 to be guarded",
    );
    assert.equal(ranTwice(lab, watch), undefined);
  });

  it("a guest fails over from a host that is lost afterwards, and a further restore waits for confirm-off", async () => {
    const lost = await waitFor(() => whereItRuns(lab, "web1"), 60_000, "web1 to run");
    await waitFor(() => controllersRunBeside(lost), 60_000, `controllers to run on another host than ${lost.name}`);
    await lost.powerOff();
    await waitFor(
      async () => {
        const host = await whereItRuns(lab, "web1");
        return host !== undefined && host.name !== lost.name;
      },
      120_000,
      "web1 to be recovered",
    );
    assert.equal(ranTwice(lab, watch), undefined);

    for (const [guest, { node }] of Object.entries(await processesOf(lab)))
      await untilStartedOn(installed, guest as ThreeGuests, node);
    await lab.controlPlane.saveStore(backup());
    // Leases must be renewed after the backup, or the restore changes nothing.
    await systemClock.sleep(10_000);
    await restoreAndSettle("store restored while a host is off");
  });
}
