import assert from "node:assert/strict";
import { test } from "node:test";
import { diskReports, withHandover } from "./disk-reports.ts";

const NAMES = ["root", "data"];
const volumes = NAMES.map((name) => ({ name, storageName: "tank", replicate: true }));
const guest = { metadata: {}, spec: { volumes }, status: { vmid: 100, volumes } };
const dataTime = "2026-01-01T00:05:00Z";
const handover = { run: 2, dataTime, volumes: NAMES.map((volume) => ({ ref: { volume }, version: "1", branch: "b" })) };

function snapshot(run: number) {
  const stamp = { run, sequence: 7, dataTime: `2026-01-01T00:0${run}:00Z` };
  return { id: `${run}`, name: `quorate-100-2-20260101T000${run}00Z`, job: "100-2", order: run, createdAt: run, stamp };
}

/** Whether each volume ranks with the state at the handover. */
function ranks(states: object[], recoveryPoints = ["b"]) {
  const held = states.map((state, i) => ({
    storageName: "tank",
    state: { id: { vmid: 100, volume: NAMES[i] }, exists: true, ...state },
  }));
  const reports = withHandover(diskReports(held, guest), held, handover, recoveryPoints);
  return reports.map((report) => report.final === true && report.dataTime === dataTime);
}

test("the source of a live migration ranks with its handover until a reverse run has reached all volumes", () => {
  const copy = (...runs: number[]) => ({ replicaOf: "100-2", versions: runs.map(snapshot) });
  const takenOver = { versions: [snapshot(1)], stamp: snapshot(1).stamp };
  assert.deepEqual(ranks([copy(1), copy(1)]), [true, true]);
  assert.deepEqual(ranks([copy(1, 2), copy(1)]), [true, true]);
  assert.deepEqual(ranks([takenOver, takenOver]), [true, true]);
  assert.deepEqual(ranks([copy(1, 2), copy(1, 2)]), [false, false]);
  assert.deepEqual(ranks([copy(1), copy(1)], []), [false, false]);
});

test("a standby reports the newest snapshot of a guest that has lost a volume", () => {
  const sent = (run: number, volumes: number) => ({ ...snapshot(run), stamp: { ...snapshot(run).stamp, volumes } });
  const held = [[sent(1, 2), sent(2, 1)], [sent(1, 2)]].map((versions, i) => ({
    storageName: "tank",
    state: { id: { vmid: 100, volume: NAMES[i] }, exists: true, replicaOf: "100-mirror", versions },
  }));
  const runs = diskReports(held, undefined).map(({ run }) => run);
  assert.deepEqual(runs, [2, 1]);
});

test("without a Guest, a run that reached only one volume is not reported", () => {
  const held = [[1, 2], [1]].map((runs, i) => ({
    storageName: "tank",
    state: { id: { vmid: 100, volume: NAMES[i] }, exists: true, replicaOf: "100-2", versions: runs.map(snapshot) },
  }));
  const runs = diskReports(held, undefined).map(({ run }) => run);
  assert.deepEqual(runs, [1, 1]);
});

test("a first copy that has only GuestSnapshots is incomplete, even without their stamps", () => {
  const role = (...jobs) => {
    const versions = jobs.map((job, i) => ({ ...snapshot(i + 1), job, stamp: undefined }));
    const state = { id: { vmid: 100, volume: "root" }, exists: true, replicaOf: "100-2", versions };
    return diskReports([{ storageName: "tank", state }], undefined)[0].role;
  };
  assert.deepEqual([role("100-user"), role(undefined, "100-user", "100-backup")], ["Incomplete", "Incomplete"]);
  assert.deepEqual([role("100-2"), role("100-user", "100-2"), role("100-2", "100-user")], ["Copy", "Copy", "Copy"]);
});

test("copies are reported at their newest complete run, and are incomplete outside it", () => {
  const run = (n, ...volumeNames) => ({ ...snapshot(n), name: `s${n}`, stamp: { ...snapshot(n).stamp, volumeNames } });
  const shown = (copies) => {
    const held = Object.entries(copies).map(([volume, versions]) => ({
      storageName: "tank",
      state: { id: { vmid: 100, volume }, exists: true, replicaOf: "100-2", versions },
    }));
    const reports = diskReports(held, guest, false, ["tank"]);
    assert.ok(reports.every((report) => !("volumeNames" in report)));
    return reports.map(({ role, snapshotName }) => snapshotName ?? role);
  };
  const [first, second] = [run(1, "data", "root"), run(2, "data", "root")];
  assert.deepEqual(shown({ root: [first] }), ["Incomplete"]);
  assert.deepEqual(shown({ root: [run(1, "root"), second] }), ["s1"]);
  assert.deepEqual(shown({ root: [first, second], data: [first], removed: [second] }), ["s1", "s1", "s2"]);
  assert.deepEqual(shown({ root: [first, run(2, "root")], data: [first] }), ["s2", "Incomplete"]);
});

test("a disk whose promotion failed before its snapshot reports the epoch of that promotion", () => {
  const received = { ...snapshot(1), job: "100-mirror", stamp: { ...snapshot(1).stamp, epoch: 2 } };
  const epochOf = (change) => {
    const state = { id: { vmid: 100, volume: "root" }, exists: true, stamp: { ...received.stamp, epoch: 3 } };
    return diskReports(
      [{ storageName: "tank", state: { ...state, versions: [received], tookOverAt: 1, ...change } }],
      guest,
    )[0].mirrorEpoch;
  };
  assert.deepEqual([{}, { replicaOf: "100-mirror" }, { tookOverAt: 0 }, { versions: [] }].map(epochOf), [
    3,
    2,
    2,
    undefined,
  ]);
});
