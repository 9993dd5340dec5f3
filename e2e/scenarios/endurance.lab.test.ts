/**
 * Replication under random faults. `QUORATE_MINUTES` says for how long. `QUORATE_SEED` repeats the faults of an
 * earlier run, but not their timing. The guests stay on their nodes: there-and-back.lab.test.ts has the failovers.
 */
import assert from "node:assert/strict";
import { randomInt } from "node:crypto";
import { describe, it } from "node:test";
import { systemClock } from "../../lib/clock.ts";
import { sized } from "../../lib/testing/long.ts";
import { Random } from "../../simulator/random.ts";
import { type Lab, type LabHost, waitFor, whyNoLab } from "../lab/index.ts";
import { Installed } from "../lab/installed/index.ts";
import { killAgent } from "./killed-agent.ts";
import { BLOCK_BYTES, LabVolume, STORAGES } from "./lab-volume.ts";
import { sceneOf } from "./scene.ts";

const skip = whyNoLab() ?? false;
const MINUTES = Number(process.env.QUORATE_MINUTES ?? sized(3, 12));
const SEED = Number(process.env.QUORATE_SEED ?? randomInt(2 ** 31));
const PATIENCE_MS = 15 * 60_000;
/**
 * The guests write to so many blocks, evenly spread over their disks. Only the last check reads the holes between them.
 */
const BLOCKS = 128;
const STRIDE = (10 * 2 ** 30) / BLOCK_BYTES / BLOCKS;

const GUESTS = [
  { name: "zfs", vmid: 100, home: "n1", storageName: "tank" } as const,
  { name: "btrfs", vmid: 101, home: "n2", storageName: "trees" } as const,
].map((guest) => ({ ...guest, volume: new LabVolume(guest.storageName, guest.vmid) }));
const JOBS = GUESTS.flatMap((guest) =>
  ["n1", "n2", "n3"]
    .filter((target) => target !== guest.home)
    .map((target) => ({ ...guest, guestName: guest.name, name: `${guest.name}.${target}`, target })),
);

const FAULTS = [
  { name: "agent killed", hit: killAgent },
  { name: "power off", hit: (host: LabHost) => host.powerOff() },
  { name: "link of the copies cut", hit: (host: LabHost) => host.cut({ link: 1 }) },
  { name: "all links cut", hit: (host: LabHost) => host.cut() },
];

async function install(lab: Lab): Promise<Installed> {
  assert.ok(MINUTES > 0 && Number.isInteger(SEED), "QUORATE_MINUTES and QUORATE_SEED must be numbers");
  const installed = await Installed.install(lab);
  await installed.applyCluster({ storages: STORAGES });
  for (const { name, vmid, home, storageName, volume } of GUESTS) {
    const write = `dd if=/dev/urandom of=${volume.disk} bs=${BLOCK_BYTES} count=1 seek=$$((RANDOM %% ${BLOCKS} * ${STRIDE})) conv=notrunc,nocreat status=none`;
    const unit = `writes-${name}.service`;
    const input = `[Service]\nExecStart=/bin/bash -c 'while ${write}; do sleep 1; done'\n`;
    await lab.host(home).run("tee", [`/etc/systemd/system/${unit}`], { input });
    const volumes = [{ name: "root", storageName, size: "10Gi" }];
    await installed.apply(
      { kind: "Guest", metadata: { name }, spec: { vmid, initialNodeName: home, service: { unit }, volumes } },
      { kind: "HAGroup", metadata: { name }, spec: { nodes: [{ name: home }], enforcement: "Required" } },
      { kind: "HAResource", metadata: { name }, spec: { state: "Started", groupName: name } },
    );
  }
  for (const { name } of GUESTS) await installed.untilRunning(name, PATIENCE_MS);
  return installed;
}

/** Snapshots of somebody else: of the guests' volumes, and on each host some with a name like Quorate's. */
class Strangers {
  readonly #made: { readonly host: LabHost; readonly path: string; readonly id: string }[] = [];

  async besideVolumes(host: LabHost): Promise<void> {
    await host.run("zfs", ["create", "tank/guests/stranger"]);
    await host.run("btrfs", ["subvolume", "create", "/srv/btrfs/stranger"]);
    await this.#make(host, "tank/guests/stranger", "quorate-100-3-20200101T000000Z");
    await this.#make(host, "/srv/btrfs/stranger", "quorate-101-3-20200101T000000Z");
  }

  async ofVolumes(lab: Lab): Promise<void> {
    for (const { home, volume } of GUESTS)
      await this.#make(
        lab.host(home),
        volume.isZfs ? volume.place : `${volume.place}/live`,
        `mine-${this.#made.length}`,
      );
  }

  /** @returns how many there are */
  async requireUntouched(): Promise<number> {
    for (const { host, path, id } of this.#made)
      assert.equal(await this.#id(host, path), id, `${path} on ${host.name}`);
    return this.#made.length;
  }

  async #make(host: LabHost, of: string, name: string): Promise<void> {
    const path = of.startsWith("/") ? `/srv/btrfs/${name}` : `${of}@${name}`;
    if (of.startsWith("/")) await host.run("btrfs", ["subvolume", "snapshot", "-r", of, path]);
    else await host.run("zfs", ["snapshot", path]);
    this.#made.push({ host, path, id: await this.#id(host, path) });
  }

  async #id(host: LabHost, path: string): Promise<string> {
    if (!path.startsWith("/")) return host.output("zfs", ["get", "-Hp", "-o", "value", "guid,userrefs", path]);
    const shown = await host.output("btrfs", ["subvolume", "show", path]);
    return shown.match(/(UUID|Flags):.*/g)?.join() ?? assert.fail(shown);
  }
}

describe("guests of 10 GiB that always write, copied to two nodes each minute", { skip }, () => {
  const scene = sceneOf("endurance", install);
  const strangers = new Strangers();
  const counts = { faults: 0, inTransfer: 0, compared: 0, healed: 0, longestHealingSeconds: 0 };
  const say = (line: string) => console.log(`${new Date().toISOString().slice(11, 19)} ${line}`);

  /**
   * A watchdog may reset a host some time after a cut, or when this machine is overloaded. Then the work is done again.
   */
  async function withAllOn<T>(work: () => Promise<T>): Promise<T> {
    const { hosts } = scene().lab;
    for (;;) {
      for (const host of hosts.filter((each) => !each.isOn()))
        await host.powerOn().catch(() => host.waitUntilBooted(PATIENCE_MS));
      try {
        return await work();
      } catch (error) {
        await systemClock.sleep(2_000);
        if (hosts.every((host) => host.isOn())) throw error;
      }
    }
  }

  /** Until each job has copied something that its guest wrote from now on. */
  async function untilHealed(): Promise<void> {
    const since = systemClock.wallMs();
    const areFresh = async () => {
      const jobs = await scene().installed.jobs();
      for (const { metadata, status: { lastSyncTime = "", lastRun, conditions } = {} } of jobs) {
        const isFresh = Date.parse(lastSyncTime) > since && (lastRun?.bytes ?? 0) >= BLOCK_BYTES;
        assert.ok(isFresh, `${metadata.name}: ${JSON.stringify({ lastRun, conditions })}`);
      }
      return jobs;
    };
    await waitFor(() => withAllOn(areFresh), PATIENCE_MS, "the jobs to heal", { intervalMs: 3_000 });
    counts.healed += 1;
    counts.longestHealingSeconds = Math.max(
      counts.longestHealingSeconds,
      Math.round((systemClock.wallMs() - since) / 1000),
    );
  }

  async function playFault(random: Random): Promise<void> {
    const { lab, installed } = scene();
    const [fault, job] = [random.pick(FAULTS), random.pick(JOBS)];
    const victim = lab.host(random.pick([job.home, job.target]));
    const isSent = () => withAllOn(() => job.volume.arrivesOn(lab.host(job.target)));
    if (random.chance(0.8)) await waitFor(isSent, PATIENCE_MS, `a transfer of ${job.name}`, { intervalMs: 1_500 });
    await systemClock.sleep(random.int(0, 5_000));
    const inTransfer = await isSent();
    await withAllOn(() => fault.hit(victim, lab));
    const seconds = random.int(1, 45);
    counts.faults += 1;
    counts.inTransfer += Number(inTransfer);
    say(`${victim.name}: ${fault.name}, ${seconds} s${inTransfer ? `, in a transfer of ${job.name}` : ""}`);
    // An agent is back within seconds, and removes what it left.
    if (fault.hit !== killAgent) await systemClock.sleep(seconds * 1000);
    await victim.heal();
    for (const { volume, home, target } of new Set([job, ...JOBS]))
      if ([home, target].includes(victim.name))
        counts.compared += (
          await withAllOn(() => volume.requireWhole(lab.host(home), lab.host(target), STRIDE))
        ).length;
    const ends = (await installed.jobs()).map(
      ({ metadata, status }) => `${metadata.name} ${status?.lastRun?.reason ?? status?.state}`,
    );
    say(`  ${ends.join(", ")}`);
  }

  it(`show no partial data, and heal by themselves, in ${MINUTES} minutes of faults`, async () => {
    const { lab, installed } = scene();
    say(`QUORATE_SEED=${SEED}`);
    const random = new Random(SEED);
    for (const host of lab.hosts) await strangers.besideVolumes(host);
    // With this bandwidth a transfer lasts long enough to be hit.
    for (const { name, guestName, target } of JOBS) {
      const spec = { guestName, targetNodeName: target, schedule: "*/1", bandwidth: "400k" };
      await installed.apply({ kind: "ReplicationJob", metadata: { name }, spec });
    }
    const endMs = systemClock.elapsedMs() + MINUTES * 60_000;
    const minutesLeft = () => Math.max(0, Math.ceil((endMs - systemClock.elapsedMs()) / 60_000));
    // A few faults can miss the transfers by chance.
    const isSufficient = () => counts.inTransfer >= counts.faults / 3 && counts.compared > 0;
    const continues = () => minutesLeft() > 0 || (!isSufficient() && counts.faults < 12);
    while (continues()) {
      await withAllOn(() => strangers.ofVolumes(lab));
      for (let more = random.int(2, 5); more > 0 && continues(); more--) await playFault(random);
      await untilHealed();
      say(`healed, ${minutesLeft()} minutes left: ${JSON.stringify(counts)}`);
    }
    assert.ok(isSufficient(), JSON.stringify(counts));
  });

  it("have copies identical to their last snapshots, and accumulate no old snapshots", async () => {
    const { lab, installed } = scene();
    // Without agents nothing changes any more, however long the reading takes.
    await installed.uninstall();
    for (const { name, volume, home, target } of JOBS) {
      const last = (await installed.job(name)).status?.snapshot?.name ?? "";
      const digests = new Set<string>();
      for (const host of [lab.host(home), lab.host(target)]) {
        digests.add(await withAllOn(() => volume.digest(host, last)));
        const snapshots = await volume.snapshots(host);
        assert.ok(snapshots.length <= 8, `${host.name} has ${snapshots}`);
      }
      say(`${name} ${last}: ${[...digests]}`);
      assert.equal(digests.size, 1, `${last} on ${target} differs`);
    }
  });

  it("leave foreign snapshots untouched", async () => {
    say(`${await withAllOn(() => strangers.requireUntouched())} snapshots of strangers are as they were`);
  });
});
