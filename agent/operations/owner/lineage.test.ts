import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { test } from "node:test";
import { pino } from "pino";
import type { Guest } from "../../../crds/index.ts";
import { systemClock } from "../../../lib/clock.ts";
import { FakeHost } from "../../host/testing/fake-host.ts";
import { rememberIdleStamp } from "../../storage/drivers/index.ts";
import { stampRun, turnIntoCopy } from "./lineage.ts";
import { OwnerWithFakeDisks } from "./testing/owner.ts";

/** The owner on n2 of a stopped guest that is bound there. */
function owner(host: FakeHost, lastNodeName: string, states = async () => [{ state: "Stopped" }]) {
  const guest = {
    metadata: { name: "web1", namespace: "lab", uid: "u1" },
    spec: { resources: { cpu: 1, memory: "96Mi" }, machine: { driver: "QEMU" } },
    status: { nodeName: "n2", vmid: 100, lastNodeName },
  } as Guest;
  const runs: boolean[] = [];
  const options = {
    host,
    clock: systemClock,
    log: pino({ level: "silent" }),
    node: "n2",
    namespace: "lab",
    drivers: { states },
    guest: () => guest,
    holds: async (_: Guest, changes: boolean) => runs.push(changes),
  };
  return { guest, runs, made: new OwnerWithFakeDisks(options as never) };
}

test("changing a stopped guest's disks increments its run number only on the node with its newest data", async () => {
  using host = new FakeHost();
  const [here, elsewhere] = [owner(host, "n2"), owner(host, "n1")];
  for (const { made } of [here, elsewhere]) await made.stopped.whileStopped("web1", { name: "monday" }, async () => {});
  assert.deepEqual([here.runs, elsewhere.runs], [[true], []]);
});

test("a guest is not at rest if an operation on it ends during the query of its state", async () => {
  using host = new FakeHost();
  const { guest, made } = owner(host, "n2", async () => {
    start?.release();
    return [{ state: "Stopped" }];
  });
  const start = made.locks.tryAcquire("web1", { operation: "Start" });
  assert.equal(await made.stopped.isAtRest(guest), false);
  start?.release();
  assert.equal(await made.stopped.isAtRest(guest), true);
});

test("disks that become a copy after a reboot are dated one second after their last idle run", async () => {
  using host = new FakeHost();
  const at = (sequence) => ({ run: 3, sequence, dataTime: `2026-01-01T00:00:0${sequence}Z` });
  await rememberIdleStamp(host, 100, at(7), assert.fail);
  rmSync(host.path("/run"), { recursive: true, force: true });
  const state = { id: { vmid: 100, volume: "root" }, stamp: at(0), versions: [{ name: "first", stamp: at(2) }] };
  const times = [];
  const replication = { snapshot: async (_volumes, _name, _job, stamp) => times.push(stamp.dataTime) };
  const storages = { of: () => ({ replication, inspect: async () => [] }) };
  await turnIntoCopy([[state.id, state]], { host, clock: systemClock, storages }, {});
  assert.deepEqual(times, [at(8).dataTime]);
});

/** The ancestry that `stampRun` gives to the disk "data", which precedes "root" as a volume awaiting hot-plug does. */
async function ancestryOfData(stamps: { data?: object; root: object }, run: number) {
  const volumes = ["data", "root"].map((volume) => ({ vmid: 100, volume, storage: "tank" }));
  const written = [];
  const inspect = async (refs) => refs.map(({ volume }) => ({ stamp: stamps[volume], versions: [] }));
  const replication = { stamp: async (_, stamp) => written.push(stamp) };
  const storages = { localVolumes: () => volumes, of: () => ({ inspect, replication }) };
  await stampRun({} as Guest, volumes.slice(0, 1), run, { clock: systemClock, storages } as never);
  assert.equal(written.length, 1);
  return written[0].ancestry;
}

test("a volume that is added again joins the guest's branch, not the one in which it was removed", async () => {
  const [data, root] = [
    { run: 2, sequence: 0, ancestry: "w" },
    { run: 4, sequence: 0, ancestry: "w@2,x@3,y" },
  ];
  assert.equal(await ancestryOfData({ data, root }, 4), root.ancestry);
  assert.equal(await ancestryOfData({ data, root }, 5), root.ancestry);
});

test("a volume that joins a run without ancestry begins no branch of its own", async () => {
  const root = { run: 4, sequence: 0 };
  assert.equal(await ancestryOfData({ root }, 4), undefined);
  assert.match(await ancestryOfData({ root }, 5), /^@4,\w+$/);
});
