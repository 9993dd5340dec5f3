import assert from "node:assert/strict";
import { copyFileSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { before, it } from "node:test";
import { execa } from "execa";
import { systemClock } from "../../lib/clock.ts";
import { sized } from "../../lib/testing/long.ts";
import { type Lab, type LabHost, waitFor } from "../lab/index.ts";
import type { Installed } from "../lab/installed/index.ts";
import { untilVotes } from "./lab-corosync.ts";
import type { Scene } from "./scene.ts";
import { condition, hostOf, processOf, SHARED, untilOnline } from "./shared-guest.ts";
import { Timeline, untilRecovered } from "./timeline.ts";
import { type ProcessWatch, witnessOf } from "./twice.ts";

const API_OUTAGE_MS = sized(60_000, 300_000);
const AGENT_OUTAGE_MS = sized(45_000, 180_000);
const FROZEN_HOST_MS = sized(30_000, 120_000);
const WATCHDOG_MS = 10_000;
const KEEPER_DROP_IN = "/run/systemd/system/quorate-keeper.service.d";
const AGENT = "/quorate.mjs agent/";
/** What an update of Debian's corosync brings: the program, and the libraries that the keeper has loaded. */
const COROSYNC_PACKAGES = [
  "corosync",
  "libcfg7",
  "libcmap4",
  "libcorosync-common4",
  "libcpg4",
  "libknet1*",
  "libquorum5",
];

/**
 * Outages that must move nothing (API server, agent, keeper), and outages that must reset a host and recover its guest.
 * The guest keeps claiming a witness disk on shared storage, and records any second instance there.
 */
export function outageScenarios(scene: () => Scene): void {
  let lab: Lab;
  let installed: Installed;
  let watch: ProcessWatch;

  before(() => {
    ({ lab, installed, watch } = scene());
  });

  /** Checks that no host was reset or fenced, and that the guest still runs as the same process on the same host. */
  async function undisturbed(work: (host: LabHost) => Promise<void>): Promise<void> {
    const host = await hostOf(installed);
    const pid = await processOf(host);
    const fences = await eventsOf("FenceStarted");
    await work(host);
    for (const each of lab.hosts) assert.equal(each.isOn(), true, `${each.name} was reset`);
    assert.equal(await processOf(host), pid, "the guest was started anew");
    assert.equal((await hostOf(installed)).name, host.name);
    assert.deepEqual(await eventsOf("FenceStarted"), fences, "a node was fenced");
    witnessed();
  }

  function witnessed(): number {
    const { twice, boots } = witnessOf(lab, SHARED);
    assert.equal(twice, undefined, "the guest met itself");
    return boots;
  }

  async function eventsOf(reason: string): Promise<string[]> {
    const list = await installed.kubectl(["get", "events", "-o", "name", "--field-selector", `reason=${reason}`]);
    return list.split("\n").filter(Boolean).sort();
  }

  /** The least time in seconds that was left on a host's watchdog during the work. Undefined: not armed. */
  async function leastTimeLeft(host: LabHost, work: () => Promise<void>): Promise<number | undefined> {
    let least: number | undefined;
    const timer = setInterval(() => {
      const { armed, timeLeftSeconds = 0 } = host.watchdog();
      if (armed) least = Math.min(least ?? timeLeftSeconds, timeLeftSeconds);
    }, 100);
    try {
      await work();
    } finally {
      clearInterval(timer);
    }
    return least;
  }

  async function agentReady(host: LabHost): Promise<string | undefined> {
    return condition((await installed.node(host.name)).status?.conditions, "AgentReady");
  }

  it(`API server stopped for ${API_OUTAGE_MS / 1000} s: no host resets, guests run on, nothing is fenced after`, async () => {
    await undisturbed(async () => {
      await lab.controlPlane.stopApiServer();
      await systemClock.sleep(API_OUTAGE_MS);
      await lab.controlPlane.startApiServer();
      for (const host of lab.hosts) await untilOnline(installed, host);
      // Longer than the fence delay: a fence on reports of before the outage would come now.
      await systemClock.sleep(30_000);
    });
  });

  /** Runs an agent outage, and checks that nothing moves and that AgentReady returns. */
  async function agentOutage(work: (host: LabHost, until: number) => Promise<void>): Promise<void> {
    await undisturbed(async (host) => {
      const until = systemClock.elapsedMs() + AGENT_OUTAGE_MS;
      await work(host, until);
      // A kubelet waits up to five minutes before it starts a container again that ended so often.
      const back = 330_000;
      await waitFor(async () => (await agentReady(host)) === "True", back, `AgentReady=True of ${host.name}`);
    });
  }

  it(`agent hung for ${AGENT_OUTAGE_MS / 1000} s: AgentReady reports it, no guest moves, and the node recovers`, async () => {
    await agentOutage(async (host, until) => {
      await host.freeze(AGENT);
      await waitFor(async () => (await agentReady(host)) === "False", 40_000, "AgentReady=False");
      // The liveness probe may restart the agent earlier, which is a valid recovery.
      await waitFor(() => systemClock.elapsedMs() >= until, AGENT_OUTAGE_MS + 10_000, "the outage to end");
      await host.thaw(AGENT).catch(() => undefined);
    });
  });

  it(`agent killed repeatedly for ${AGENT_OUTAGE_MS / 1000} s: AgentReady reports it, no guest moves, and the node recovers`, async () => {
    await agentOutage(async (host, until) => {
      let seen = false;
      while (systemClock.elapsedMs() < until) {
        await host.kill(AGENT).catch(() => undefined);
        seen ||= (await agentReady(host)) === "False";
        await systemClock.sleep(500);
      }
      assert.ok(seen, "AgentReady never became False");
    });
  });

  it(`agent's pod deleted repeatedly for ${AGENT_OUTAGE_MS / 1000} s: no guest moves, and the node recovers`, async () => {
    await agentOutage(async (host, until) => {
      let deleted = 0;
      while (systemClock.elapsedMs() < until) {
        const pods = await lab.kubectl([
          ...["get", "pods", "-n", "quorate-system", "-o", "name", "-l", "app.kubernetes.io/component=agent"],
          ...["--field-selector", `spec.nodeName=${host.name}`],
        ]);
        for (const pod of pods.split("\n").filter(Boolean)) {
          await lab.kubectl(["delete", pod, "-n", "quorate-system", "--grace-period=1", "--wait=true"]);
          deleted += 1;
        }
        await systemClock.sleep(500);
      }
      assert.ok(deleted >= 3, `only ${deleted} pods were there to delete`);
    });
  });

  it("keeper killed: it is back before the watchdog fires", async () => {
    await undisturbed(async (host) => {
      for (let kill = 0; kill < 3; kill += 1) {
        await host.kill("quorate-keeper");
        await systemClock.sleep(WATCHDOG_MS / 2);
      }
      assert.equal((await host.watchdog()).armed, true, "the watchdog is no longer armed");
      await systemClock.sleep(WATCHDOG_MS);
    });
  });

  it("keeper frozen: systemd restarts it before the watchdog fires", async () => {
    await undisturbed(async (host) => {
      await host.freeze("quorate-keeper");
      await systemClock.sleep(2 * WATCHDOG_MS);
      assert.equal((await host.watchdog()).armed, true, "the watchdog is no longer armed");
    });
  });

  it("corosync's packages reinstalled on each host, all busy: no host resets, the guest runs on", async () => {
    await downloadCorosync(lab.host("n1"), join(lab.shared, "packages"));
    const burn = [
      "--unit=burn",
      "--collect",
      "--property=CPUWeight=100",
      "sh",
      "-c",
      "sha256sum /dev/zero & sha256sum /dev/zero; wait",
    ];
    await undisturbed(async () => {
      for (const host of lab.hosts) await host.run("systemd-run", burn);
      const timeline = new Timeline("corosync's packages installed anew");
      try {
        for (const host of lab.hosts) {
          const started = () => host.output("systemctl", ["show", "corosync", "-p", "ExecMainPID"]);
          const before = await started();
          const least = await leastTimeLeft(host, async () => {
            await host.run("sh", ["-c", 'dpkg --install "$0"/*.deb', "/srv/shared/packages"], { timeoutMs: 120_000 });
            assert.notEqual(await started(), before, "corosync was not restarted");
            // The objects may be older than the restart. The next host must not be restarted while this one is away.
            await untilVotes(host, lab.hosts.length);
            await untilOnline(installed, host);
          });
          const words = least === undefined ? "not armed" : `its watchdog had ${least.toFixed(1)} s left at the least`;
          timeline.mark(`${host.name} (${words})`);
        }
      } finally {
        timeline.record();
        // A host that was reset has lost the transient unit.
        for (const host of lab.hosts) await host.run("systemctl", ["stop", "burn"]).catch(() => undefined);
      }
    });
    assert.equal((await (await hostOf(installed)).watchdog()).armed, true, "the watchdog is no longer armed");
  });

  /** A fault after which the host must be reset by its watchdog and its guest be recovered, once. */
  async function resets(
    what: string,
    fault: (host: LabHost) => Promise<void>,
    rest?: (host: LabHost) => Promise<void>,
  ) {
    const host = await hostOf(installed);
    const others = lab.hosts.filter((each) => each !== host);
    const boots = witnessed();
    const recovered = await recoveries();
    const timeline = new Timeline(what);
    try {
      await fault(host);
      await waitFor(() => !host.isOn(), 60_000, `${host.name} to be reset by its watchdog`);
      timeline.mark(`${host.name} reset`);
      await untilRecovered(installed, host, timeline);
      await timeline.keepFailover(installed, host);
      await rest?.(host);
      await waitFor(() => witnessed() === boots + 1, 60_000, "the guest to claim its witness disk");
      await waitFor(async () => (await recoveries()) > recovered, 20_000, "the event of the recovery");
      assert.equal(await recoveries(), recovered + 1, "the guest was recovered more than once");
      for (const each of others) assert.equal(each.isOn(), true, `${each.name} was reset too`);
    } finally {
      timeline.record();
      await host.heal();
      await host.powerOn();
      await untilOnline(installed, host);
    }
  }

  /** `<namespace>/<pod>_<start>` of the controllers that lead. */
  function leader(): Promise<string> {
    const path = "jsonpath={.spec.holderIdentity}";
    return lab.kubectl(["get", "lease", "quorate-controllers", "-n", "kube-system", "-o", path]);
  }

  /** Counts Recovered events, including repeats that were merged into one object. */
  async function recoveries(): Promise<number> {
    const list = await installed.kubectl(["get", "events", "-o", "json", "--field-selector", "reason=Recovered"]);
    const { items } = JSON.parse(list) as { items: { count?: number; series?: { count?: number } }[] };
    return items.reduce((sum, { count, series }) => sum + Math.max(1, series?.count ?? 0, count ?? 0), 0);
  }

  it("keeper frozen and not restarted: the host resets, its guest recovers", async () => {
    await resets("keeper frozen", async (host) => {
      await host.run("mkdir", ["-p", KEEPER_DROP_IN]);
      await host.run("tee", [`${KEEPER_DROP_IN}/none.conf`], { input: "[Service]\nWatchdogSec=0\n" });
      await host.run("systemctl", ["daemon-reload"]);
      const started = () => host.output("systemctl", ["show", "quorate-keeper", "-p", "NRestarts,ActiveState"]);
      const before = await started();
      await host.kill("quorate-keeper");
      // The restarted keeper has no systemd watchdog.
      await waitFor(
        async () => {
          const now = await started();
          return now !== before && now.includes("ActiveState=active");
        },
        5_000,
        "the keeper to be back",
      );
      await systemClock.sleep(500);
      await host.freeze("quorate-keeper");
    });
  });

  it(`whole host frozen for ${FROZEN_HOST_MS / 1000} s: its watchdog resets it, its guest recovers`, async () => {
    let frozenAt = 0;
    await resets(
      "host frozen",
      async (host) => {
        frozenAt = systemClock.elapsedMs();
        await host.freeze();
      },
      async (host) => {
        await waitFor(() => systemClock.elapsedMs() >= frozenAt + FROZEN_HOST_MS, FROZEN_HOST_MS + 10_000, "the time");
        await host.thaw();
        await systemClock.sleep(5_000);
      },
    );
  });

  it("power lost: the guest recovers", async () => {
    await resets("power lost", (host) => host.powerOff());
  });

  it("leader killed just before a fence completes: the next leader recovers the guest once", async () => {
    let killed = "";
    await resets("cut, leader killed", async (host) => {
      await host.cut();
      await waitFor(() => !host.isOn(), 40_000, `${host.name} to be reset`);
      killed = await leader();
      const [namespace = "", name = ""] = killed.split(/[/_]/);
      const pod = await lab.kubectl(["get", "pod", name, "-n", namespace, "-o", "json"]);
      const { spec } = JSON.parse(pod) as { spec: { nodeName: string } };
      assert.notEqual(spec.nodeName, host.name, "nobody had taken over from the leader on the host that was cut off");
      await lab.host(spec.nodeName).kill("/quorate.mjs controllers/");
    });
    assert.notEqual(await leader(), killed);
  });

  it("never ran the guest twice", () => {
    assert.equal(watch.most, 1);
    witnessed();
  });
}

/** Uses the host's apt sources and package names, because this machine may have another release of Debian. */
async function downloadCorosync(host: LabHost, folder: string): Promise<void> {
  mkdirSync(join(folder, "lists"), { recursive: true });
  copyFileSync(host.diskPath("/etc/apt/sources.list"), join(folder, "sources.list"));
  const names = (await host.output("dpkg", ["--get-selections", ...COROSYNC_PACKAGES])).match(/^\S+/gm) ?? [];
  assert.equal(names.length, COROSYNC_PACKAGES.length, `${host.name} has ${names.join(", ")}`);
  const options = [
    `Dir::Etc::SourceList=${folder}/sources.list`,
    "Dir::Etc::SourceParts=-",
    `Dir::State::Lists=${folder}/lists`,
    "Dir::State::status=/dev/null",
    `Dir::Cache=${folder}`,
    "Acquire::Languages=none",
  ].flatMap((option) => ["-o", option]);
  for (const command of [["update"], ["download", ...names]])
    await execa("apt-get", ["--quiet", ...options, ...command], { cwd: folder, timeout: 120_000 });
}
