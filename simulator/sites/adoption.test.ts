import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  ADOPT_ANNOTATION,
  adoptOn,
  CLUSTER_NODES,
  CLUSTER_PEERS,
  CLUSTERS,
  DISK_INVENTORIES,
  findCondition,
  GUEST_MIRRORS,
  GUESTS,
  HA_RESOURCES,
  MIGRATIONS,
  MIRRORS,
  REPLICATION_JOBS,
} from "../../crds/index.ts";
import { NAMESPACES } from "../../lib/kube/index.ts";
import { CLUSTER, NAMESPACE } from "../cluster-objects.ts";
import { GUEST, TwoSites } from "./testing/two-sites.ts";

const key = (name) => ({ namespace: NAMESPACE, name });
const BY_HAND = { fieldManager: "kubectl" };
const KINDS = [CLUSTERS, CLUSTER_NODES, GUESTS, HA_RESOURCES, REPLICATION_JOBS, CLUSTER_PEERS, MIRRORS];

const begin = () => TwoSites.mirrored({ hosts: 3, service: { jobs: { a2: { interval: 10 } } } });
const guestOf = ({ a }) => a.api.peek(GUESTS, key(GUEST));
const request = ({ a }, state) => a.admin.mergePatch(HA_RESOURCES, key(GUEST), { spec: { state } }, BY_HAND);

/** Deletes the namespace of site a, applies its objects again and adopts. @returns the proposal */
async function recover(sites, meanwhile = (manifests) => manifests) {
  const { api, admin } = sites.a;
  const manifests = KINDS.flatMap((type) =>
    api
      .all(type)
      .map(({ metadata: { name, annotations }, spec }) => ({ type, metadata: { ...key(name), annotations }, spec })),
  );
  const namespace = { name: NAMESPACE };
  const marked = { annotations: { "quorate.dev/allow-deletion": NAMESPACE }, finalizers: ["kubernetes"] };
  await admin.mergePatch(NAMESPACES, namespace, { metadata: marked }, BY_HAND);
  await admin.delete(NAMESPACES, namespace);
  api.deleteAll(NAMESPACE, () => 0);
  await sites.until("the deletion", () => [...KINDS, GUEST_MIRRORS].every((type) => api.all(type).length === 0));
  await admin.mergePatch(NAMESPACES, namespace, { metadata: { finalizers: [] } }, BY_HAND);
  if (api.peek(NAMESPACES, namespace) === undefined) await admin.create(NAMESPACES, { metadata: namespace });
  for (const { type, ...object } of structuredClone(meanwhile(manifests))) await admin.create(type, object);
  const cluster = () => api.peek(CLUSTERS, key(CLUSTER));
  await sites.until("the proposal", () => findCondition(cluster(), "Adopted")?.reason === "NotAdopted");
  const { message } = findCondition(cluster(), "Adopted");
  const consent = { metadata: { annotations: { [ADOPT_ANNOTATION]: cluster().metadata.uid } } };
  await admin.mergePatch(CLUSTERS, key(CLUSTER), consent, BY_HAND);
  await sites.until("the adoption", () => findCondition(cluster(), "Adopted")?.status === "True");
  return message;
}

async function stop(sites) {
  await request(sites, "Stopped");
  await sites.until("the stop", () => sites.a.api.peek(HA_RESOURCES, key(GUEST)).status.state === "Stopped");
}

async function startsWithAllData(sites, node) {
  await request(sites, "Started");
  await sites.until("the start", () => sites.runsAt === "a");
  assert.deepEqual(sites.starts.at(-1), { node, hasAll: true });
  assert.deepEqual(sites.violations, []);
}

/** Recovers the objects while a1 stays off. The guest then waits for a choice. */
async function loseFirstHost(sites) {
  const annotations = {
    "quorate.dev/exported-uid": guestOf(sites).metadata.uid,
    "quorate.dev/provisioned": "true",
    "quorate.dev/without-peer": "true",
  };
  const proposal = await recover(sites, (manifests) => {
    sites.a.powerOff([sites.a.nodes[0]]);
    const isLost = ({ type, metadata }) => type === CLUSTER_NODES && metadata.name === "a1";
    const detached = (one) => ({ ...one, spec: { ...one.spec, detach: { confirm: "a1" } } });
    return manifests
      .filter(({ type }) => type !== MIRRORS && type !== CLUSTER_PEERS)
      .map((one) => (one.type === GUESTS ? { ...one, metadata: { ...one.metadata, annotations } } : one))
      .map((one) => (isLost(one) ? detached(one) : one));
  });
  assert.match(proposal, /Left without a node, .*: m100\./);
  await sites.until("the cause", () => findCondition(guestOf(sites), "Ready")?.reason === "PlaceUnclear");
}

function choose(sites, node) {
  const annotations = { [ADOPT_ANNOTATION]: adoptOn(guestOf(sites).metadata.uid, node) };
  return sites.a.admin.mergePatch(GUESTS, key(GUEST), { metadata: { annotations } }, BY_HAND);
}

describe("after the loss of all objects", () => {
  it("a guest that was moved and stopped is adopted with the disks of its last run", async () => {
    using sites = await begin();
    const spec = { guestName: GUEST, targetNodeName: "a3", mode: "Relocate", ttlSecondsAfterFinished: 3600 };
    await sites.a.admin.create(MIGRATIONS, { metadata: key("move"), spec });
    await sites.until("the move", () => sites.starts.at(-1).node === "a3");
    await sites.run(3);
    await stop(sites);
    assert.match(await recover(sites), /m100 \(100\) on a3\. Mirrored, .*: m100\. To consent/);
    await sites.until("its mirror", () => sites.a.record(GUEST)?.status?.phase === "Active");
    await startsWithAllData(sites, "a3");
  });

  it("a mirrored guest keeps running", async () => {
    using sites = await begin();
    await sites.run(5);
    await recover(sites);
    await sites.until("its mirror", () => sites.a.record(GUEST)?.status?.phase === "Active", 10);
    await sites.run(5);
    assert.deepEqual([sites.runsAt, sites.starts.length], ["a", 1]);
  });

  it("a copy that has missed two adoptions is given to the guest", async () => {
    using sites = await begin();
    await sites.until("a copy", () => sites.a.api.all(REPLICATION_JOBS)[0].status?.copies?.length > 0);
    await stop(sites);
    const pool = sites.disks.pool("a2");
    const first = guestOf(sites).metadata.uid;
    const copies = new Map(pool.volumes);
    sites.disks.transfers.cut.add("a2");
    pool.volumes.clear();
    await recover(sites);
    await sites.run(15);
    await recover(sites);
    for (const [name, copy] of copies) pool.volumes.set(name, copy);
    const owners = () => [...new Set([...pool.volumes.values()].map(({ guest }) => guest))];
    assert.deepEqual(owners(), [first]);
    sites.a.powerOff([sites.a.nodes[1]]);
    sites.a.powerOn([sites.a.nodes[1]]);
    await sites.until("the new owner", () => owners().join() === guestOf(sites).metadata.uid, 90);
    await startsWithAllData(sites, "a1");
  });

  it("the Guest of a former primary is adopted as a standby, and can be promoted back", async () => {
    using sites = await begin();
    sites.promote(sites.b);
    await sites.until("the promotion", () => sites.runsAt === "b");
    await sites.run(15);
    assert.match(await recover(sites), /m100 \(100\) on a1\. Mirrored, .*: m100\. To consent/);
    await sites.until("the standby", () => sites.a.record(GUEST)?.status?.phase === "Following");
    await sites.run(15);
    assert.equal(sites.runsAt, "b");
    sites.promote(sites.a);
    await sites.until("the promotion back", () => sites.runsAt === "a");
    assert.equal(sites.starts.at(-1).hasAll, true);
    assert.deepEqual(sites.violations, []);
  });

  it("a guest whose host is lost waits alone, and continues from the copy that is chosen", async () => {
    using sites = await begin();
    await sites.until("a copy", () => sites.a.api.all(REPLICATION_JOBS)[0].status?.copies?.length > 0);
    await stop(sites);
    await loseFirstHost(sites);
    assert.match(findCondition(guestOf(sites), "Ready").message, /a2 has a copy \(run 1, .* --node NODE/);
    const { uid } = guestOf(sites).metadata;
    await choose(sites, "a2");
    await startsWithAllData(sites, "a2");
    assert.equal(guestOf(sites).metadata.annotations[ADOPT_ANNOTATION], uid, "the choice holds once");
  });

  it("copies of different moments are rolled back to their common snapshot before the guest is bound", async () => {
    using sites = await begin();
    await sites.until("a copy", () => sites.a.api.all(REPLICATION_JOBS)[0].status?.copies?.length > 0);
    const pool = sites.disks.pool("a2");
    const ends = () => sites.writer.volumes.map((id) => pool.get(id).snapshots.at(-1).name);
    const isUneven = () => new Set(ends()).size > 1;
    sites.disks.transfers.slow.set("a2", 2_000);
    await sites.until("half a run", isUneven);
    sites.disks.transfers.cut.add("a2");
    const [newer, common] = ends();
    await stop(sites);
    await loseFirstHost(sites);
    assert.match(findCondition(guestOf(sites), "Ready").message, /a2 has an incomplete copy .* --node NODE/);
    assert.deepEqual(ends(), [newer, common], "nothing changes without consent");
    await choose(sites, "a2");
    await sites.until("the binding", () => guestOf(sites).status.nodeName === "a2", 30);
    assert.deepEqual(ends(), [common, common]);
    const kept = [...pool.recoveryPoints.values()].map((point) => point.kept.snapshots.at(-1).name);
    assert.deepEqual(kept, [newer]);
    await request(sites, "Started");
    await sites.until("the start", () => sites.runsAt === "a");
    assert.deepEqual([sites.starts.at(-1).node, sites.violations], ["a2", []]);
  });
});

it("an agent destroys the disks of a primary's deleted Guest, and a standby's copy only without its GuestMirror", async () => {
  using sites = await TwoSites.mirrored();
  const { a, b } = sites;
  const held = (site) => site.api.all(DISK_INVENTORIES)[0].status.disks.length;
  await request(sites, "Stopped");
  await sites.until("the stop", () => sites.runsAt === "" && held(b) > 0);
  await a.admin.delete(GUESTS, key(GUEST));
  for (const { api, admin } of [a, b]) {
    const [{ metadata, status }] = api.all(DISK_INVENTORIES);
    const [{ vmid, uid }] = status.disks;
    await admin.mergePatch(DISK_INVENTORIES, metadata, { spec: { remove: [{ vmid, uid }] } }, BY_HAND);
  }
  await sites.until("the removal at the primary", () => held(a) === 0);
  await sites.run(10);
  assert.equal(held(b), 2);
  a.powerOff();
  await b.admin.delete(GUEST_MIRRORS, key(GUEST));
  await sites.until("the removal at the standby", () => held(b) === 0);
});
