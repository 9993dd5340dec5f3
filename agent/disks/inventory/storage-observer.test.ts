import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "../../../lib/errors.ts";
import { rfc3339 } from "../../../lib/kube/index.ts";
import { ManualClock } from "../../../lib/kube/testing/manual-clock.ts";
import type { StorageDriver, VolumeId } from "../../storage/drivers/index.ts";
import { StorageObserver } from "./storage-observer.ts";

/** A pool with the volumes of vmids 100 and 101. */
function pool(overrides: object = {}) {
  const asked: number[][] = [];
  const driver = {
    health: async () => "Available",
    list: async () => [100, 101].map((vmid) => ({ id: { vmid, volume: "root" } })),
    inspect: async (ids: VolumeId[]) => {
      asked.push(ids.map(({ vmid }) => vmid));
      return ids.map((id) => ({ id, exists: true, versions: [] }));
    },
    ...overrides,
  } as unknown as StorageDriver;
  const clock = new ManualClock();
  const observer = new StorageObserver("tank", clock);
  return { asked, clock, observer, read: () => observer.read(driver, true) };
}

test("after the first listing, only volumes that have changed are inspected", async () => {
  const { asked, observer, read } = pool();
  await read();
  await read();
  observer.changed(101);
  await read();
  assert.deepEqual(asked, [[100, 101], [101]]);
});

test("keeps the driver's remedy for as long as the storage fails", async () => {
  let isMounted = false;
  const { observer, read } = pool({
    health: async (_, noteProblem) => {
      if (!isMounted) noteProblem("mount it");
      return isMounted ? "Available" : "Missing";
    },
  });
  await read();
  assert.equal(observer.problem, "mount it");
  isMounted = true;
  await read();
  assert.equal(observer.problem, undefined);
});

test("a damaged volume or recovery point does not fail its pool", async () => {
  const stamp = { run: 3 };
  const { clock, observer, read } = pool({
    recoveryPoints: { list: async () => JSON.parse("{") },
    inspect: async (ids: VolumeId[]) => {
      if (ids.some(({ vmid }) => vmid === 100)) throw new QuorateError("StorageFailed", "volume.json is damaged");
      return ids.map((id) => ({ id, exists: true, versions: [], stamp }));
    },
  });
  await read();
  await clock.advance(61_000);
  assert.equal(observer.state, "Available");
  assert.deepEqual(
    [...observer.volumes.values()].flat().map((volume) => volume.stamp),
    [undefined, stamp],
  );
});

test("a healthy pool whose listing fails has not failed, but nothing starts from it", async () => {
  const { clock, observer, read } = pool({
    list: () => Promise.reject(new QuorateError("CommandTimeout", "zfs list")),
  });
  await read();
  await clock.advance(61_000);
  await read();
  assert.deepEqual([observer.isWell, observer.state], [false, "Available"]);
});

test("a pool that hangs holds up no reader, and has failed after a minute", async () => {
  const { clock, observer, read } = pool({ health: () => new Promise(() => {}) });
  const reading = read();
  await clock.advance(59_000);
  await reading;
  assert.deepEqual([observer.isWell, observer.state], [false, "Available"]);
  await clock.advance(1_000);
  assert.deepEqual(observer.report, { name: "tank", state: "Suspended" });
});

test("the failure time is when the pool first reported its current state", async () => {
  let state = "Missing";
  const { clock, observer, read } = pool({ health: async () => state });
  await read();
  await clock.advance(3_600_000);
  state = "Suspended";
  const failureTime = rfc3339(clock.wallMs());
  await read();
  await clock.advance(10_000);
  await read();
  assert.deepEqual(observer.report, { name: "tank", state, failureTime });
});

test("the periodic listing is skipped while the revision stays, unless that is unknown or a part has failed", async () => {
  let [revision, recoveryPoints]: [string | undefined, string] = ["1", "[]"];
  const { asked, clock, observer, read } = pool({
    revision: async () => revision,
    recoveryPoints: { list: async () => JSON.parse(recoveryPoints) },
  });
  const listings = async () => {
    for (const _ of [1, 2, 3]) await clock.advance(120_000).then(read);
    return [asked.splice(0).length, observer.hasNoRecoveryPoints];
  };
  for (revision of ["1", "2"]) assert.deepEqual(await listings(), [1, true]);
  revision = undefined;
  assert.deepEqual(await listings(), [3, false]);
  [revision, recoveryPoints] = ["3", "{"];
  assert.deepEqual(await listings(), [3, false]);
});
