import assert from "node:assert/strict";
import { it } from "node:test";
import { latestSet, type VolumeState } from "../../storage/drivers/index.ts";

/** @param runs by the name of a snapshot: how many volumes its run had */
function copy(volume: string, runs: Record<string, number>): VolumeState {
  const versions = Object.entries(runs).map(([name, volumes], order) => {
    const stamp = { run: 1, sequence: order + 1, dataTime: "", epoch: 1, volumes };
    return { id: `${volume}-${name}`, name, order, job: "100-mirror", createdAt: 0, holds: 1, stamp };
  });
  return { id: { vmid: 100, volume }, exists: true, versions };
}

function usable(wanted: number, ...copies: VolumeState[]): string | undefined {
  const set = latestSet(copies, wanted);
  return set && [set.name, ...set.volumes.map(({ id }) => id.volume)].join(" ");
}

it("an incomplete first run is not a usable copy", () => {
  assert.equal(usable(2, copy("root", { a: 2 })), undefined);
  const half = copy("root", { a: 2 });
  assert.equal(usable(2, { ...half, versions: half.versions.map(({ stamp: _, ...snapshot }) => snapshot) }), undefined);
  assert.equal(usable(2, copy("root", { a: 2, b: 2 }), copy("data", { a: 2 })), "a root data");
});

it("a volume that was added counts from the first run that completed with it", () => {
  assert.equal(usable(2, copy("root", { a: 1, b: 2 })), "a root");
  assert.equal(usable(2, copy("data", { b: 2 }), copy("root", { a: 1 })), "a root");
  assert.equal(usable(2, copy("data", { b: 2 }), copy("root", { a: 1, b: 2 })), "b data root");
});

it("a copy stays usable when a volume is taken from the guest", () => {
  assert.equal(usable(1, copy("root", { a: 2 })), "a root");
});

it("the newest run counts, although an earlier one had more volumes", () => {
  const removed = ["data", "logs"].map((volume) => copy(volume, { a: 3 }));
  assert.equal(usable(4, copy("root", { a: 3, b: 2 }), copy("new", { b: 2 }), ...removed), "b root new");
});
