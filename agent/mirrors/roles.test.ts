import assert from "node:assert/strict";
import { test } from "node:test";
import { FakeHost } from "../host/testing/fake-host.ts";
import { readJournal, writeJournal } from "../protection/snapshots/index.ts";
import { activate, release } from "./roles.ts";

const volumes = ["root", "data"].map((volume) => ({ vmid: 100, volume, storage: "tank" }));
const mirrored = { name: "mirrored", job: "100-mirror", stamp: { run: 1, epoch: 2, volumes: 2 } };

async function interruptedRestore(host, state) {
  await writeJournal(host, { vmid: 100, restore: "u1", volumes });
  const recoveryPoints = [];
  const driver = {
    inspect: async (ids) => ids.map((id) => ({ id, exists: true, ...state })),
    activate: async () => {},
    replication: {
      finishRecoveryPoint: async () => {},
      stamp: async () => {},
      rollBackWithRecoveryPoint: async ({ volume }, _, to) => recoveryPoints.push(`${volume} ${to.name}`),
    },
  };
  const clock = { wallMs: () => 0, sleep: async () => {} };
  return {
    recoveryPoints,
    parts: {
      host,
      clock,
      inventory: { disks: [] },
      storages: { of: () => driver },
      replication: { onRecoveryPoint() {} },
    },
  };
}

test("a demotion takes partly restored disks back to their last complete snapshot", async () => {
  using host = new FakeHost();
  const state = { versions: [mirrored, { name: "of the restore", job: "100-0" }] };
  const { recoveryPoints, parts } = await interruptedRestore(host, state);
  await release(
    volumes.map((volume) => ({ volume, state: { id: volume, ...state } })),
    parts,
  );
  assert.deepEqual([recoveryPoints, await readJournal(host, 100)], [["root mirrored", "data mirrored"], undefined]);
});

test("a promotion from copies ends the journal of an earlier restore", async () => {
  using host = new FakeHost();
  const { parts } = await interruptedRestore(host, { replicaOf: "100-mirror", versions: [mirrored] });
  await activate(volumes, 2, parts);
  assert.equal(await readJournal(host, 100), undefined);
});

test("a promotion does not roll the guest's disks back to the leftover copy of a removed volume", async () => {
  using host = new FakeHost();
  const later = { name: "later", job: "100-1", stamp: { run: 3, sequence: 9 } };
  const states = {
    root: { stamp: { run: 3, sequence: 0 }, versions: [mirrored, later] },
    data: { replicaOf: "100-1", versions: [mirrored] },
  };
  const calls = [];
  const replication = new Proxy(
    {},
    { get: (_, call) => async (volume) => void calls.push(`${call} ${volume.volume}`) },
  );
  const inspect = async (ids) => ids.map((id) => ({ id, exists: true, ...states[id.volume] }));
  const driver = { inspect, activate: async () => {}, replication };
  await activate(volumes, 3, {
    host,
    clock: { wallMs: () => 0 },
    inventory: { disks: [] },
    storages: { of: () => driver },
  });
  assert.deepEqual(
    calls.filter((call) => /^(becomeCopy|rollBack|setAside|observe)/.test(call)),
    [],
  );
});

test("a promotion from copies sets aside every disk and copy outside their run", async () => {
  using host = new FakeHost();
  const abandoned = { guest: "u", versions: [{ name: "abandoned", job: "100-2" }] };
  const copy = { guest: "u", replicaOf: "100-mirror", versions: [mirrored] };
  const states = { root: copy, data: copy, own: abandoned, copied: { ...abandoned, replicaOf: "100-2" } };
  const disks = Object.keys(states).map((volume) => ({ vmid: 100, uid: "u", volume, storageName: "tank" }));
  const { parts } = await interruptedRestore(host, {});
  const [driver, setAside] = [parts.storages.of(), []];
  driver.inspect = async (ids) => ids.map((id) => ({ id, exists: true, ...states[id.volume] }));
  driver.replication.setAside = async ({ volume }) => setAside.push(volume);
  await activate(volumes, 2, { ...parts, inventory: { disks } });
  assert.deepEqual(setAside, ["own", "copied"]);
});
