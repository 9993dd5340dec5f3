import assert from "node:assert/strict";
import { test } from "node:test";
import { obstacleTo } from "./obstacles.ts";
import { addsNothing, sweep } from "./sweep.ts";

const snapshot = (name, run, sequence) => ({ name, job: "100-0", stamp: run && { run, sequence } });
const copy = (...versions) => ({ exists: true, replicaOf: "100-0", versions });

test("a copy on a former storage is destroyed only if the valid one has all of its data", () => {
  const stray = copy(snapshot("a", 1, 5));
  assert.ok(addsNothing(stray, copy(snapshot("b", 1, 6))));
  assert.ok(addsNothing(stray, copy(snapshot("a", 1, 5), snapshot("b", 2, 1))));
  assert.ok(!addsNothing(stray, copy(snapshot("b", 1, 4))));
  assert.ok(!addsNothing(stray, copy(snapshot("b", 2, 1))), "a failover may have begun that run with older data");
  assert.ok(!addsNothing(stray, copy(snapshot("b"))), "nothing says what the valid copy has");
  assert.ok(!addsNothing(copy(snapshot("old", 1, 1), snapshot("a", 1, 5)), copy(snapshot("b", 1, 6))));
});

test("a second storage with the same dataset is no target of a move, and is not swept", async () => {
  const storages = Object.entries({ tank: "tank/a", alias: "tank/a", old: "tank/b" });
  const cluster = { spec: { storages: storages.map(([name, dataset]) => ({ name, type: "ZFS", dataset })) } };
  const volumes = [{ name: "root", storageName: "tank" }];
  const guest = { metadata: { name: "web1", uid: "u" }, spec: { volumes }, status: { vmid: 100, volumes } };
  const move = { name: "root", sourceStorageName: "tank", targetStorageName: "alias" };
  assert.match(obstacleTo([move], { guest, cluster, jobs: [] }).message, /the dataset or path of "tank"/);

  const retired = [];
  const driverOf = (storage) => ({
    inspect: async () => [{ exists: true, versions: [] }],
    list: async () => [{ id: { vmid: 100, volume: "root" }, guest: "u" }],
    requireGuest: async () => undefined,
    recoveryPoints: { retire: async () => retired.push(storage) },
  });
  const parts = {
    ...{
      client: { get: async () => guest },
      guestRecords: { complete: async () => guest },
      storages: { of: driverOf },
    },
    ...{ caches: { cluster: () => cluster }, clock: { wallMs: () => 0 }, log: { info() {} }, onRetired() {} },
  };
  await sweep(parts, guest);
  assert.deepEqual(retired, ["old"]);
});
