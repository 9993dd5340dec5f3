/** A mirrored guest stays protected: after a promotion, a reboot at the standby, and an orderly end. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  DATA_LOSS_ANNOTATION,
  findCondition,
  GUESTS,
  HA_RESOURCES,
  MIGRATIONS,
  MIRRORS,
  REPLICATION_JOBS,
} from "../../crds/index.ts";
import { LONG } from "../../lib/testing/long.ts";
import { takeSnapshot } from "../disks/memory-replication.ts";
import { missingSpan } from "../disks/records.ts";
import { disarm, edit, keyOf, outcomeOf } from "./testing/admin.ts";
import type { Site } from "./testing/site.ts";
import { GUEST, TwoSites } from "./testing/two-sites.ts";

const REPLICATED = { hosts: 3, service: { jobs: { a2: { interval: 7 } } } };

const resourceAt = (site: Site) => site.api.peek(HA_RESOURCES, keyOf(GUEST));
const freshAt = (site: Site) => findCondition(resourceAt(site), "Fresh");

/** Seconds of writes that the copy on this node lacks. */
function lag({ disks, writer }: TwoSites, node: string): number {
  const found = disks.at(node).startable(writer.volumes);
  return found === undefined ? Infinity : missingSpan(found.content, writer.newest) / 1000;
}

describe("a promoted guest", () => {
  for (const copies of LONG ? [1, 2] : [2])
    it(`is replicated as it was, and fails over with recent data (${copies} at the standby)`, async () => {
      using sites = await TwoSites.mirrored({ ...REPLICATED, copies });
      const { b } = sites;
      assert.equal(await outcomeOf(sites, sites.promote(b)), "Completed");
      await sites.run(20);
      const jobs = b.api.all(REPLICATION_JOBS).map(({ spec }) => [spec.targetNodeName, spec.intervalSeconds]);
      assert.deepEqual([jobs, freshAt(b)?.reason], [[["b2", 7]], "Copied"]);
      assert.ok(lag(sites, "b2") <= 10, `${lag(sites, "b2")} s`);
      assert.equal(sites.disks.recoveryPointsOf(GUEST), 0);
      if (!LONG) return;
      b.powerOff(b.nodes.slice(0, 1));
      await sites.until("the failover", () => sites.guests.nodesOf(GUEST).join() === "b2");
      assert.deepEqual(sites.violations, []);
    });

  if (LONG)
    it("is not Fresh without its job, and needs consent to go back far behind the peer's copy", async () => {
      using sites = await TwoSites.mirrored(REPLICATED);
      const { a } = sites;
      await sites.until("the copy", () => freshAt(a)?.reason === "Copied");
      await edit(a, REPLICATION_JOBS, a.api.all(REPLICATION_JOBS)[0].metadata.name, { spec: { suspend: true } });
      await sites.until("the warning", () => freshAt(a)?.reason === "NotReplicated", 5);
      await sites.until("the limit", () => freshAt(a)?.reason === "TooOld", 330);
      a.powerOff(a.nodes.slice(0, 1));
      await sites.until("the question", () => freshAt(a)?.reason === "ConsentNeeded");
      assert.match(freshAt(a)?.message ?? "", /much older than the copy at the second site/);
      assert.ok(sites.runsAt === "" && lag(sites, "b1") <= 15);
      const annotations = { [DATA_LOSS_ANNOTATION]: resourceAt(a)?.status?.command?.uid };
      await edit(a, HA_RESOURCES, GUEST, { metadata: { annotations } });
      await sites.until("the failover", () => sites.runsAt === "a");
    });
});

if (LONG)
  it("a mirrored guest waits for a pool that is imported late", async () => {
    using sites = await TwoSites.mirrored();
    await edit(sites.a, HA_RESOURCES, GUEST, { spec: { state: "Stopped" } });
    await sites.until("the stop", () => resourceAt(sites.a)?.status?.state === "Stopped");
    sites.disks.setPool("a1", "Missing");
    await edit(sites.a, HA_RESOURCES, GUEST, { spec: { state: "Started" } });
    await sites.run(30);
    sites.disks.setPool("a1", "Available");
    await sites.until("the start", () => sites.runsAt === "a", 30);
  });

if (LONG)
  it("a standby host that returns with its copy replaces a receiver without one", async () => {
    using sites = await TwoSites.mirrored({ hosts: 3, copies: 1 });
    const { b } = sites;
    const receiver = () => b.record(GUEST)?.status?.nodeNames?.[0];
    for (const node of ["b2", "b3"]) sites.disks.transfers.slow.set(node, 3_600_000);
    b.powerOff(b.nodes.slice(0, 1));
    await sites.until("another receiver", () => receiver() !== "b1");
    await sites.run(20);
    b.powerOn(b.nodes.slice(0, 1));
    await sites.until("a recent copy on the old host", () => receiver() === "b1" && lag(sites, "b1") <= 10, 60);
  });

if (LONG)
  it("a standby host that returns with the newest copy keeps it, and brings an older copy up to date", async () => {
    using sites = await TwoSites.mirrored({ hosts: 5, copies: 2, service: { volumes: 1 } });
    const { a, b } = sites;
    const holders = () => b.record(GUEST)?.status?.nodeNames ?? [];
    const [b1, b2] = [b.nodes.slice(0, 1), b.nodes.slice(1, 2)];
    await sites.until("the second copy", () => lag(sites, "b2") <= 10);
    for (const node of ["b3", "b4", "b5"]) sites.disks.transfers.slow.set(node, 3_600_000);
    b.powerOff(b1);
    await sites.until("a much newer copy", () => lag(sites, "b1") > 60 && lag(sites, "b2") <= 10, 200);
    a.powerOff();
    await sites.run(5);
    const newest = lag(sites, "b2");
    b.powerOff(b2);
    b.powerOn(b1);
    await sites.until("the old host as receiver", () => holders()[0] === "b1" && !holders().includes("b2"), 200);
    b.powerOn(b2);
    await sites.until("the newest data on both", () => lag(sites, "b1") === newest, 90);
    assert.deepEqual([lag(sites, "b2"), holders(), sites.violations], [newest, ["b2", "b1"], []]);
  });

if (LONG)
  it("a job of a promoted guest replaces an obsolete standby copy, and keeps it as a recovery point", async () => {
    using sites = await TwoSites.mirrored({
      hosts: 3,
      copies: 1,
      service: { volumes: 1, jobs: { a2: { interval: 7 } } },
    });
    const { b } = sites;
    b.powerOff(b.nodes.slice(0, 1));
    await sites.until("another copy", () => Math.min(lag(sites, "b2"), lag(sites, "b3")) <= 10, 200);
    b.powerOn(b.nodes.slice(0, 1));
    await sites.run(25);
    assert.equal(await outcomeOf(sites, sites.promote(b)), "Completed");
    await sites.until("a recent copy on the old host", () => lag(sites, "b1") <= 10, 60);
    assert.deepEqual([sites.disks.recoveryPointsOf(GUEST), sites.violations], [1, []]);
  });

if (LONG)
  it("a standby host whose copy has no snapshot in common gets a new copy", async () => {
    using sites = await TwoSites.mirrored({ hosts: 3, copies: 2, service: { volumes: 1 } });
    const { b } = sites;
    await sites.until("the second copy", () => lag(sites, "b2") <= 10);
    b.powerOff(b.nodes.slice(1, 2));
    await sites.run(15);
    const [id] = sites.writer.volumes;
    const { snapshots } = sites.disks.pool("b2").get(id);
    for (const snapshot of snapshots) Object.assign(snapshot, { id: `9${snapshot.id}00` });
    b.powerOn(b.nodes.slice(1, 2));
    await sites.until("a recent copy on the old host", () => lag(sites, "b2") <= 10, 90);
    assert.deepEqual([sites.disks.recoveryPointsOf(GUEST), sites.violations], [1, []]);
  });

describe("a planned promotion", () => {
  it("stops no guest before all have caught up, stops them in reverse order, and starts them in order", async () => {
    const [db, web] = [GUEST, "m101"];
    using sites = await TwoSites.mirrored({ hosts: 2, copies: 1, others: [web] });
    const { a, b, guests } = sites;
    await edit(a, GUESTS, db, { spec: { startOrder: 1 } });
    await sites.until("both copies", () => b.record(web)?.status?.dataTime !== undefined);
    const [ofDb, ofWeb] = [db, web].map((name) => b.record(name)?.status?.nodeNames?.[0]);
    assert.notEqual(ofDb, ofWeb);
    sites.disks.transfers.slow.set(ofDb, 15_000);
    const places = () => [db, web].map((name) => guests.nodesOf(name)[0]?.[0] ?? "-").join("");
    const promotion = sites.promote(b);
    await sites.run(10);
    const waiting = promotion()?.status?.guests?.find(({ name }) => name === web)?.message;
    assert.deepEqual([places(), waiting], ["aa", 'it runs at the peer, and waits for "m100" to catch up']);
    sites.disks.transfers.slow.clear();
    const seen = new Set<string>();
    for (let i = 0; i < 1_200 && places() !== "bb"; i++, await sites.run(0.05)) seen.add(places());
    assert.deepEqual([...seen, places()], ["aa", "a-", "--", "b-", "bb"]);
    assert.deepEqual([await outcomeOf(sites, promotion), sites.violations], ["Completed", []]);
  });

  it("leaves no recovery point when a job took a snapshot after the handover's", async () => {
    using sites = await TwoSites.mirrored({ hosts: 2, copies: 1, service: { jobs: { a2: { interval: 7 } } } });
    const { a, b, disks, writer } = sites;
    const pool = disks.pool("a1");
    sites.onPhase = (site, phase) => {
      if (site !== a || phase !== "Released") return;
      for (const volume of writer.volumes.map((id) => pool.get(id))) {
        const { stamp, createdAt } = volume.snapshots.at(-1);
        assert.equal(stamp.final, true);
        const late = takeSnapshot(pool, volume, "quorate-100-2-20260101T010000Z", createdAt * 1000);
        late.stamp = { ...stamp, sequence: stamp.sequence + 1 };
      }
    };
    assert.equal(await outcomeOf(sites, sites.promote(b)), "Completed");
    await sites.run(5);
    assert.ok(
      sites.history.some((line) => line.includes(" a Released ")),
      sites.history.join(),
    );
    assert.equal(await outcomeOf(sites, sites.promote(a)), "Completed");
    await sites.run(10);
    assert.deepEqual([disks.recoveryPointsOf(GUEST), sites.starts.at(-1).hasAll, sites.violations], [0, true, []]);
  });

  it("is refused while the peer cannot stop the guest", async () => {
    using sites = await TwoSites.mirrored();
    await disarm(sites.a, "Freeze");
    assert.equal(await outcomeOf(sites, sites.promote(sites.b)), "PeerNotReady");
    assert.deepEqual([sites.runsAt, sites.starts.length], ["a", 1]);
  });
});

describe("an orderly end is mirrored at once", () => {
  async function onSchedule(): Promise<TwoSites> {
    const sites = await TwoSites.mirrored();
    await edit(sites.a, MIRRORS, "all", { spec: { intervalSeconds: null } });
    await sites.run(5);
    assert.ok(lag(sites, "b1") > 0);
    return sites;
  }

  it("when the host shuts down", async () => {
    using sites = await onSchedule();
    sites.disks.transfers.slow.set("b1", 3_000);
    sites.a.nodes[0].shutDown("power-off");
    await sites.until("the end of the host", () => !sites.a.nodes[0].power);
    assert.equal(lag(sites, "b1"), 0);
  });

  it("when the guest is stopped", async () => {
    using sites = await onSchedule();
    await edit(sites.a, HA_RESOURCES, GUEST, { spec: { state: "Stopped" } });
    await sites.until("the last changes", () => sites.runsAt === "" && lag(sites, "b1") === 0, 15);
  });
});

if (LONG)
  describe("the transfers of one host", () => {
    it("stay within maxParallelRuns, for jobs, mirrors and a migration together", async () => {
      using sites = await TwoSites.mirrored({ ...REPLICATED, others: ["m101", "m102", "m103"] });
      const { a, disks } = sites;
      await sites.until("the first copies", () =>
        a.api.all(REPLICATION_JOBS).every(({ status }) => status?.lastSyncTime),
      );
      for (const node of ["a2", "a3", "b1", "b2", "b3"]) disks.transfers.slow.set(node, 6_000);
      await sites.run(15);
      await a.admin.create(MIGRATIONS, { metadata: keyOf("move"), spec: { guestName: GUEST, targetNodeName: "a3" } });
      const seen = [];
      // The final sync takes no slot.
      await sites.until("the bulk of the migration", () => {
        if (disks.at("a3").startable(sites.writer.volumes) !== undefined) return true;
        seen.push([...disks.transfers.streams].flatMap(({ from, to }) => (from === "a1" ? to : [])));
        return false;
      });
      assert.equal(Math.max(...seen.map(({ length }) => length)), 4, seen.join(" "));
      const hasAllKinds = (to) => to.includes("a2") && to.includes("a3") && to.some((node) => node[0] === "b");
      assert.ok(seen.some(hasAllKinds), JSON.stringify(seen));
    });
  });

if (LONG)
  it("a daily job sends a new mirror's base once, so the mirror continues after a failover", async () => {
    const service = { jobs: { a2: { schedule: "daily" } } };
    using sites = await TwoSites.mirrored({ hosts: 3, service, beforeMirror: (early) => early.run(15) });
    await sites.run(10);
    const copy = () => sites.disks.at("a2").startable(sites.writer.volumes)?.content;
    const withBase = copy();
    await sites.run(25);
    assert.ok(copy() === withBase, "later mirror runs do not start the job");
    sites.a.powerOff(sites.a.nodes.slice(0, 1));
    await sites.until("the failover", () => sites.starts.at(-1)?.node === "a2");
    await sites.run(30);
    assert.ok(lag(sites, "b1") <= 15 && lag(sites, "b2") <= 15, sites.a.record(GUEST)?.status?.transfer?.message);
    assert.deepEqual(sites.violations, []);
  });
