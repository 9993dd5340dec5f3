import assert from "node:assert/strict";
import { test } from "node:test";
import { pino } from "pino";
import { systemClock as clock } from "../../../lib/clock.ts";
import { GuestRecords } from "../../guests/drivers/index.ts";
import { FakeHost } from "../../host/testing/fake-host.ts";
import { GuestLocks } from "../../runtime/index.ts";
import { Storages } from "../../storage/drivers/index.ts";
import { HotVolumes } from "./hot-volumes.ts";

/** Asks for the volume `data` on n1. @returns the obstacle, what was done, and the volumes on record */
async function add({ storageName = "tank", storage = {}, entry = [], holder = "", exists = false }) {
  using host = new FakeHost();
  const done = [];
  const tank = {
    shared: false,
    replication: {},
    requireGuest: async () => undefined,
    inspect: async (ids) => ids.map((id) => ({ id, exists, versions: [] })),
    destroy: async () => void done.push("destroy"),
    ...storage,
  };
  const cluster = () => ({ spec: { storages: [{ name: "tank", type: "ZFS" }] } });
  const storages = new Storages({ host, node: "n1", cluster, drivers: { ZFS: () => tank } });
  const volumes = ["root", "data"].map((name) => ({ name, storageName, size: "1Mi", replicate: true }));
  const guest = {
    metadata: { name: "web1", uid: "u1" },
    spec: { resources: { cpu: 1, memory: "96Mi" }, volumes, machine: { driver: "QEMU" } },
    status: { nodeName: "n1", lastNodeName: "n1", vmid: 100, volumes: [{ name: "root" }, ...entry] },
  };
  const job = { metadata: { name: "web1.n2" }, spec: { guestName: "web1", targetNodeName: "n2" } };
  const provision = async () => {
    done.push("provision");
    throw new Error("No space left on device");
  };
  const [locks, guestRecords] = [new GuestLocks(clock), new GuestRecords(host, "lab")];
  using _lock = holder ? locks.tryAcquire("web1", { operation: holder }) : undefined;
  const { reason, message } = await new HotVolumes(
    {
      host,
      clock,
      locks,
      storages,
      node: "n1",
      namespace: "lab",
      log: pino({ enabled: false }),
      caches: { guest: () => guest, record: () => undefined, jobs: () => [job], cluster },
    },
    { guestRecords, drivers: { provision } },
  ).change("web1", { attached: ["root"], add: ["data"], remove: [] });
  assert.deepEqual((await guestRecords.complete(guest, true)).status.volumes, guest.status.volumes);
  return { obstacle: `${reason}: ${message}`, done };
}

for (const [name, given, obstacle, done = []] of [
  [
    "its storage is missing",
    { storageName: "none" },
    /^DeviceNotChanged: .*Cluster has no storage "none"; .*does not help/,
  ],
  [
    "its pool is full",
    { storage: { health: async () => "Full" } },
    /^DeviceNotChanged: .*"tank" is full.*does not help/,
  ],
  ["a job could not copy it", { storage: { replication: undefined } }, /set replicate: false/],
  ["its image does not fit", {}, /"data" is not added: .*No space left.*does not help/, ["provision", "destroy"]],
  ["a disk that was there is unfit", { exists: true }, /"data" is not added/, ["provision"]],
  ["its data are elsewhere", { entry: [{ name: "data", lastNodeName: "n2" }] }, /newest data are on n2/],
  ["a snapshot is being taken", { holder: "Snapshot" }, /^Preparing: .*busy: snapshot/],
  ["the guest migrates", { holder: "MigrationTransfer" }, /^Preparing: .*busy: migration/],
])
  test(`a running guest gets no volume, and no new disk stays, if ${name}`, async () => {
    const result = await add(given);
    assert.match(result.obstacle, obstacle);
    assert.deepEqual(result.done, done);
  });

/** A machine on n1 that has `root` and `data`. */
function running(host, entry = {}, releases = true) {
  const detached = [];
  const guestRecords = new GuestRecords(host, "lab");
  const state = { guest: undefined, cluster: {} };
  const locks = new GuestLocks(clock);
  const volumes = new HotVolumes(
    {
      host,
      clock,
      locks,
      node: "n1",
      namespace: "lab",
      storages: { of: () => undefined, replicatedVolumes: () => [] },
      caches: { guest: () => state.guest, record: () => undefined, cluster: () => state.cluster },
    },
    { guestRecords, drivers: { hotPlug: () => ({ detach: async (_, volume) => releases && detached.push(volume) }) } },
  );
  let recorded = [{ name: "root" }, { name: "data", ...entry }];
  /** Reconciles twice, and updates the status from the host's record in between. */
  const change = async (generation, names) => {
    const spec = { resources: { cpu: 1, memory: "96Mi" }, machine: { driver: "QEMU", hotPlug: "Enabled" } };
    let obstacle: unknown;
    for (const _ of [1, 2]) {
      state.guest = {
        metadata: { name: "web1", uid: "u1", generation },
        spec: { ...spec, volumes: names.map((name) => ({ name, storageName: "tank", size: "1Mi" })) },
        status: { nodeName: "n1", lastNodeName: "n1", vmid: 100, volumes: recorded },
      };
      await guestRecords.keepRunning(state.guest);
      const remove = names.includes("data") ? [] : ["data"];
      obstacle = await volumes.change("web1", { attached: ["root", "data"], add: [], remove });
      recorded = (await guestRecords.complete(state.guest, true)).status.volumes;
    }
    return { obstacle, entry: recorded[1] };
  };
  return { state, detached, change, locks };
}

test("a volume that the guest was started with is not unused", async () => {
  using host = new FakeHost();
  const { entry } = await running(host, { unused: true }).change(1, ["root", "data"]);
  assert.deepEqual(entry, { name: "data", unused: false });
});

test("a volume is not removed for a spec that is older than one that the guest has run with", async () => {
  using host = new FakeHost();
  const { detached, change } = running(host);
  await change(5, ["root", "data"]);
  const { obstacle, entry } = await change(4, ["root"]);
  assert.match(obstacle.message, /"data" is not removed: the Guest.s spec is older/);
  assert.deepEqual([detached, entry], [[], { name: "data" }]);
  await change(6, ["root"]);
  assert.deepEqual(detached, ["data"]);
});

test("a change that makes no progress leaves a synchronous session alone", async () => {
  using host = new FakeHost();
  const { change, locks } = running(host, {}, false);
  const { obstacle } = await change(1, ["root"]);
  using session = locks.tryAcquire("web1", { operation: "Synchronous" });
  assert.deepEqual([(await change(1, ["root"])).obstacle, session.signal.aborted], [obstacle, false]);
  await change(2, ["root"]);
  assert.equal(session.signal.aborted, true);
});
