import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { dataByNode, isChosenData, UNKNOWN_TIME } from "./newest-data.ts";

const time = (minute) => `2026-11-21T00:0${minute}:00Z`;
const storages = [
  { name: "tank", type: "ZFS" },
  { name: "few", type: "ZFS", nodeNames: ["n1", "n2"] },
  { name: "nas", type: "Directory", shared: true },
];
const copy = (run, sequence, minute, more = {}) => {
  const disk = { vmid: 100, uid: "u", volume: "tank", storageName: "tank", role: "Copy" };
  return { ...disk, run, sequence, snapshotName: `s${run}.${sequence}`, dataTime: time(minute), ...more };
};

/** On n1, n2 and n3, for a guest with one volume on each of the storages `on`. Its third run was on n1. */
function find({ on = ["tank"], volume = {}, status = {}, ...reports }) {
  const volumes = on.map((name) => ({ name, storageName: name, replicate: true, ...volume }));
  const ran = { lastNodeName: "n1", startTime: time(0), run: { number: 3, startTime: time(0) } };
  const guest = { metadata: { uid: "u" }, spec: { volumes }, status: { vmid: 100, volumes, ...ran, ...status } };
  const inventories = Object.entries(reports).map(([name, report]) => ({
    metadata: { name },
    status: Array.isArray(report) ? { disks: report } : report,
  }));
  const sources = { cluster: { spec: { storages } }, inventories, wallMs: Date.parse(time(5)) };
  return [...dataByNode(guest, ["n1", "n2", "n3"], sources).values()];
}
const kinds = (given) => find(given).map(({ is }) => is);

describe("the data with which a guest would start on a node", () => {
  it("are the newest where it ran last, and older in a copy", () => {
    assert.deepEqual(kinds({ n2: [copy(3, 1, 2)] }), ["Newest", "Older", "NoCopy"]);
  });

  it("are older in a copy while the spec names another storage than the disks are on", () => {
    const status = { volumes: [{ name: "tank", storageName: "tank" }] };
    assert.deepEqual(kinds({ volume: { storageName: "few" }, status, n2: [copy(3, 1, 2)] }), [
      "Newest",
      "Older",
      "NoCopy",
    ]);
  });

  it("are the newest everywhere on a shared storage, without disks so far, or if they may begin empty", () => {
    for (const given of [{ on: ["nas"] }, { status: { volumes: [] } }, { volume: { ifMissing: "CreateEmpty" } }])
      assert.deepEqual(kinds(given), ["Newest", "Newest", "Newest"]);
  });

  it("are the newest in a copy from after its stop, until it starts again", () => {
    const finals = { n2: [copy(3, 9, 2, { final: true })], n3: [copy(2, 9, 1, { final: true })] };
    assert.deepEqual(kinds(finals), ["Newest", "Newest", "Older"]);
    assert.equal(kinds({ ...finals, status: { startTime: time(4) } })[1], "Older", "an earlier release started it");
  });

  it("are ordered by lineage, whatever the clocks said", () => {
    const [, n2, n3] = find({ n2: [copy(2, 7, 4)], n3: [copy(3, 1, 1)] });
    assert.ok(n3.rank > n2.rank);
    const [, own, last] = find({ n2: [copy(2, 1, 1, { role: "Own", final: true })], n3: [copy(2, 7, 4)] });
    assert.ok(own.rank > last.rank);
    assert.equal(find({ n2: [copy(3, 1, 0, { dataTime: "2026-11-22T00:00:00Z" })] })[1].time, UNKNOWN_TIME);
  });

  it("rank below the copies if the guest ran on them in an erased run with the last run's number", () => {
    const ran = () => [copy(3, undefined, 1, { role: "Own", final: true })];
    const [, erased, current] = find({ n1: ran(), n2: ran(), n3: [copy(3, 1, 2)] });
    assert.ok(erased.rank < current.rank);
    const movedStopped = [copy(3, 9, 1, { role: "Own", final: true })];
    assert.deepEqual(kinds({ n1: movedStopped, n2: ran() }), ["Newest", "Newest", "NoCopy"]);
  });

  it("are the newest where the highest run is, when the status is from a backup", () => {
    const own = (run) => [copy(run, 0, 1, { role: "Own", final: true })];
    const [n1, n2] = find({ n1: own(3), n2: own(5) });
    assert.deepEqual([n1.is, n1.isOutdated, n2.is], ["Older", true, "Newest"]);
    assert.equal(kinds({ n1: own(4), n2: own(3) })[0], "Newest", "the status may lag behind a start");
  });

  it("do not count on a lost or failed storage, also where it ran last", () => {
    const full = { storages: [{ name: "tank", state: "Full" }], disks: [copy(3, 1, 2)] };
    assert.deepEqual(kinds({ n1: [copy(3, 1, 2, { role: "Missing" })], n2: full }), [
      "NoCopy",
      "StorageFailed",
      "NoCopy",
    ]);
    assert.equal(kinds({ on: ["few"] })[2], "NoStorage");
  });

  it("do not count in disks of another guest, of different moments, or of an unknown run", () => {
    for (const more of [
      { uid: "earlier" },
      { role: "Incomplete" },
      { role: "Branch" },
      { role: "Own", run: undefined },
    ])
      assert.equal(kinds({ n2: [copy(3, 1, 2, more)] })[1], "NoCopy");
    const second = { volume: "few", storageName: "few" };
    assert.equal(kinds({ on: ["tank", "few"], n2: [copy(3, 1, 2), copy(3, 2, 3, second)] })[1], "NoCopy");
    assert.equal(kinds({ on: ["tank", "few"], n2: [copy(3, 1, 2), copy(3, 1, 2, second)] })[1], "Older");
  });

  it("are unknown on a node without an inventory", () => {
    assert.deepEqual(kinds({ n3: [copy(3, 1, 1)] }), ["Newest", "NoCopy", "Older"]);
  });
});

describe("data with ancestry", () => {
  const own = (run, ancestry) => [copy(run, undefined, 1, { role: "Own", final: true, ancestry })];
  const current = [copy(3, 1, 1, { ancestry: "x@1.5,y" })];

  it("rank by the guest's branch, even if another has the same or a higher run", () => {
    for (const [number, run] of [
      [3, 3],
      [10, 9],
    ]) {
      const status = { run: { number, startTime: time(0) } };
      const [n1, n2, n3] = find({ status, n1: own(number, "x@1.5,y"), n2: own(run, "x"), n3: current });
      assert.deepEqual([n1.is, n2.is, n2.rank, n3.rank, n3.isDiverged], ["Newest", "Older", 0, 1, undefined]);
    }
  });

  it("are the newest if a run that the status lacks continues the last node's", () => {
    assert.deepEqual(kinds({ n1: own(3, "x"), n2: own(4, "x@3.5,y") }), ["Older", "Newest", "NoCopy"]);
  });

  it("are nowhere the newest if such a run has diverged", () => {
    const [n1, n2] = find({ n1: own(3, "x@1.5,y"), n2: own(9, "x") });
    assert.deepEqual([n1.isOutdated, n1.isDiverged, n2.isDiverged, n1.rank > n2.rank], [true, true, true, true]);
  });

  it("have diverged if no report names the guest's branch", () => {
    const status = { run: { number: 10, startTime: time(0) } };
    assert.equal(find({ status, n2: own(9, "x"), n3: current })[2].isDiverged, true);
  });

  it("rank by their run if an agent has dropped the ancestry, or the lists do not meet", () => {
    const ranks = (n2) => find({ n1: own(3, "x@1.5,y"), n2: [n2], n3: current }).map(({ rank }) => rank);
    assert.deepEqual(ranks(copy(3, 2, 0)), [Infinity, 1, 0]);
    assert.deepEqual(ranks(copy(1, 2, 4, { ancestry: "old" })), [Infinity, 0, 1]);
  });
});

it("a start takes the chosen data or newer ones", () => {
  const [newest, earlier, later] = find({ n2: [copy(3, 1, 2)], n3: [copy(3, 2, 1)] });
  const takes = ({ chosen }) => [newest, later, earlier, { is: "NoCopy" }].map((data) => isChosenData(data, chosen));
  assert.deepEqual(takes(newest), [true, false, false, false]);
  assert.deepEqual(takes(later), [true, true, false, false]);
  assert.deepEqual(takes(earlier), [true, true, true, false]);
});

it("the copies of a renumbered run rank above abandoned disks, and each history keeps its order", () => {
  const status = { run: { number: 7, startTime: time(5) }, fork: { run: 7, historyTime: time(5) } };
  const own = (run, minute) => copy(run, undefined, minute, { role: "Own", final: true });
  const abandoned = [own(3, 4), own(6, 4), copy(3, 500, 4)];
  const pairs = [
    ...abandoned.map((disk) => [disk, copy(3, 1, 5)]),
    [copy(3, 1, 4), copy(3, 2, 3)],
    [copy(3, 1, 1), own(6, 4)],
    [copy(3, 1, 9), copy(3, 2, 6)],
    [copy(3, 2, 9), own(3, 5)],
    [copy(3, 50, 9), copy(7, 1, 1)],
  ];
  for (const [lower, higher] of pairs) {
    const [, n2, n3] = find({ status, n2: [lower], n3: [higher] });
    assert.ok(n2.rank < n3.rank, JSON.stringify([lower, higher]));
  }
});
