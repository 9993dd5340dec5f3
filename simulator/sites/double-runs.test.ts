/** Situations in which a mirrored guest could run at both sites, or at neither. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { StartGate } from "../../agent/ha/lrm/start-gate.ts";
import {
  CLUSTER_NODES,
  CLUSTER_PEERS,
  CLUSTERS,
  findCondition,
  GUEST_MIRRORS,
  GUESTS,
  HA_RESOURCES,
  MIRROR_ANNOTATION,
  MIRROR_ENDED_ANNOTATION,
  MIRRORS,
  REPLICATION_JOBS,
  WITHOUT_PEER_ANNOTATION,
} from "../../crds/index.ts";
import { LONG } from "../../lib/testing/long.ts";
import { confirmOff, disarm, edit, keyOf, manifestsOf, outcomeOf, reapply } from "./testing/admin.ts";
import { GUEST, TwoSites } from "./testing/two-sites.ts";

const KINDS = [CLUSTERS, CLUSTER_NODES, GUESTS, HA_RESOURCES, REPLICATION_JOBS];
const REPLICATED = { hosts: 3, service: { jobs: { a2: { interval: 10 } } } };
const CONFIRMED = { metadata: { annotations: { [MIRROR_ANNOTATION]: null, [WITHOUT_PEER_ANNOTATION]: "true" } } };

const shown = ({ a }: TwoSites, type: string) => findCondition(a.api.peek(HA_RESOURCES, keyOf(GUEST)), type)?.reason;

/** Site a loses its link and its power, and b promotes the guest. */
async function losePrimary(sites: TwoSites): Promise<void> {
  sites.link.isUp = false;
  sites.a.powerOff();
  assert.equal(await outcomeOf(sites, sites.promote(sites.b, "Unplanned")), "Completed");
}

describe("an unplanned promotion", () => {
  for (const [when, outageSeconds, cutsLink] of [
    ["has just lost its API server", 0, false],
    ["has lost its API server, and then its link", 70, true],
  ] as const)
    if (LONG || !cutsLink)
      it(`is refused when the peer ${when}`, async () => {
        using sites = await TwoSites.mirrored();
        for (const { link } of [...sites.a.nodes, ...sites.a.pods]) link.set({ cut: true, isServerAlone: true });
        await sites.run(outageSeconds);
        const promotion = sites.promote(sites.b, "Unplanned");
        await sites.run(5);
        sites.link.isUp = !cutsLink;
        assert.equal(await outcomeOf(sites, promotion), "PeerIsUp");
        assert.deepEqual([sites.runsAt, sites.b.record(GUEST)?.status?.epoch], ["a", 1]);
      });

  it("keeps a peer that returns before it takes effect from starting the guest", async () => {
    using sites = await TwoSites.mirrored();
    const { a, b, link } = sites;
    a.powerOff();
    for (const pod of b.pods) pod.kill();
    const promotion = sites.promote(b, "Unplanned");
    await sites.run(1);
    a.powerOn();
    await sites.run(40);
    link.isUp = false;
    for (const pod of b.pods) pod.start();
    assert.equal(await outcomeOf(sites, promotion), "Completed");
    assert.deepEqual([sites.runsAt, sites.violations], ["b", []]);
  });
});

describe("a guest whose disks were mirrored", () => {
  it("does not start at a former primary that is rebuilt from Git, and is not retried every second", async (t) => {
    using sites = await TwoSites.mirrored();
    const { a } = sites;
    const manifests = manifestsOf(a, [...KINDS, MIRRORS], "Git");
    await losePrimary(sites);
    a.powerOn();
    await sites.run(15);
    await reapply(sites, a, manifests);
    await sites.run(25);
    const { mock } = t.mock.method(StartGate.prototype, "confirm");
    await sites.run(30);
    assert.ok(mock.callCount() >= 1 && mock.callCount() <= 3, `${mock.callCount()} attempts in 30 s`);
    const ofGuest = findCondition(a.api.peek(GUESTS, keyOf(GUEST)), "Ready")?.reason;
    assert.deepEqual([shown(sites, "Ready"), ofGuest], ["MirrorMissing", "MirrorMissing"]);
    assert.deepEqual([sites.runsAt, sites.violations], ["b", []]);
  });

  for (const state of LONG ? ["Started", "Stopped"] : [])
    it(`does not start at an adopted site after the peer has promoted it and ended the mirror (${state})`, async () => {
      using sites = await TwoSites.mirrored();
      const { a, b, link } = sites;
      const manifests = manifestsOf(a, [...KINDS, CLUSTER_PEERS, MIRRORS, GUEST_MIRRORS], "Backup");
      await losePrimary(sites);
      await b.admin.delete(GUEST_MIRRORS, keyOf(GUEST));
      await edit(b, HA_RESOURCES, GUEST, { spec: { state } });
      a.powerOn();
      await sites.run(15);
      await reapply(sites, a, manifests);
      await sites.run(15);
      await edit(b, CLUSTER_PEERS, "a", { spec: { accept: { guestNames: [] } } });
      link.isUp = true;
      await sites.run(40);
      const { reason } = findCondition(a.record(GUEST), "Ready") ?? {};
      assert.deepEqual([reason, sites.starts.at(-1)?.node], ["WaitsForPeer", "b1"]);
    });

  for (const from of LONG ? (["Git", "Backup"] as const) : [])
    it(`shows its hold while it runs without a record, and fails over once that is confirmed (${from})`, async () => {
      using sites = await TwoSites.mirrored(REPLICATED);
      await sites.run(25);
      await reapply(sites, sites.a, manifestsOf(sites.a, KINDS, from));
      await sites.run(25);
      assert.deepEqual([sites.runsAt, shown(sites, "Fresh")], ["a", "MirrorMissing"]);
      sites.a.powerOff(sites.a.nodes.slice(0, 1));
      await sites.run(60);
      assert.deepEqual([sites.runsAt, shown(sites, "Ready")], ["", "MirrorMissing"]);
      await edit(sites.a, GUESTS, GUEST, CONFIRMED);
      await sites.until("the failover", () => sites.runsAt === "a");
    });

  if (LONG)
    it("fails over when the objects of its mirror are restored too", async () => {
      using sites = await TwoSites.mirrored(REPLICATED);
      await sites.run(10);
      await reapply(sites, sites.a, manifestsOf(sites.a, [...KINDS, CLUSTER_PEERS, MIRRORS, GUEST_MIRRORS], "Backup"));
      await sites.run(25);
      assert.equal(shown(sites, "Fresh"), "Copied");
      sites.a.powerOff(sites.a.nodes.slice(0, 1));
      await sites.until("the failover", () => sites.guests.nodesOf(GUEST).join() === "a2");
    });
});

describe("a guest that is mirrored a second time", () => {
  const BACKUPS = {
    "no annotation": { [MIRROR_ENDED_ANNOTATION]: null },
    "the end of the first mirror": {},
    "a confirmation": { [MIRROR_ENDED_ANNOTATION]: null, [WITHOUT_PEER_ANNOTATION]: "true" },
  };

  async function endMirror(sites: TwoSites): Promise<void> {
    await edit(sites.a, MIRRORS, "all", { spec: { guestNames: ["other"] } });
    // The clearance counts once the controllers have seen the Leases renewed.
    await sites.run(15);
    await sites.a.admin.delete(GUEST_MIRRORS, keyOf(GUEST));
    await sites.run(2);
    assert.ok(sites.a.api.peek(GUESTS, keyOf(GUEST))?.metadata.annotations?.[MIRROR_ENDED_ANNOTATION]);
  }

  async function endMirrorWith(sites: TwoSites, annotations: object): Promise<void> {
    await endMirror(sites);
    await sites.run(40);
    await edit(sites.a, GUESTS, GUEST, { metadata: { annotations } });
    await sites.run(2);
  }

  /** After a restore, the guest fails over only when its host is confirmed off. */
  async function returnWithoutFirstHost(sites: TwoSites): Promise<void> {
    const { a } = sites;
    a.powerOn();
    a.powerOff(a.nodes.slice(0, 1));
    await sites.run(90);
    await confirmOff(a, "a1");
    await sites.run(60);
  }

  async function mirrorAgain(sites: TwoSites): Promise<void> {
    await edit(sites.a, MIRRORS, "all", { spec: { guestNames: [GUEST], setAside: true } });
    await sites.until("the new mirror", () => sites.a.record(GUEST)?.status?.sent !== undefined);
    await sites.run(5);
  }

  for (const [what, annotations] of Object.entries(BACKUPS))
    for (const hasHa of LONG ? [true, false] : [true])
      it(`is held after a promotion and an etcd restore with ${what}${hasHa ? "" : ", without HA"}`, async () => {
        using sites = await TwoSites.mirrored(hasHa ? {} : { service: { run_strategy: "Always" } });
        const { a, b } = sites;
        await endMirrorWith(sites, annotations);
        const restore = a.api.backup();
        await mirrorAgain(sites);
        await losePrimary(sites);
        restore();
        a.powerOn();
        await sites.run(180);
        assert.deepEqual([sites.runsAt, sites.violations], ["b", []]);
        assert.equal(findCondition(a.api.peek(GUESTS, keyOf(GUEST)), "Ready")?.reason, "MirrorMissing");
        b.powerOff();
        await edit(a, GUESTS, GUEST, {
          metadata: { annotations: { [MIRROR_ANNOTATION]: null, [WITHOUT_PEER_ANNOTATION]: "again" } },
        });
        await sites.until("the confirmed start", () => sites.runsAt === "a");
      });

  for (const [what, annotations] of LONG ? Object.entries(BACKUPS) : [])
    it(`is held after a promotion and the adoption of older objects with ${what}`, async () => {
      using sites = await TwoSites.mirrored();
      const { a } = sites;
      await endMirrorWith(sites, annotations);
      const manifests = manifestsOf(a, KINDS, "Backup");
      await mirrorAgain(sites);
      await losePrimary(sites);
      a.powerOn();
      await sites.run(15);
      await reapply(sites, a, manifests);
      await sites.run(90);
      assert.deepEqual([sites.runsAt, sites.violations], ["b", []]);
      assert.equal(findCondition(a.api.peek(GUESTS, keyOf(GUEST)), "Ready")?.reason, "MirrorMissing");
    });

  const MISSED = {
    "the end of the first mirror": {},
    "a confirmation": BACKUPS["a confirmation"],
    "an empty confirmation": { [MIRROR_ENDED_ANNOTATION]: null, [WITHOUT_PEER_ANNOTATION]: "" },
  };
  for (const [what, annotations] of LONG ? Object.entries(MISSED) : [])
    it(`does not fail over after an etcd restore to a host that has missed ${what}`, async () => {
      using sites = await TwoSites.mirrored(REPLICATED);
      const { a } = sites;
      const target = a.nodes.slice(1, 2);
      await sites.run(25);
      a.powerOff(target);
      await sites.run(40);
      await endMirrorWith(sites, annotations);
      const restore = a.api.backup();
      await mirrorAgain(sites);
      await endMirror(sites);
      await mirrorAgain(sites);
      a.powerOn(target);
      await sites.run(90);
      await losePrimary(sites);
      restore();
      await returnWithoutFirstHost(sites);
      assert.deepEqual([sites.runsAt, sites.violations], ["b", []]);
      const guest = a.api.peek(GUESTS, keyOf(GUEST));
      assert.deepEqual([guest?.status?.nodeName, findCondition(guest, "Ready")?.reason], ["a2", "MirrorMissing"]);
    });

  if (LONG)
    it("is held after an etcd restore on a host whose copy is older than the mirror", async () => {
      using sites = await TwoSites.mirrored(REPLICATED);
      const { a } = sites;
      await endMirrorWith(sites, {});
      await sites.run(15);
      for (const { metadata } of a.api.all(REPLICATION_JOBS))
        await edit(a, REPLICATION_JOBS, metadata.name, { spec: { suspend: true } });
      const restore = a.api.backup();
      await mirrorAgain(sites);
      await losePrimary(sites);
      restore();
      await returnWithoutFirstHost(sites);
      const { nodeName } = a.api.peek(GUESTS, keyOf(GUEST))?.status ?? {};
      assert.deepEqual([sites.runsAt, nodeName, shown(sites, "Ready")], ["b", "a2", "MirrorMissing"]);
    });

  if (LONG)
    it("is held by another host's ledger on a host that has missed the whole mirror", async () => {
      using sites = await TwoSites.mirrored(REPLICATED);
      const { a } = sites;
      await sites.run(25);
      await endMirrorWith(sites, {});
      const restore = a.api.backup();
      a.powerOff(a.nodes.slice(1, 2));
      await sites.run(40);
      await mirrorAgain(sites);
      await losePrimary(sites);
      restore();
      await returnWithoutFirstHost(sites);
      assert.deepEqual([sites.runsAt, sites.violations, shown(sites, "Ready")], ["b", [], "MirrorMissing"]);
      await edit(a, MIRRORS, "all", { spec: { guestNames: [GUEST] } });
      await sites.run(40);
      sites.link.isUp = true;
      await sites.until("the standby", () => a.record(GUEST)?.status?.phase === "Following");
      assert.deepEqual([sites.runsAt, sites.violations], ["b", []]);
    });

  if (LONG)
    it("fails over right after the second end", async () => {
      using sites = await TwoSites.mirrored(REPLICATED);
      await endMirror(sites);
      await mirrorAgain(sites);
      await endMirror(sites);
      sites.a.powerOff(sites.a.nodes.slice(0, 1));
      await sites.until("the failover", () => sites.guests.nodesOf(GUEST).join() === "a2");
    });
});

describe("with HA disarmed", () => {
  for (const mode of LONG ? (["Freeze", "Ignore"] as const) : (["Freeze"] as const))
    it(`a demoted guest is stopped, and stays so when HA is armed (${mode})`, async () => {
      using sites = await TwoSites.mirrored();
      await disarm(sites.a, mode);
      await sites.run(10);
      sites.link.isUp = false;
      assert.equal(await outcomeOf(sites, sites.promote(sites.b, "Unplanned")), "Completed");
      assert.equal(sites.runsAt, "a,b");
      sites.link.isUp = true;
      await sites.until("the demotion", () => sites.a.record(GUEST)?.status?.phase === "Following", 30);
      await disarm(sites.a, null);
      await sites.until("the standby", () => shown(sites, "Ready") === "Standby");
      assert.equal(sites.runsAt, "b");
    });

  it("a promotion is refused before the peer stops the guest", async () => {
    using sites = await TwoSites.mirrored();
    await disarm(sites.b, "Freeze");
    assert.equal(await outcomeOf(sites, sites.promote(sites.b)), "Disarmed");
    assert.deepEqual([sites.runsAt, sites.starts.length], ["a", 1]);
  });
});
