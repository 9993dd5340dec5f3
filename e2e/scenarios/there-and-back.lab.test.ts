import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Guest, RecoveryPoint } from "../../crds/index.ts";
import { systemClock } from "../../lib/clock.ts";
import { sized } from "../../lib/testing/long.ts";
import { type Lab, type LabHost, waitFor, whyNoLab } from "../lab/index.ts";
import { Installed } from "../lab/installed/index.ts";
import { STORAGES } from "./lab-volume.ts";
import { addNetwork, moveLink } from "./membership.ts";
import { sceneOf } from "./scene.ts";
import { Timeline, untilRecovered } from "./timeline.ts";

const skip = whyNoLab() ?? false;
const ROUNDS = sized(2, 10);
const JOB = "web1.n2";
/** The guest's third and fourth disk, as its host has them. Its second one is the witness. */
const DISKS = { zfs: "/srv/tank/vm-100-zfs/disk.raw", btrfs: "/srv/btrfs/vm-100-btrfs/live/disk.raw" };
const VOLUMES = { root: "trees", witness: "tank", zfs: "tank", btrfs: "trees" };

async function install(lab: Lab): Promise<Installed> {
  const installed = await Installed.install(lab);
  const volumes = Object.entries(VOLUMES).map(([name, storageName]) => ({
    name,
    storageName,
    size: name === "root" ? "64Mi" : "4Mi",
  }));
  const changes: Record<string, object> = { Cluster: { storages: STORAGES }, Guest: { vmid: 100, volumes } };
  await installed.applyExamples((object) => {
    if (object.kind === "ReplicationJob" && object.metadata.name !== JOB) return undefined;
    return object.kind in changes ? { ...object, spec: { ...object.spec, ...changes[object.kind] } } : object;
  });
  await installed.untilRunning("web1", 180_000, "n1");
  await installed.replicate(JOB);
  return installed;
}

/** One in each sector. */
async function recordsIn(host: LabHost, disk = ""): Promise<string[]> {
  return (await host.output("sh", ["-c", `tr -d '\\0' <${disk}`])).split("\n").filter(Boolean);
}

function assertBeginsWith(all: readonly string[], first: readonly string[], what: string): void {
  assert.deepEqual(all.slice(0, first.length), first, what);
}

describe("a guest on ZFS and btrfs that writes numbered records", { skip }, () => {
  const scene = sceneOf("there-and-back", install);
  const points = (...words: string[]) => scene().installed.plugin("recovery-points", ...words);
  /** Of each disk, from the last round. */
  const kept = new Map<string, { name: string; records: string[] }>();

  it(`fails over and goes home ${ROUNDS} times: each record is in the guest or in a RecoveryPoint`, async () => {
    const { lab, installed, watch } = scene();
    const home = lab.host("n1");
    // A record is written to the second disk only when the first has it. So both have all but the last.
    const durable = async () => (await recordsIn(home, DISKS.btrfs)).slice(0, -1);
    for (let round = 1; round <= ROUNDS; round++) {
      const write = `for d in vdc vdd; do echo $n.${round} | dd of=/dev/$d seek=$n conv=sync,notrunc,fsync; done`;
      const next = (await recordsIn(home, DISKS.btrfs)).length;
      await installed.inGuest(
        home,
        "web1",
        `(n=${next}; while sleep 0.1; do ${write}; n=$((n+1)); done >/dev/null 2>&1 &)`,
        90_000,
      );
      await waitFor(async () => (await durable()).length > next, 30_000, "new records");
      const replicated = await durable();
      assert.equal((await installed.replicate(JOB)).status?.lastRun?.full, false);
      // The cut may come before, in, or after one more run.
      await installed.patch("replicationjob", JOB, { runNow: `round ${round}` });
      const afterMs = Math.round(Math.random() * 4_000);
      await systemClock.sleep(afterMs);
      const timeline = new Timeline(`there and back ${round}`);
      await home.cut();
      await systemClock.sleep(3_000);
      const written = await durable();
      await untilRecovered(installed, home, timeline);
      await home.heal();
      await home.powerOn();
      await installed.untilRunning("web1", 180_000, home.name);
      timeline.mark(`at home (cut ${afterMs} ms after a run was asked for)`);
      timeline.record();

      const here = await installed.untilRecoveryPoints(home.name, round * Object.keys(VOLUMES).length);
      for (const [volume, disk] of Object.entries(DISKS)) {
        const name = here.findLast(({ status }) => status?.volumeName === volume)?.metadata.name ?? "";
        await points("inspect", name);
        const records = await recordsIn(home, (await installed.get<RecoveryPoint>("recoverypoint", name)).status?.path);
        const present = await recordsIn(home, disk);
        assertBeginsWith(present, replicated, `${volume}: what was replicated is in the guest`);
        assertBeginsWith(records, written, `${volume}: all that was written is kept`);
        assertBeginsWith(records, present, `${volume}: the guest has nothing else`);
        assert.ok(records.length > present.length && records.every((record, n) => record.startsWith(`${n}.`)));
        kept.set(disk, { name, records });
      }
    }
    assert.equal(watch.most, 1);
  });

  it("gets back what it had lost by a promotion, but only while it is stopped, and its copy follows", async () => {
    const { lab, installed } = scene();
    assert.equal(kept.size, 2);
    for (const { name } of kept.values()) await assert.rejects(points("promote", name), /web1 runs on n1/);
    await installed.plugin("stop", "web1");
    await waitFor(async () => (await installed.resource()).status?.state === "Stopped", 90_000, "web1 to stop");
    for (const verb of ["promote", "discard"]) for (const { name } of kept.values()) await points(verb, name);
    await installed.plugin("start", "web1");
    await installed.untilRunning("web1", 60_000);
    assert.equal((await installed.replicate(JOB)).status?.lastRun?.full, false);
    await installed.patch("haresource", "web1", { failback: "Never" });
    await installed.migrate("web1", "n2");
    await installed.untilRunning("web1", 120_000, "n2");
    for (const [disk, { records }] of kept) assert.deepEqual(await recordsIn(lab.host("n2"), disk), records);
  });

  it("has a copy that can be inspected while replication continues", async () => {
    const { lab, installed } = scene();
    await installed.replicate(JOB);
    const said = await installed.plugin("replication", "inspect", JOB);
    assert.equal((await installed.replicate(JOB)).status?.lastRun?.full, false);
    const shown = [...said.matchAll(/volume (\S+) is (\S+) on n1\n.* discard (\S+)/g)];
    assert.equal(shown.length, Object.keys(VOLUMES).length, said);
    for (const [, volume = "", path = "", name = ""] of shown) {
      if (volume in DISKS) assert.ok((await recordsIn(lab.host("n1"), path)).length > 0);
      await points("discard", name);
    }
  });

  it("has a neighbour with a guest agent, which a job freezes instead of pausing it", async () => {
    const { installed } = scene();
    const { machine, resources } = (await installed.get<Guest>("guest", "web1")).spec;
    const [name, job] = ["web2", "web2.n1"];
    const spec = {
      initialNodeName: "n3",
      resources,
      machine: { ...machine, image: "tiny-agent", agent: "Enabled" },
      volumes: [{ name: "root", storageName: "tank", size: "64Mi" }],
    };
    await installed.apply(
      { kind: "Guest", metadata: { name }, spec },
      { kind: "HAResource", metadata: { name }, spec: {} },
    );
    await installed.untilRunning(name, 120_000);
    await installed.apply({
      kind: "ReplicationJob",
      metadata: { name: job },
      spec: { guestName: name, targetNodeName: "n1" },
    });
    const frozen = async () => /was frozen for \d+ ms/.exec(JSON.stringify(await installed.replicate(job)))?.[0];
    console.log(await waitFor(frozen, 180_000, "a run after the guest agent has started", { intervalMs: 3_000 }));
  });

  it("is replicated outside corosync's link, falls back to that link, and uses newly added networks", async () => {
    const { lab, installed } = scene();
    const [from, to] = [lab.host("n2"), lab.host("n1")];
    const goesTo = async (address: string) => {
      const ended = () => from.output("ss", ["-Htn", "state", "all", "dst", `${address}:8472`]);
      const before = await ended();
      await installed.replicate(JOB);
      assert.ok(![before, ""].includes(await ended()), `no connection to ${address}`);
    };
    await goesTo(to.address(1));
    await installed.patch("replicationjob", JOB, { runNow: "interrupted" });
    const open = () => from.output("ss", ["-Htn", "state", "established", "dst", `${to.address(1)}:8472`]);
    await waitFor(async () => (await open()) !== "", 30_000, "a run to interrupt", { intervalMs: 20 });
    await to.cut({ link: 1 });
    await goesTo(to.address(0));
    await to.heal();
    await addNetwork(lab, 7);
    await moveLink(installed, 1, 7, ["n1", "n2"]);
    await waitFor(() => goesTo("10.7.1.1").then(() => true), 60_000, "a run over the link that has moved");
    await installed.patch("cluster", "lab", { migration: { network: "10.7.0.0/24" } });
    await waitFor(() => goesTo("10.7.0.1").then(() => true), 60_000, "a run over the network for copies");
  });

  it("moves unencrypted and over another network if its Migration requests that", async () => {
    const { lab, installed } = scene();
    const spec = { guestName: "web1", targetNodeName: "n1", type: "Insecure", network: "10.6.1.0/24" };
    await installed.apply({ kind: "Migration", metadata: { name: "plain" }, spec });
    await installed.untilRunning("web1", 120_000, "n1");
    const ended = await Promise.all(lab.hosts.map((host) => host.output("ss", ["-Htn", "state", "all"])));
    assert.match(ended.join(), /10\.6\.1\.1:8473/);
    // The target resumes the guest before it moves the received disks into place.
    for (const [disk, { records }] of kept)
      assert.deepEqual(await waitFor(() => recordsIn(lab.host("n1"), disk), 30_000, disk), records);
  });
});
