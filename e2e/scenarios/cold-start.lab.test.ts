import assert from "node:assert/strict";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { findCondition } from "../../crds/index.ts";
import { systemClock } from "../../lib/clock.ts";
import { sized } from "../../lib/testing/long.ts";
import { type LabHost, waitFor, whyNoLab } from "../lab/index.ts";
import { neverTwo } from "./membership.ts";
import { sceneOf } from "./scene.ts";
import { hostOf, installSharedGuest, processOf, untilOnline } from "./shared-guest.ts";
import { Timeline, untilRecovered } from "./timeline.ts";

const skip = whyNoLab() ?? false;
const SLOWLY = { intervalMs: 500 };
const CUTS = sized(4, 20);

/** Services of n1, in the order of their start. Only `db` is under HA. */
const SERVICES = {
  dns: { onBoot: true, startOrder: 1, startDelaySeconds: 5 },
  db: { startOrder: 2, startDelaySeconds: 8 },
  app: { onBoot: true },
};
const UNIT = `[Service]
ExecStart=/bin/sh -c 'echo %N $(date +%%s.%%N) >>/srv/shared/starts; exec sleep infinity'
`;

describe("hosts that boot", { skip }, () => {
  const scene = sceneOf("cold-start", installSharedGuest);
  const file = () => join(scene().lab.shared, "starts");
  const starts = () => readFileSync(file(), { encoding: "utf8", flag: "a+" }).split("\n").filter(Boolean);

  async function loseAllPower(): Promise<void> {
    await Promise.all(scene().lab.hosts.map((host) => host.powerOff()));
    rmSync(file(), { force: true });
  }

  async function untilStartedInOrder(): Promise<void> {
    await waitFor(() => starts().length >= 3, 180_000, "all services to start");
    assert.deepEqual(
      starts().map((line) => line.split(" ")[0]),
      Object.keys(SERVICES),
    );
    const [dns = 0, db = 0, app = 0] = starts().map((line) => Number(line.split(" ")[1]));
    // A service notes the time a moment after its start.
    assert.ok(db - dns > 4.5 && app - db > 7.5, starts().join(", "));
    await waitFor(async () => (await processOf(scene().lab.host("n1"))) !== "", 60_000, "the machine to run", SLOWLY);
    neverTwo(scene());
  }

  it("all are without power for a minute: guests start where they were, in order, without a command", async () => {
    const { lab, installed } = scene();
    for (const [name, spec] of Object.entries(SERVICES)) {
      const unit = `${name}.service`;
      await lab.host("n1").run("tee", [`/etc/systemd/system/${unit}`], { input: UNIT });
      await installed.apply({
        kind: "Guest",
        metadata: { name },
        spec: { initialNodeName: "n1", service: { unit }, ...spec },
      });
    }
    await installed.apply({ kind: "HAResource", metadata: { name: "db" } });
    await installed.untilRunning("db", 60_000);
    await loseAllPower();
    await systemClock.sleep(60_000);
    const timeline = new Timeline("power is back");
    await Promise.all(lab.hosts.map((host) => host.powerOn()));
    await waitFor(() => starts().length > 0, 180_000, "the first service");
    timeline.mark("first guest");
    await untilStartedInOrder();
    timeline.mark("last guest, after delays of 13 s");
    timeline.record();
  });

  it("a single host starts nothing and names the hosts it waits for; a killed agent resumes the start order", async () => {
    const { lab, installed } = scene();
    await loseAllPower();
    await lab.host("n1").powerOn();
    const says = async () => findCondition(await installed.cluster(), "Quorate")?.message;
    await waitFor(async () => /waits for n2, n3/.test((await says()) ?? ""), 420_000, "n2 and n3 to be named", SLOWLY);
    assert.deepEqual(starts(), []);
    await lab.host("n2").powerOn();
    await waitFor(() => starts().length > 1, 180_000, "the second service");
    await lab.host("n1").run("systemctl", ["stop", "dns.service"]);
    await lab.host("n1").kill("/quorate.mjs agent/");
    await untilStartedInOrder();
    await installed.kubectl(["delete", "haresource/db", ...Object.keys(SERVICES).map((name) => `guest/${name}`)]);
  });

  it("an override gives a single host quorum, and is removed even if the controllers were down at its expiry", async () => {
    const { lab, installed } = scene();
    const host = await hostOf(installed);
    const controllers = (replicas: number) =>
      lab.kubectl(["scale", "-n", "quorate-system", "deployment/quorate-controllers", `--replicas=${replicas}`]);
    const untilQuorate = (exitCode: number) =>
      waitFor(
        () => host.run("corosync-quorumtool", ["-s"], { exitCodes: [exitCode] }),
        90_000,
        `exit code ${exitCode}`,
        SLOWLY,
      );
    await controllers(3);
    await lab.kubectl(["rollout", "status", "-n", "quorate-system", "deployment/quorate-controllers"], {
      timeoutMs: 120_000,
    });
    for (const other of lab.hosts.filter((each) => each !== host)) await other.powerOff();
    await untilQuorate(2);
    const expirationTime = new Date(systemClock.wallMs() + 35_000).toISOString();
    await installed.patch("cluster", "lab", {
      quorumOverride: { expectedVotes: 1, reason: "the others burnt", expirationTime },
    });
    await untilQuorate(0);
    await controllers(0);
    await systemClock.sleep(Date.parse(expirationTime) - systemClock.wallMs());
    await controllers(3);
    await untilQuorate(2);
    // Until it reports the end of the override, time cannot prove it off.
    const atRisk = async () => (await installed.cluster()).status?.config?.overrideRisk?.nodeNames ?? [];
    await waitFor(async () => !(await atRisk()).includes(host.name), 60_000, "the host's report", SLOWLY);
    neverTwo(scene());
  });

  it(`the network goes away 0.2 to 1.5 s after one is quorate, ${CUTS} times: its guest never runs twice`, async () => {
    const { installed } = scene();
    for (let round = 0; round < CUTS; round++) {
      const host = await hostOf(installed);
      await bootUntilQuorate(host, round % 2 === 1);
      const afterMs = Math.round(200 + (1300 * round) / (CUTS - 1));
      await systemClock.sleep(afterMs);
      await host.cut();
      const timeline = new Timeline(`cut ${afterMs} ms after quorum`);
      if (host.watchdog().armed) timeline.mark("was armed");
      await untilRecovered(installed, host, timeline, 120_000);
      timeline.record();
      await host.heal();
      await host.powerOn();
      await untilOnline(installed, host, 360_000);
      neverTwo(scene());
    }
  });
});

/** @param isAgentFirst corosync finds the others only when the agent runs, so that this acts at once */
async function bootUntilQuorate(host: LabHost, isAgentFirst: boolean): Promise<void> {
  await host.powerOff();
  await host.cut({ traffic: "corosync" });
  await host.powerOn();
  if (isAgentFirst) await waitFor(() => host.run("pgrep", ["-f", "quorate.mjs agent"]), 60_000, "the agent");
  await host.heal();
  await waitFor(() => host.run("corosync-quorumtool", ["-s"]), 60_000, "quorum", { intervalMs: 20 });
}
