import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { systemClock } from "../../lib/clock.ts";
import { type Lab, type LabHost, waitFor, whyNoLab } from "../lab/index.ts";
import { Installed } from "../lab/installed/index.ts";
import { profileTimings } from "./failover-profile.ts";
import { LabVolume, STORAGES } from "./lab-volume.ts";
import { sceneOf } from "./scene.ts";

const skip = whyNoLab() ?? false;
const LINK = { network: "10.6.0.0/24" };
const LINK_BYTES = 50e6 / 8;
/** One queue for all traffic, with room for 1000 frames as in a network card: 240 ms when it is full. */
const QUEUE = ["root", "tbf", "rate", "50mbit", "burst", "32k", "limit", `${1000 * 1514}`];
const PATIENCE_MS = 600_000;

/** n1 sends to two nodes, and n2 receives from two. */
const GUESTS = Array.from({ length: 20 }, (_, index) => {
  const [home, target] = [index % 4 === 0 ? "n3" : "n1", index % 4 === 1 ? "n3" : "n2"];
  const [name, vmid] = [`g${index}`, 100 + index];
  return { name, vmid, home, target, job: `${name}.${target}`, volume: new LabVolume("trees", vmid) };
});
type Guest = (typeof GUESTS)[number];

async function install(lab: Lab): Promise<Installed> {
  const installed = await Installed.install(lab);
  for (const host of lab.hosts) {
    await host.run("tee", ["/etc/systemd/system/idle@.service"], { input: "[Service]\nExecStart=sleep infinity\n" });
    await host.run("tc", ["qdisc", "add", "dev", "eth0", ...QUEUE]);
    await lab.run("tc", ["qdisc", "add", "dev", `${host.name}l0`, ...QUEUE]);
    // The usual congestion control fills queues. That of this machine may be a gentler one.
    await host.run("ip", ["route", "replace", LINK.network, "dev", "eth0", "congctl", "cubic"]);
  }
  await installed.applyCluster({ links: [LINK], storages: STORAGES, ...profileTimings() });
  const volumes = [{ name: "root", storageName: "trees", size: "32Mi" }];
  await installed.apply(
    ...GUESTS.flatMap(({ name, vmid, home }) => [
      {
        kind: "Guest",
        metadata: { name },
        spec: { vmid, initialNodeName: home, service: { unit: `idle@${name}.service` }, volumes },
      },
      { kind: "HAResource", metadata: { name }, spec: { state: "Started" } },
    ]),
  );
  for (const { name, home } of GUESTS) await installed.untilRunning(name, PATIENCE_MS, home);
  return installed;
}

/** What corosync counts of lost tokens and new memberships, and the version of its configuration. */
async function troubleOf(host: LabHost): Promise<string> {
  const keys = ["operational_token_lost", "gather_entered", "operational_entered"].map((key) => `stats.srp.${key}`);
  const counters = await host.output("corosync-cmapctl", ["-m", "stats", "-g", ...keys]);
  assert.match(counters, /token_lost \(u64\) = \d+/);
  return `${counters}\n${await host.output("corosync-cmapctl", ["-g", "totem.config_version"])}`;
}

/** The bytes that n1 has sent and n2 has received, as the switch counts them. */
async function traffic(lab: Lab) {
  const { stdout } = await lab.run("ip", ["-json", "-stats", "link"]);
  const ports = JSON.parse(stdout) as { ifname: string; stats64: Record<"rx" | "tx", { bytes: number }> }[];
  const of = (port: string) => ports.find(({ ifname }) => ifname === port)?.stats64 ?? assert.fail(port);
  return { seconds: systemClock.elapsedMs() / 1000, sent: of("n1l0").rx.bytes, received: of("n2l0").tx.bytes };
}

describe("20 jobs on corosync's only link, of 50 Mbit/s", { skip }, () => {
  const scene = sceneOf("slow-link", install);
  const write = ({ home, volume }: Guest, mib: number) =>
    scene()
      .lab.host(home)
      .run("dd", ["if=/dev/urandom", `of=${volume.disk}`, "bs=1M", `count=${mib}`, "conv=notrunc,fsync"]);

  /** All are due at once, and corosync must not notice. @returns the highest bytes a second over half a minute */
  async function runAll(mib: number, settings: { suspend?: true; runNow?: string }) {
    const { lab, installed } = scene();
    for (const guest of GUESTS) await write(guest, mib);
    const before = await Promise.all(lab.hosts.map(troubleOf));
    const samples = [await traffic(lab)];
    await installed.apply(
      ...GUESTS.map(({ name, job, target }) => ({
        kind: "ReplicationJob",
        metadata: { name: job },
        spec: { guestName: name, targetNodeName: target, ...settings },
      })),
    );
    const areDone = async () => {
      samples.push(await traffic(lab));
      assert.ok(
        lab.hosts.every((host) => host.isOn()),
        "a host was reset",
      );
      return (await installed.jobs()).every(
        ({ status }) =>
          status?.lastRun?.outcome === "Succeeded" &&
          status.state !== "Running" &&
          status.observedRunNow === settings.runNow,
      );
    };
    await waitFor(areDone, PATIENCE_MS, "all jobs to have run", { intervalMs: 3_000, ignoreErrors: false });
    const peak = (way: "sent" | "received") =>
      Math.max(
        ...samples.map((from) => {
          const to = samples.find(({ seconds }) => seconds >= from.seconds + 30);
          return to === undefined ? 0 : Math.round((to[way] - from[way]) / (to.seconds - from.seconds));
        }),
      );
    const rates = { sent: peak("sent"), received: peak("received") };
    const knet = await lab.host("n1").output("corosync-cmapctl", ["-m", "stats", "stats.knet.node2.link0."]);
    const seconds = Math.round((samples.at(-1)?.seconds ?? 0) - (samples[0]?.seconds ?? 0));
    console.log(`${seconds} s, ${JSON.stringify(rates)}; n1 to n2: ${knet.match(/(latency_max|down_count).*/g)}`);
    assert.deepEqual(await Promise.all(lab.hosts.map(troubleOf)), before);
    return rates;
  }

  it("fill it with the default settings, and no token is lost", async () => {
    const { received } = await runAll(32, {});
    assert.ok(received > 0.85 * LINK_BYTES, "the link was not full");
  });

  it("keep to the limit of the link, where they are sent and where they arrive", async () => {
    const { lab, installed } = scene();
    const before = await troubleOf(lab.host("n1"));
    await installed.patch("cluster", "lab", { links: [{ ...LINK, transferBandwidth: "3M" }] });
    // The switch also counts headers, corosync and the API, and what waits in the receiver's TCP buffers.
    for (const rate of Object.values(await runAll(12, { suspend: true, runNow: "limited" })))
      assert.ok(rate > 0.6 * 3e6 && rate < 1.2 * 3e6, `${rate} bytes a second`);
    assert.equal(await troubleOf(lab.host("n1")), before);
  });

  const moves = ["n2", "n3"].flatMap((to) => [false, true].map((isDeleted) => ({ to, isDeleted })));
  for (const [index, { to, isDeleted }] of moves.entries())
    it(`a guest moves to ${to} during its run to n2, and its job ${isDeleted ? "is deleted meanwhile" : "continues from there"}`, async () => {
      const { lab, installed } = scene();
      const guest = GUESTS.filter(({ home, target }) => home === "n1" && target === "n2")[index] ?? assert.fail();
      const { name, job, volume } = guest;
      const remove = () => installed.kubectl(["delete", "replicationjob", job], { timeoutMs: PATIENCE_MS });
      const contentOn = (node: string) => lab.host(node).output("sha256sum", [volume.disk]);
      await write(guest, 32);
      await installed.patch("replicationjob", job, { runNow: "before the move" });
      await waitFor(() => volume.arrivesOn(lab.host("n2")), 60_000, "the run", { intervalMs: 500 });
      await write(guest, 1);
      const content = await contentOn("n1");
      await installed.migrate(name, to);
      if (isDeleted) await remove();
      await installed.untilRunning(name, 180_000, to);
      if (!isDeleted) {
        await installed.patch("replicationjob", job, { suspend: false });
        const { status } = await installed.replicate(job, 180_000);
        assert.deepEqual([status?.targetNodeName, status?.lastRun?.full], [to === "n2" ? "n1" : "n2", false]);
        await remove();
      }
      assert.equal(await contentOn(to), content);
      if (to === "n3") assert.deepEqual(await volume.snapshots(lab.host("n2")), []);
    });
});
