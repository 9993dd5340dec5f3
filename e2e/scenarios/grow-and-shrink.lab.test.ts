import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { findCondition } from "../../crds/index.ts";
import { systemClock } from "../../lib/clock.ts";
import { sized } from "../../lib/testing/long.ts";
import { type Lab, type LabHost, waitFor, whyNoLab } from "../lab/index.ts";
import { untilVotes } from "./lab-corosync.ts";
import { addNetwork, moveLink, neverTwo, removeNodes, undisturbed } from "./membership.ts";
import { sceneOf } from "./scene.ts";
import { installSharedGuest, SHARED, untilOnline } from "./shared-guest.ts";
import { Timeline } from "./timeline.ts";
import { witnessOf } from "./twice.ts";

const skip = whyNoLab() ?? false;
const CONF = "/etc/corosync/corosync.conf";
const KEY = "/etc/corosync/authkey";
const STRANGER = "quorate-guest-elsewhere.web9.service";
const FIRST = ["n1", "n2", "n3"];
const DEAF_MS = sized(60_000, 300_000);
const CLOCK_AHEAD = "/run/clock-ahead";
/** Longer than an agent needs to do what it should not. */
const REFUSED_MS = 20_000;

/** What keeps a host from joining, by the check that finds it. */
const UNFIT: Record<string, { check: string; spoil: (host: LabHost) => Promise<unknown>; mend: Mend }> = {
  n4: {
    check: "Ports",
    spoil: (host) => host.cut({ traffic: "corosync" }),
    mend: (host) => host.heal({ traffic: "corosync" }),
  },
  n5: {
    check: "PacketSize",
    spoil: (host) => host.run("ip", ["link", "set", "eth1", "mtu", "1300"]),
    mend: (host) => host.run("ip", ["link", "set", "eth1", "mtu", "1500"]),
  },
  n6: {
    check: "ForeignCluster",
    spoil: startAnotherCluster,
    mend: async (host) => {
      await host.run("systemctl", ["stop", "corosync.service"]);
      await host.run("rm", [CONF]);
    },
  },
  n7: {
    check: "NoGuests",
    spoil: (host) => host.run("systemd-run", [`--unit=${STRANGER}`, "sleep", "infinity"]),
    mend: (host) => host.run("systemctl", ["stop", STRANGER]),
  },
  n8: {
    check: "TimeInSync",
    spoil: (host) => host.run("touch", [CLOCK_AHEAD]),
    mend: (host) => host.run("rm", [CLOCK_AHEAD]),
  },
};

type Mend = (host: LabHost) => Promise<unknown>;

/**
 * Hosts of a lab share one clock. So their agents are told another time of day while the host has the file
 * `CLOCK_AHEAD`.
 */
async function installWithClocks(lab: Lab) {
  const installed = await installSharedGuest(lab, undefined, { hosts: FIRST });
  const script = `import { existsSync } from "node:fs";
    const { now } = Date;
    let ahead = 0;
    setInterval(() => { ahead = existsSync("/proc/1/root${CLOCK_AHEAD}") ? 90000 : 0; }, 500).unref();
    Date.now = () => now() + ahead;`;
  const agents = ["-n", "quorate-system", "daemonset/quorate-agent"];
  await lab.kubectl(["set", "env", ...agents, `NODE_OPTIONS=--import=data:text/javascript;base64,${btoa(script)}`]);
  await lab.kubectl(["rollout", "status", ...agents, "--timeout=240s"], { timeoutMs: 250_000 });
  return installed;
}

/** The life of a cluster of real hosts, while a guest runs under HA. */
describe("a cluster grows, moves and shrinks under a running guest", { skip }, () => {
  const scene = sceneOf("grow", installWithClocks, { hosts: 9 });
  const first = () => FIRST.map((name) => scene().lab.host(name));

  /** Hosts that are not fit stay as they are, with the reason, and join when that is mended. */
  async function grow(from: number, to: number): Promise<void> {
    const { lab, installed } = scene();
    const names = lab.hosts.slice(from, to).map(({ name }) => name);
    const unfit = Object.entries(UNFIT).filter(([name]) => names.includes(name));
    const poll = () => Promise.all(unfit.map(([name]) => corosyncOf(lab.host(name))));
    for (const [name, { spoil }] of unfit) await spoil(lab.host(name));
    const before = await poll();
    await installed.addNodes(names);
    for (const [name, { check }] of unfit) {
      const failed = async () =>
        (await installed.node(name)).status?.prechecks?.some(
          (each) => each.name === check && !each.passed && each.reason !== "Pending",
        );
      await waitFor(failed, 60_000, `${check} of ${name} to fail`, { intervalMs: 1_000 });
    }
    await systemClock.sleep(REFUSED_MS);
    assert.deepEqual(await poll(), before);
    for (const [name, { mend }] of unfit) await mend(lab.host(name));
    const timeline = new Timeline(`${from} hosts become ${to}`);
    for (const host of first()) await untilVotes(host, to, 300_000);
    timeline.mark("all votes count");
    timeline.record();
  }

  it("three hosts become five, once a closed port and a small MTU are mended", async () => {
    await undisturbed(scene(), FIRST, () => grow(3, 5));
  });

  it("both links move to other networks, with traffic on them", async () => {
    const { lab, installed } = scene();
    await undisturbed(scene(), FIRST, async () => {
      await addNetwork(lab, 7);
      const ping = ["-q", "-i", "0.002", "-s", "1400", "-w", "60"];
      const traffic = Promise.all(
        [0, 1].map((link) => lab.host("n2").run("ping", [...ping, `10.6.${link}.1`], { timeoutMs: 90_000 })),
      );
      const timeline = new Timeline("links move");
      for (const link of [0, 1]) {
        await moveLink(installed, link, 7, [...FIRST, "n4", "n5"]);
        timeline.mark(`link ${link} has moved`);
      }
      timeline.record();
      await traffic;
    });
  });

  it("five become nine, once another cluster, a guest and a wrong clock are gone", async () => {
    await undisturbed(scene(), FIRST, () => grow(5, 9));
  });

  it("nine become three", async () => {
    const { lab, installed } = scene();
    await undisturbed(scene(), FIRST, async () => {
      const timeline = new Timeline("9 hosts become 3");
      await removeNodes(
        installed,
        lab.hosts.slice(FIRST.length).map(({ name }) => name),
      );
      timeline.mark("all have left");
      timeline.record();
      for (const host of first()) await untilVotes(host, FIRST.length);
    });
  });

  it(`two hosts cannot reach each other for ${DEAF_MS / 1000} s: one recovery at most, and both are named`, async () => {
    const { lab, installed } = scene();
    const began = witnessOf(lab, SHARED).boots;
    await lab.host("n1").cut({ from: "n3" });
    const message = async () => findCondition(await installed.cluster(), "TopologySound")?.message ?? "";
    await waitFor(
      async () => /n1 and n3 cannot reach each other on any link/.test(await message()),
      120_000,
      "n1 and n3 to be named",
    );
    await systemClock.sleep(DEAF_MS);
    await lab.host("n1").heal({ from: "n3" });
    neverTwo(scene());
    assert.ok(witnessOf(lab, SHARED).boots - began <= 1, "the guest was started more than once");
    for (const host of first()) {
      await host.powerOn();
      await untilOnline(installed, host);
    }
  });
});

/** What Quorate would change of a host's corosync, and whether it runs. */
function corosyncOf(host: LabHost): Promise<string> {
  const poll = `sha256sum ${CONF} ${KEY} 2>&1; systemctl is-active corosync; systemctl is-enabled corosync`;
  return host.output("sh", ["-c", poll], { exitCodes: [0, 1, 3] });
}

async function startAnotherCluster(host: LabHost): Promise<void> {
  const conf = `totem {
  version: 2
  cluster_name: elsewhere
  transport: knet
}
nodelist {
  node {
    name: ${host.name}
    nodeid: 1
    ring0_addr: ${host.address(0)}
  }
}
quorum {
  provider: corosync_votequorum
}
`;
  await host.run("tee", [CONF], { input: conf });
  await host.run("systemctl", ["start", "corosync.service"]);
}
