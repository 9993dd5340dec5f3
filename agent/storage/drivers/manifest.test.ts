import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { manifestOf, newestCompleteSet, newestRun } from "./manifest.ts";
import { asStamp } from "./stamp.ts";

const STAMP = { run: 1, sequence: 1, dataTime: "2026-11-01T00:00:00Z" };

/** A snapshot of a run of these volumes. */
const of = (name: string, ...volumes: string[]) => ({
  name,
  job: "100-2",
  stamp: { run: 1, sequence: name.charCodeAt(0), ...manifestOf(volumes) },
});
const copy = (volume: string, ...versions: object[]) => ({
  id: { vmid: 100, volume },
  exists: versions.length > 0,
  replicaOf: "100-2",
  versions: versions.map((each, order) => ({ order, createdAt: 0, ...each })),
});

function usable(...states): string | undefined {
  const run = newestRun(states);
  return run && [run.name, ...run.volumes.map(({ id }) => id.volume)].join(" ");
}

describe("the newest complete run", () => {
  const [a, b] = [of("a", "root", "data"), of("b", "root", "data")];

  test("is the last one that reached all its volumes", () => {
    assert.equal(usable(copy("root", a), copy("data")), undefined);
    assert.equal(usable(copy("root", a, b), copy("data", a, b)), "b root data");
    const { name, ahead } = newestCompleteSet([copy("root", a, b), copy("data", a)]);
    assert.deepEqual([name, ahead.map(({ id }) => id.volume)], ["a", ["root"]]);
    assert.equal(newestRun([{ ...copy("root", a), writtenBytes: 4096 }]).ahead.length, 1);
    assert.equal(usable(), undefined);
  });

  test("has an added volume once a run has completed with it", () => {
    const before = of("0", "root");
    assert.equal(usable(copy("root", before, b), copy("data")), "0 root");
    assert.equal(usable(copy("root", before), copy("data", b)), "0 root");
    assert.equal(usable(copy("root", before, b), copy("data", b)), "b root data");
  });

  test("does not depend on a volume that no longer matters", () => {
    assert.equal(usable(copy("root", a, b)), "b root");
  });

  test("leaves out a volume that has returned, whatever the clock did", () => {
    for (const createdAt of [-1, 0, 1]) {
      const states = [copy("data", a), copy("root", a, { ...of("c", "root", "other"), createdAt })];
      assert.deepEqual([usable(...states), newestCompleteSet(states)], ["c root", undefined]);
    }
    assert.equal(usable(copy("data", a, b), copy("root", a, of("c", "root"), b)), "b data root");
  });

  test("keeps the volumes of an earlier run if the guest has not run since", () => {
    const final = (snapshot, run) => ({ ...snapshot, stamp: { ...snapshot.stamp, run, final: true } });
    const after = (run) => usable(copy("root", final(a, 1), final(of("c", "root"), run)), copy("data", final(a, 1)));
    assert.deepEqual([after(1), after(2)], ["a root data", "c root"]);
  });

  test("gains no volume by a GuestSnapshot that arrives ahead of its run", () => {
    const user = { name: "u", job: "100-user", stamp: {} };
    assert.equal(usable(copy("root", a, of("c", "root"), user), copy("data", a, user)), "c root");
    assert.equal(usable(copy("root", a, user), copy("data", a, user)), "u root data");
  });

  test("is not completed by a volume's second disk, or by a first copy of the same name", () => {
    assert.equal(usable(copy("root", a, b), copy("root", b), copy("data", a)), "a root data");
    assert.equal(
      usable(copy("root", a, b), copy("data", a), copy("new", of("b", "root", "data", "new"))),
      "a root data",
    );
  });

  test("needs all its stamps to supersede a run from within a synchronous session", () => {
    const [first, second, third] = ["1", "2", "3"].map((name) => ({ name, job: "100-2", stamp: { sessionId: "s" } }));
    const unstamped = { ...second, stamp: undefined };
    const copies = [copy("root", first, unstamped, third), copy("data", first, second)];
    assert.deepEqual([usable(...copies), usable(...copies.toReversed())], ["1 root data", "1 data root"]);
    assert.equal(usable(copy("root", { ...first, stamp: {} }, unstamped)), "2 root");
  });

  test("without a manifest has as many volumes as its stamp counts, or else all", () => {
    const counted = (name: string, volumes?: number) => ({ name, job: "100-mirror", stamp: { volumes } });
    assert.equal(usable(copy("root", counted("a", 1), counted("b", 2)), copy("data")), "a root");
    assert.equal(usable(copy("root", counted("a", 2))), "a root");
    assert.equal(usable(copy("root", counted("a")), copy("data")), undefined);
    const [first, second] = ["1", "2"].map((name) => ({ name, job: "100-2" }));
    assert.equal(usable(copy("root", first, second), copy("data", first)), "1 root data");
    assert.equal(usable(copy("root", first), copy("data", second)), undefined);
    assert.equal(usable(copy("root", { name: "of another program" })), undefined);
  });
});

test("a stamp keeps a valid manifest, and the largest fits a ZFS property", () => {
  const names = (count: number) => Array.from({ length: count }, (_, i) => `${i}`.padEnd(63, "x"));
  const largest = asStamp({ ...STAMP, ...manifestOf(names(64)) });
  assert.deepEqual([largest.volumeNames.length, JSON.stringify(largest).length < 6000], [64, true]);
  for (const volumeNames of [names(65), [], ["a\tb"], [1], "root"])
    assert.deepEqual(asStamp({ ...STAMP, volumeNames }), STAMP);
});
