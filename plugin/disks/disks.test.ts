import assert from "node:assert/strict";
import { test } from "node:test";
import {
  BACKUP_POLICIES,
  CLUSTER_NODES,
  CLUSTERS,
  DISK_INVENTORIES,
  GUEST_MIRRORS,
  GUESTS,
  HA_RESOURCES,
  REPLICATION_JOBS,
  REPLICATION_POLICIES,
  SNAPSHOT_POLICIES,
} from "../../crds/index.ts";
import type { KubeObject, ResourceType } from "../../lib/kube/index.ts";
import { ManualClock } from "../../lib/kube/testing/manual-clock.ts";
import { MemoryApi } from "../../simulator/api/memory-api.ts";
import { collected } from "../testing/steps.ts";
import { listDisks } from "./list.ts";
import { removeGuest, removeUnowned } from "./remove.ts";

const POLICIES = [REPLICATION_POLICIES, BACKUP_POLICIES, SNAPSHOT_POLICIES];
const namespace = "lab";

/**
 * web1 has vmid 100, and n3 is away. Vmid 101 has no Guest, and n2 has a disk that an earlier Guest left under
 * vmid 100.
 */
async function lab(state = "Stopped", ofOthers: object[] = []) {
  const clock = new ManualClock();
  const client = new MemoryApi(clock).client();
  const setStatus = (type: ResourceType<KubeObject>, name: string, status: object) =>
    client.mergePatch(type, { namespace, name }, { status }, { subresource: "status" });
  const put = async (type: ResourceType<KubeObject>, name: string, spec: object, status = {}) => {
    await client.create(type, { metadata: { namespace, name }, spec } as never);
    return setStatus(type, name, status);
  };
  await put(CLUSTERS, "lab", { storages: [{ name: "tank", type: "ZFS" }] });
  const { uid } = (
    await put(GUESTS, "web1", { volumes: [{ name: "root", storageName: "tank" }] }, { vmid: 100, state })
  ).metadata;
  await put(HA_RESOURCES, "web1", { state: "Stopped" });
  await put(REPLICATION_JOBS, "web1.n2", { guestName: "web1" });
  await put(REPLICATION_JOBS, "db.n2", { guestName: "db" });
  for (const name of ["web1", "all"]) {
    const metadata = { namespace, name, labels: { "quorate.dev/guest": "web1" } };
    for (const type of POLICIES) await client.create(type, { metadata, spec: {} } as never);
  }
  const disk = { vmid: 100, volume: "root", storageName: "tank", role: "Copy", uid };
  const held = { n1: [disk, { ...disk, vmid: 101, uid: undefined }], n2: [{ ...disk, uid: "earlier" }], n3: [disk] };
  for (const [name, disks] of Object.entries(held)) {
    await put(
      CLUSTER_NODES,
      name,
      {},
      { conditions: [{ type: "AgentReady", status: name === "n3" ? "False" : "True" }] },
    );
    await put(DISK_INVENTORIES, name, {}, { disks: [...disks, ...ofOthers] });
  }
  const said: string[] = [];
  const all = async <T extends KubeObject>(type: ResourceType<T>) => (await client.list(type, { namespace })).items;
  return {
    clock,
    uid,
    said,
    all,
    put,
    removal: (confirm?: string) => ({
      client,
      namespace,
      clock,
      confirm,
      timeout: 5_000,
      printer: { ...collected().waiter.printer, line: (line: string) => void said.push(line) },
    }),
    removals: async () => (await all(DISK_INVENTORIES)).map(({ spec }) => spec.remove ?? []),
    empty: (node: string) => setStatus(DISK_INVENTORIES, node, { disks: [] }),
  };
}

test("a disk belongs to the Guest with its vmid and its uid", async () => {
  const { all } = await lab();
  const disks = listDisks(await all(DISK_INVENTORIES), { guests: await all(GUESTS), guestMirrors: [] });
  assert.deepEqual(
    disks.map(({ vmid, nodeName, guestName }) => `${vmid} ${nodeName} ${guestName}`),
    ["100 n1 web1", "100 n2 undefined", "100 n3 web1", "101 n1 undefined"],
  );
});

test("nothing is removed without the name, of a running guest, or of a vmid that a Guest has", async () => {
  const [stopped, running] = [await lab(), await lab("Running")];
  await assert.rejects(removeGuest("web1", stopped.removal()), { message: /2 on n1, n3.*--confirm web1/ });
  await assert.rejects(removeGuest("web1", stopped.removal("web2")), { reason: "Usage" });
  await assert.rejects(removeGuest("web2", stopped.removal("web2")), { message: /--vmid/ });
  await assert.rejects(removeUnowned(100, stopped.removal("100")), { reason: "NotOurs" });
  await assert.rejects(removeUnowned(102, stopped.removal("102")), { reason: "NothingSelected" });
  await assert.rejects(removeGuest("web1", running.removal("web1")), { reason: "NotStopped" });
  for (const { all, removals } of [stopped, running])
    assert.deepEqual([(await all(GUESTS)).length, await removals()], [1, [[], [], []]]);
});

test("the copies of a mirror have their guest's name, and stay unless this site is the settled primary", async () => {
  const copy = { vmid: 102, volume: "root", storageName: "tank", role: "Copy", uid: "id" };
  for (const status of [{ role: "Standby", vmid: 102 }, { role: "Primary", phase: "Promoting", vmid: 102 }, {}]) {
    const { all, put, removal } = await lab("Stopped", [copy]);
    const guestMirrors = [await put(GUEST_MIRRORS, "db", { id: "id" }, status)];
    assert.equal(listDisks(await all(DISK_INVENTORIES), { guests: [], guestMirrors }).at(-1)?.guestName, "db");
    await assert.rejects(removeUnowned(102, removal("102")), { reason: "NotOurs", message: /GuestMirror "db"/ });
  }
  for (const [role, phase, reason] of [
    ["Standby", "Following", "NotOurs"],
    ["Primary", "Active", "Usage"],
  ]) {
    const { put, removal } = await lab();
    await put(GUEST_MIRRORS, "web1", { id: "id" }, { role, phase, vmid: 100 });
    await assert.rejects(removeGuest("web1", removal()), { reason });
  }
});

test("a removal deletes the guest's objects, asks all nodes, and stays in force only for one that is unreachable", async () => {
  const { clock, uid, said, all, removal, removals, empty } = await lab();
  const done = removeGuest("web1", removal("web1"));
  await clock.advance(1_000);
  const request = [{ vmid: 100, uid }];
  assert.deepEqual(await removals(), [request, request, request]);
  await empty("n1");
  await clock.advance(1_000);
  await done;
  assert.deepEqual(await removals(), [[], [], request]);
  assert.match(said.at(-1) ?? "", /^n3: it removes its disks when/);
  const left = [...(await all(GUESTS)), ...(await all(HA_RESOURCES)), ...(await all(REPLICATION_JOBS))];
  assert.deepEqual(
    left.map(({ metadata }) => metadata.name),
    ["db.n2"],
  );
  for (const type of POLICIES)
    assert.deepEqual(
      (await all(type)).map(({ metadata }) => metadata.name),
      ["all"],
    );
});

test("a disk without a uid is removed only where it was seen, and a node that keeps it is named", async () => {
  const { clock, removal, removals } = await lab();
  const failed = assert.rejects(removeUnowned(101, removal("101")), { reason: "NotInTime", message: /still on n1\)/ });
  await clock.advance(6_000);
  await failed;
  assert.deepEqual(await removals(), [[{ vmid: 101 }], [], []]);
});

test("the removal of a deleted guest's disks also deletes its jobs, which would hold up a namesake", async () => {
  const { clock, all, put, removal, empty } = await lab();
  await put(REPLICATION_JOBS, "old.n2", { guestName: "old" }, { jobId: "101-2" });
  await put(REPLICATION_JOBS, "other.n2", { guestName: "other" }, { jobId: "1010-2" });
  const removed = removeUnowned(101, removal("101"));
  await clock.advance(500);
  await empty("n1");
  await clock.advance(3_000);
  await removed;
  const names = (await all(REPLICATION_JOBS)).map(({ metadata }) => metadata.name);
  assert.deepEqual(names.sort(), ["db.n2", "other.n2", "web1.n2"]);
});

test("a disk of other software with the guest's vmid stays", async () => {
  const unused = { vmid: 100, volume: "disk-0", storageName: "tank", role: "Own" };
  const { clock, uid, removal, said, removals } = await lab("Stopped", [
    unused,
    { ...unused, volume: "root", storageName: "hdd" },
  ]);
  const ended = removeGuest("web1", removal("web1")).catch(() => undefined);
  await clock.advance(6_000);
  await ended;
  assert.deepEqual(new Set((await removals()).flat().map((request) => request.uid)), new Set([uid]));
  assert.match(said.join("\n"), /n1: vm-100-disk-0 in storage "tank" names no Guest, and stays/);
});
