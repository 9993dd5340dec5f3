/** Migrations with `spec.force`, with the shipped CRM on an API server in memory. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  CLUSTER_NODES,
  CLUSTERS,
  DISK_INVENTORIES,
  findCondition,
  GUESTS,
  GUESTS_ANNOTATION,
  HA_RESOURCES,
  HOST_OFF_ANNOTATION,
  MIGRATIONS,
  MOVES_ANNOTATION,
  nodeLeaseName,
  STORE_WENT_BACK_ANNOTATION,
} from "../../crds/index.ts";
import { LEASES, leaseTerm, releaseLease, takeLease } from "../../lib/kube/index.ts";
import { ManualClock } from "../../lib/kube/testing/index.ts";
import { CrmWorld, memoryServer } from "./testing/index.ts";

const namespace = "forced";
const ALL = ["n1", "n2", "n3"];

/** web runs on n1, and n3 has a copy that is an hour old. @param ha the spec of its HAResource, if it has one */
async function cluster(ha?: object, nodes = ALL) {
  const serverClock = new ManualClock();
  const world = new CrmWorld({ server: memoryServer(serverClock), namespace, nodes });
  await world.start();
  await world.guest("web", "n1", ha);
  if (ha === undefined) await world.client.delete(HA_RESOURCES, { namespace, name: "web" });
  await world.copy("web", "n3", 3_600_000);
  await world.sees("web", "n1", "Running");
  world.annotations.set("n1", { [GUESTS_ANNOTATION]: '{"web":""}' });
  const lease = (node = "n1") => world.get(LEASES, nodeLeaseName(node));
  /** The reason of the Migration and the node of the guest, some time later. */
  const seen = async (seconds = 5) => {
    await world.pass(seconds);
    assert.deepEqual(world.failures, []);
    const { reason } = findCondition(await world.get(MIGRATIONS, "m"), "Succeeded") ?? {};
    return `${reason} ${(await world.get(GUESTS, "web")).status?.nodeName}`;
  };
  return {
    world,
    serverClock,
    lease,
    seen,
    lose: async () => {
      world.membership(nodes);
      await world.pass(5);
      world.membership(["n2", "n3"]);
      await world.pass(45);
    },
    force: async (targetNodeName = "n3", acceptDataAgeSeconds = 3_600) => {
      await world.client.delete(MIGRATIONS, { namespace, name: "m" });
      const spec = { guestName: "web", targetNodeName, force: { acceptDataAgeSeconds } };
      await world.apply([{ kind: "Migration", metadata: { name: "m" }, spec }]);
      return seen();
    },
    confirmOff: async (name = "n1") => {
      const metadata = { annotations: { [HOST_OFF_ANNOTATION]: leaseTerm(await lease(name)) } };
      await world.client.mergePatch(CLUSTER_NODES, { namespace, name }, { metadata }, { fieldManager: "user" });
      await world.pass(15);
    },
  };
}

describe("a forced Migration of a guest without HA", () => {
  it("waits for the confirmation that the host is off, has the guest started, and shows the age", async () => {
    const { world, lose, force, confirmOff, seen } = await cluster();
    await lose();
    assert.equal(await force(), "SourceNotProvenOff n1");
    await confirmOff();
    world.newLeader();
    assert.equal(await seen(), "Starting n3");
    const startsFor = async () => (await world.get(GUESTS, "web")).status?.migrationUid;
    assert.equal(await startsFor(), (await world.get(MIGRATIONS, "m")).metadata.uid);
    await world.sees("web", "n3", "Running");
    assert.equal(await seen(), "Arrived n3");
    const { status } = await world.get(MIGRATIONS, "m");
    assert.deepEqual([status?.sourceNodeName, status?.ageOfDataSeconds, await startsFor()], ["n1", 3_600, undefined]);
  });

  it("does not trust a fence by time", async () => {
    const { world, lose, force, confirmOff, seen } = await cluster();
    await world.guest("db", "n1");
    await lose();
    assert.equal((await world.get(CLUSTER_NODES, "n1")).status?.fence?.lastFence?.by, "Watchdog");
    assert.equal(await force(), "SourceNotProvenOff n1");
    await confirmOff();
    assert.equal(await seen(), "Starting n3");
    assert.equal(await seen(300), "StartFailed n3");
  });

  it("also waits for the lost target of a live migration, which may have resumed the guest", async () => {
    const { world, lose, force, confirmOff, seen } = await cluster(undefined, [...ALL, "n4"]);
    const guestUid = (await world.get(GUESTS, "web")).metadata.uid;
    const web = { phase: "Incoming", uid: "u", source: "n1", target: "n4", run: 9, guestUid, armed: false };
    world.annotations.set("n4", { [GUESTS_ANNOTATION]: '{"web":""}', [MOVES_ANNOTATION]: JSON.stringify({ web }) });
    await lose();
    await releaseLease(world.client, await world.get(LEASES, nodeLeaseName("n4")));
    await confirmOff();
    assert.equal(await force(), "SourceNotProvenOff n1");
    await confirmOff("n4");
    assert.equal(await seen(), "Starting n3");
  });

  it("trusts neither a released Lease, nor a confirmation from before the host returned", async () => {
    const { world, lose, force, confirmOff, lease, seen } = await cluster();
    world.annotations.clear();
    await lose();
    await confirmOff();
    await lose();
    await releaseLease(world.client, await lease());
    await force();
    assert.equal(await seen(20), "SourceNotProvenOff n1");
  });

  it("takes nothing from a host that is back, though the stream of Leases does not show that yet", async () => {
    const { world, lose, force, confirmOff, lease } = await cluster();
    await lose();
    await confirmOff();
    const old = await lease();
    await takeLease(world.client, old, { holder: "n1/next", durationSeconds: 10 });
    world.staleLease = old;
    assert.equal(await force(), "Accepted n1");
  });

  it("fails for a node that is there, and for a copy that is missing, too old, or from the future", async () => {
    const { world, lose, force, confirmOff } = await cluster();
    await world.pass(10);
    assert.equal(await force(), "SourceOnline n1");
    await lose();
    await confirmOff();
    assert.equal(await force("n2"), "NoCopy n1");
    assert.equal(await force("n3", 3_599), "DataTooOld n1");
    await world.copy("web", "n2", -86_400_000);
    assert.equal(await force("n2"), "DataTooOld n1");
    assert.equal(await force("n2", 315_360_000), "Starting n2");
  });
});

describe("a fence by time", () => {
  for (const state of ["Started", "Ignored"])
    it(`leaves an unguarded guest in the Lease (${state})`, async () => {
      const { world, lease, confirmOff } = await cluster();
      await world.guest("db", "n1", { state: "Stopped" });
      world.annotations.set("n1", { [GUESTS_ANNOTATION]: '{"db":"","web":""}' });
      await world.pass(15);
      world.membership(["n2", "n3"]);
      await world.apply([{ kind: "HAResource", metadata: { name: "web" }, spec: { state } }]);
      await world.pass(45);
      const named = async () => (await lease()).metadata.annotations?.[GUESTS_ANNOTATION];
      assert.equal(await named(), '{"web":""}');
      await confirmOff();
      if (state === "Started") assert.equal(await named(), "{}");
    });
});

describe("a forced Migration of a guest under HA", () => {
  it("is the consent, and chooses the node", async () => {
    const { world, lose, force } = await cluster({ maxDataAgeSeconds: 60 });
    await world.copy("web", "n2", 600_000);
    await lose();
    assert.equal(await force("n3", 900), "DataTooOld n1");
    assert.equal(await force(), "Arrived n3");
  });

  it("still recovers a guest whose ordinary Migration has given up waiting", async () => {
    const { world, lose, force, seen } = await cluster({ maxDataAgeSeconds: 60 });
    await lose();
    const spec = { guestName: "web", targetNodeName: "n3" };
    await world.apply([{ kind: "Migration", metadata: { name: "m" }, spec }]);
    assert.deepEqual([await seen(120), await seen(70)], ["GuestBusy n1", "MoveFailed n1"]);
    assert.equal(await force(), "Arrived n3");
  });

  it("takes it from a living node that has lost its pool, once the start there was refused", async () => {
    const { world, force, seen } = await cluster({ maxDataAgeSeconds: 60 });
    const { client } = world;
    await world.pass(10);
    world.obeys = false;
    world.annotations.set("n1", { [GUESTS_ANNOTATION]: "{}" });
    await world.sees("web", "n1", "Stopped");
    await client.create(DISK_INVENTORIES, { metadata: { namespace, name: "n1" }, spec: {} });
    const how = { fieldManager: "test", subresource: "status" } as const;
    const status = { storages: [{ name: "tank", state: "Missing" }], disks: [] };
    await client.mergePatch(DISK_INVENTORIES, { namespace, name: "n1" }, { status }, how);
    assert.equal(await force("n3", 7_200), "SourceOnline n1");
    await world.answer("web", "n1", (await world.get(HA_RESOURCES, "web")).status.command.uid, "WrongData");
    await world.pass(10);
    world.obeys = true;
    await force("n3", 7_200);
    assert.equal(await seen(), "Arrived n3");
  });

  it("is no proof for a guest that no watchdog guarded", async () => {
    const { world, lose, force, confirmOff, seen } = await cluster({ maxDataAgeSeconds: 60 });
    world.obeys = false;
    await lose();
    assert.equal(await force(), "SourceNotProvenOff n1");
    await confirmOff();
    assert.equal(await seen(), "Starting n3");
  });

  it("does not override placement rules", async () => {
    const { world, lose, force } = await cluster({ groupName: "one" });
    const spec = { nodes: [{ name: "n1" }], enforcement: "Required" };
    await world.apply([{ kind: "HAGroup", metadata: { name: "one" }, spec }]);
    await lose();
    assert.equal(await force(), "TargetNotAllowed n1");
  });
});

describe("a forced Migration after other commands", () => {
  it("does not rely on a consent or a confirmation from before an etcd restore", async () => {
    const { world, serverClock, lose, force, confirmOff } = await cluster();
    await lose();
    await confirmOff();
    // A restore shows this again, whatever n1 has done since.
    const agentsSay = (more: object) => {
      for (const node of ["n2", "n3"]) world.annotations.set(node, { [GUESTS_ANNOTATION]: "{}", ...more });
    };
    agentsSay({ [STORE_WENT_BACK_ANNOTATION]: "2026-01-01T00:00:05Z" });
    const spec = { guestName: "web", targetNodeName: "n3", force: { acceptDataAgeSeconds: 7_200 } };
    await world.apply([{ kind: "Migration", metadata: { name: "revived" }, spec }]);
    const restore = async () => findCondition(await world.get(CLUSTERS, "lab"), "StoreWentBack");
    await world.until("a confirmation is needed", async () =>
      /confirm-off n1 -n \S+$/.test((await restore())?.message),
    );
    assert.equal((await world.get(CLUSTER_NODES, "n1")).metadata.annotations?.[HOST_OFF_ANNOTATION], undefined);
    await confirmOff();
    await world.until("settled", async () => (await restore()).status === "False");
    agentsSay({});
    assert.equal(findCondition(await world.get(MIGRATIONS, "revived"), "Succeeded").reason, "StoreWentBack");
    assert.equal((await world.get(GUESTS, "web")).status.nodeName, "n1");
    await serverClock.advance(world.clock.elapsedMs());
    assert.equal(await force("n3", 7_200), "Starting n3");
  });

  it("refuses a copy that lacks a volume which came after the last run", async () => {
    const { world, lose, force } = await cluster();
    const { spec } = await world.get(GUESTS, "web");
    const volumes = [...(spec.volumes ?? []), { name: "data", storageName: "tank", size: "1Gi" }];
    await world.apply([{ kind: "Guest", metadata: { name: "web" }, spec: { ...spec, volumes } }]);
    const status = { volumes: volumes.map(({ name }) => ({ name })) };
    await world.client.mergePatch(
      GUESTS,
      { namespace, name: "web" },
      { status },
      { fieldManager: "test", subresource: "status" },
    );
    await lose();
    assert.equal(await force(), "NoCopy n1");
  });

  it("does not wait behind a Migration without force", async () => {
    const { world, lose, force, seen } = await cluster({ maxDataAgeSeconds: 60 });
    await lose();
    await world.apply([
      { kind: "Migration", metadata: { name: "a" }, spec: { guestName: "web", targetNodeName: "n3" } },
    ]);
    await world.pass(3);
    await force();
    assert.equal(await seen(20), "Arrived n3");
  });

  it("reports a remedy when the dead node was removed", async () => {
    const { world, lose, force, seen, confirmOff } = await cluster();
    await lose();
    await confirmOff();
    await world.client.delete(CLUSTER_NODES, { namespace, name: "n1" });
    await world.pass(20);
    assert.equal(await force(), "SourceRemoved n1");
    const status = { nodeName: "n3" };
    await world.client.mergePatch(
      GUESTS,
      { namespace, name: "web" },
      { status },
      { fieldManager: "user", subresource: "status" },
    );
    await world.apply([{ kind: "HAResource", metadata: { name: "web" }, spec: {} }]);
    assert.equal(await seen(), "SourceRemoved n3");
    assert.equal((await world.get(HA_RESOURCES, "web")).status?.state, "Started");
  });
});
