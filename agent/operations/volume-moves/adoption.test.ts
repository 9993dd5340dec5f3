import assert from "node:assert/strict";
import { test } from "node:test";
import { finish } from "./settle.ts";
import { sweep, sweepFingerprint } from "./sweep.ts";

const id = { vmid: 100, volume: "root" };

/** Guest "new" was adopted from "old", and has its volume on "tank". @param disks by storage, changed in place */
function adopted(disks, wanted = "tank") {
  const on = (storageName) => [{ name: "root", storageName }];
  const status = { vmid: 100, nodeName: "n1", adoptedFrom: ["old"], volumes: on("tank"), volumeMoves: [] };
  const guest = { metadata: { name: "web1", uid: "new" }, spec: { volumes: on(wanted) }, status };
  const storages = Object.keys(disks).map((name) => ({ name, type: "ZFS", dataset: name }));
  const driverOf = (disk) => ({
    inspect: async () => [{ exists: true, versions: [], ...disk }],
    list: async () => [{ id, ...disk }],
    changeOwner: async (_id, from, to) => from.includes(disk.guest) && Object.assign(disk, { guest: to }),
    requireGuest: async (_id, uid) => assert.equal(disk.guest, uid),
    destroy: async () => Object.assign(disk, { end: "destroyed" }),
    recoveryPoints: { retire: async () => Object.assign(disk, { end: "retired" }) },
    replication: {},
    shared: disk.shared,
  });
  const parts = {
    node: "n1",
    client: { get: async () => guest },
    guestRecords: { complete: async () => guest },
    storages: { of: (name) => driverOf(disks[name]) },
    caches: { jobs: () => [], cluster: () => ({ spec: { storages } }) },
    inventory: { disks: [], disksOf: () => [] },
    copier: { cleanUp() {} },
    clock: { wallMs: () => 0 },
    log: { info() {} },
    onRetired() {},
  };
  return { parts, guest };
}

test("a disk that a move left before an adoption is retired, unless it is newer or another guest's", async () => {
  const disk = (guest, run) => ({ guest, stamp: { run } });
  const disks = { tank: disk("new", 2), left: disk("old", 2), newer: disk("old", 3), foreign: disk("other", 1) };
  const { parts, guest } = adopted(disks);
  await sweep(parts, guest);
  assert.deepEqual([disks.tank.end, disks.left.end, disks.newer.end], [undefined, "retired", undefined]);
  assert.deepEqual(disks.foreign, disk("other", 1));
});

test("a copy that got the adopted uid for a move is retired when the move is withdrawn", async () => {
  const disks = { tank: { guest: "new" }, fast: { guest: "old", replicaOf: "100-0" } };
  for (const wanted of ["fast", "tank"]) {
    const { parts, guest } = adopted(disks, wanted);
    await sweep(parts, guest);
  }
  assert.equal(disks.fast.end, "retired");
});

test("under an earlier uid, a copy is never destroyed, and a shared disk stays", async () => {
  const disks = {
    tank: { guest: "new" },
    fast: { guest: "old", replicaOf: "100-0" },
    nfs: { guest: "old", shared: true },
  };
  const { parts, guest } = adopted(disks);
  await sweep(parts, guest);
  assert.deepEqual([disks.fast.end, disks.nfs], ["retired", { guest: "old", shared: true }]);
});

test("a copy on the target storage gets the adopted uid, so that the repeated move can set it aside", async () => {
  const disks = { tank: { guest: "new" }, fast: { guest: "old", replicaOf: "100-0" } };
  const { parts, guest } = adopted(disks, "fast");
  await sweep(parts, guest);
  assert.deepEqual(disks.fast, { guest: "new", replicaOf: "100-0" });
  const before = { ...guest, status: { ...guest.status, adoptedFrom: undefined } };
  assert.notEqual(sweepFingerprint(parts, guest), sweepFingerprint(parts, before));
});

test("a half-copied disk does not become the guest's by getting the adopted uid", async () => {
  const endOf = async (tank, guestUid = "old") => {
    const pairs = [{ to: { ...id, storage: "tank", guest: guestUid } }];
    const journal = { phase: "Copying", process: { name: "web1" }, guestUid, run: 1, pairs };
    await finish(adopted({ tank }).parts, { remove() {} }, journal);
    return tank.end;
  };
  assert.equal(await endOf({ guest: "old" }), "destroyed");
  assert.equal(await endOf({ guest: "new" }), "retired");
  assert.equal(await endOf({ guest: "new" }, "other"), undefined);
  for (const replaced of [{ tookOverAt: 1 }, { stamp: { run: 2 } }, { replicaOf: "100-0" }])
    assert.equal(await endOf({ guest: "new", ...replaced }), undefined);
});

test("a half-copied disk is also retired if it got the adopted uid by the storage in the spec", async () => {
  const endOf = async (tank) => {
    const { parts, guest } = adopted({ tank });
    // A guest that was adopted from a copy has none until it starts.
    guest.status.volumes = undefined;
    const pairs = [{ to: { ...id, storage: "tank", guest: "old" } }];
    await finish(
      parts,
      { remove() {} },
      { phase: "Copying", process: { name: "web1" }, guestUid: "old", run: 1, pairs },
    );
    return tank.end;
  };
  assert.equal(await endOf({ guest: "new", stamp: { run: 1 } }), "retired");
  for (const kept of [{ tookOverAt: 1 }, { stamp: { run: 2 } }, { replicaOf: "100-0" }, { guest: "other" }])
    assert.equal(await endOf({ guest: "new", ...kept }), undefined);
});

test("a copy on the storage to which a standby receives its mirror is kept", async () => {
  const disks = { tank: { guest: "new" }, fast: { guest: "old", replicaOf: "100-mirror" } };
  const { parts, guest } = adopted(disks);
  guest.metadata.annotations = { "quorate.dev/mirror": "id" };
  const ends = [];
  for (const role of ["Standby", "Primary"]) {
    const mirror = { status: { role, volumes: [{ name: "root", storageName: "fast" }] } };
    await sweep({ ...parts, client: { get: async ({ kind }) => (kind === "Guest" ? guest : mirror) } }, guest);
    ends.push(disks.fast.end);
  }
  assert.deepEqual(ends, [undefined, "retired"]);
});
