import assert from "node:assert/strict";
import { test } from "node:test";
import { CLUSTER_NODES, CLUSTERS, DISK_INVENTORIES, GUESTS, REPLICATION_JOBS } from "../../crds/index.ts";
import { ManualClock } from "../../lib/kube/testing/manual-clock.ts";
import { MemoryApi } from "../../simulator/api/memory-api.ts";
import { removeDisk } from "./remove.ts";

const namespace = "lab";

/** web1 runs on n2, with a job to n1. All three nodes have `root`, and the removed volume `data`. */
async function play(choice, { refusing = "", away = "", renewed = undefined, role = "Copy" } = {}) {
  const client = new MemoryApi(new ManualClock()).client();
  const setStatus = (type, name, status) =>
    client.mergePatch(type, { namespace, name }, { status }, { subresource: "status" });
  const put = (type, name, spec, status = {}) =>
    client.create(type, { metadata: { namespace, name }, spec }).then(() => setStatus(type, name, status));
  await put(CLUSTERS, "lab", {});
  await put(REPLICATION_JOBS, "web1.n1", { guestName: "web1", targetNodeName: "n1" });
  const volumes = [{ name: "root", storageName: "tank", replicate: true }];
  const { uid } = (await put(GUESTS, "web1", { volumes }, { vmid: 100, nodeName: "n2", lastNodeName: "n2" })).metadata;
  const disks = ["root", "data"].map((volume) => ({ vmid: 100, volume, storageName: "tank", role, uid }));
  for (const name of ["n1", "n2", "n3"]) {
    await put(
      CLUSTER_NODES,
      name,
      {},
      { conditions: [{ type: "AgentReady", status: name === away ? "False" : "True" }] },
    );
    await put(DISK_INVENTORIES, name, {}, { disks, leftovers: disks.map((disk) => ({ ...disk, id: disk.volume })) });
  }
  const answer = async () => {
    for (const { metadata, spec } of (await client.list(DISK_INVENTORIES, { namespace })).items) {
      if (spec.removeLeftovers === undefined) continue;
      if (renewed !== undefined && !spec.removeLeftovers.includes("renewed")) {
        const now = [{ ...disks[0], ...renewed, id: "renewed" }];
        await setStatus(DISK_INVENTORIES, metadata.name, { disks: now, leftovers: now });
        continue;
      }
      const refused = { leftovers: disks.map((disk) => ({ ...disk, id: "next", message: "it is attached" })) };
      const left = { disks: disks.filter(({ volume }) => !renewed && !spec.removeLeftovers.includes(volume)) };
      if (role === "Own") left.disks.push({ ...disks[0], role: "Branch" });
      await setStatus(DISK_INVENTORIES, metadata.name, metadata.name === refusing ? refused : left);
    }
  };
  const lines = [];
  const printer = { line: (line) => lines.push(line), clear() {} };
  const place = { client, namespace, printer, timeout: 0, clock: { elapsedMs: () => 0, sleep: answer } };
  await removeDisk({ guestName: "web1", confirm: "web1", ...choice }, place).catch((error) => lines.push(error.reason));
  return lines;
}

test("a disk in use, an unknown one, and an unconfirmed request are refused", async () => {
  for (const choice of [{ volume: "root" }, { node: "n1" }, { node: "n2" }])
    assert.deepEqual(await play(choice), ["InUse"]);
  for (const choice of [{}, { volume: "data", confirm: "data" }]) assert.deepEqual(await play(choice), ["Usage"]);
  assert.deepEqual(await play({ volume: "other" }), ["NothingSelected"]);
});

test("a disk that the agent keeps as a recovery point is not reported as destroyed", async () => {
  assert.match((await play({ node: "n3" }, { role: "Own" })).join(), /^n3: volume "root" has become a recovery point/);
});

test("--node alone spares removed volumes", async () => {
  assert.deepEqual(await play({ node: "n3" }), ['n3: volume "root" is destroyed']);
});

test("a refusal on the guest's node keeps the copies, and an absent node keeps only its own", async () => {
  const data = { volume: "data" };
  assert.deepEqual(await play(data, { refusing: "n2" }), ['n2: volume "data" stays: it is attached', "NotAllDone"]);
  assert.match(
    (await play(data, { away: "n1" })).join(),
    /^n2: .*destroyed,n1: .*unreachable.*,n3: .*destroyed,NotAllDone$/,
  );
});

test("a request follows a renewed ID only for data of the same run", async () => {
  assert.match((await play({ node: "n3" }, { renewed: {} })).join(), /is destroyed$/);
  assert.match((await play({ node: "n3" }, { renewed: { run: 9 } })).join(), /has changed meanwhile/);
});
