import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { fc } from "../../../lib/testing/properties.ts";
import { ANY_NODE, type Snapshot, type VolumeState } from "../../storage/drivers/index.ts";
import { snapshotFixture } from "../../storage/drivers/testing/snapshot-fixture.ts";
import { isAddedAfterBase } from "./added-volumes.ts";
import { leftovers, planCleanup } from "./cleanup-plan.ts";
import { planVolume, stepsOf } from "./planner.ts";

const id = { vmid: 100, volume: "root" };
const job = "100-0";
const own = (n: number) => `quorate-100-0-202611${String(n).padStart(2, "0")}T000000Z`;
const others = (n: number) => `quorate-100-1-202611${String(n).padStart(2, "0")}T000000Z`;

/** `id:name` in the order of creation. */
function side(...list: string[]): VolumeState {
  const versions = list.map((entry, i) => {
    const [of = "", name = ""] = entry.split(":");
    return snapshotFixture(id, { id: of, name: name || own(Number(of)), order: 100 + i });
  });
  return { id, exists: true, versions };
}

/** The same with marks: which node's newest copy a snapshot is. */
function marked(state: VolumeState, marks: Record<string, string>): VolumeState {
  const versions = state.versions.map((snapshot) => {
    const newestOn = Object.keys(marks).filter((node) => marks[node] === snapshot.id);
    return newestOn.length === 0 ? snapshot : { ...snapshot, newestOn };
  });
  return { ...state, versions };
}

/** Its snapshots are a mirror's, of these epochs. */
function inEpoch(state: VolumeState, ...epochs: number[]): VolumeState {
  const stamp = (i: number) => ({ run: 1, sequence: i + 1, dataTime: "", epoch: epochs[i] });
  return {
    ...state,
    versions: state.versions.map((snapshot, i) => ({ ...snapshot, job: "100-mirror", stamp: stamp(i) })),
  };
}

/** The disk and its snapshots are of the first run, on the last branch of `ancestry`. */
function stamped(state: VolumeState, ancestry: string): VolumeState {
  const stamp = (sequence: number) => ({ run: 1, sequence, dataTime: "", ancestry });
  return { ...state, stamp: stamp(0), versions: state.versions.map((one, i) => ({ ...one, stamp: stamp(i + 1) })) };
}

const replica = (...list: string[]): VolumeState => ({ ...side(...list), replicaOf: job });
const absent: VolumeState = { id, exists: false, versions: [] };
const names = (refs: readonly { id: string }[]) => refs.map((snapshot) => snapshot.id);

describe("how a volume gets to the target", () => {
  test("snapshots that repeat a final base are no conflict, unless the disk was used since", () => {
    const stamp = { run: 1, sequence: 5, dataTime: "", final: true };
    const plan = (disk, later = {}) => {
      const [base, repeated] = side("1", "3").versions;
      const versions = [
        { ...base, stamp },
        { ...repeated, stamp, ...later },
      ];
      const { beyond, reason } = planVolume(side("1", "2"), { ...side(), versions, ...disk });
      return beyond ?? reason;
    };
    assert.deepEqual([plan({ stamp }), plan({ replicaOf: job })], ["Keep", "Keep"]);
    const used = [plan({}), plan({ stamp, writtenBytes: 1 }), plan({ stamp }, { writtenBytes: 1 })];
    assert.deepEqual([...used, plan({ stamp }, { stamp: { ...stamp, run: 2 } })], Array(4).fill("Diverged"));
  });

  const plans: [string, VolumeState, VolumeState, string][] = [
    ["nothing there yet: all of it", side("1"), absent, "full"],
    ["no snapshot on either side: all of it", side(), absent, "full"],
    ["the newest common snapshot is the base", side("1", "2", "3"), replica("1", "2"), "from 2"],
    [
      "the acknowledgement of the last run was lost: goes on from what arrived",
      side("1", "2"),
      replica("1", "2"),
      "from 2",
    ],
    ["the base may be a user's snapshot, called 0", side("7:0", "2"), replica("7:0"), "from 7"],
    ["another name on the target is the same snapshot", side("1", "2:a"), replica("1", "2:b"), "from 2"],
    ["an older base is taken when the target lost the newer ones", side("1", "2", "3"), replica("1"), "from 1"],
    [
      "what another node goes on from is sent before the new one",
      marked(side("1", `5:${others(2)}`, "3"), { n3: "5", n4: "1" }),
      replica("1"),
      "from 1 via 5",
    ],
    [
      "with all of it comes what other nodes go on from, oldest first",
      marked(side("1", `5:${others(2)}`, "3", "4"), { n3: "5", n4: "3" }),
      absent,
      "full via 5,3",
    ],
    [
      "another job's snapshot that no node goes on from is not sent",
      side("1", `5:${others(2)}`, "3"),
      replica("1"),
      "from 1",
    ],
    [
      "the copy went on before the guest was recovered here from an older one: kept as a branch",
      { ...side("1", `5:${others(2)}`), tookOverAt: 101 },
      replica("1", "2", "3"),
      "from 1 after keeping a branch",
    ],
    [
      "not so when the source itself was taken back later",
      { ...side("1", `5:${others(2)}`, "3"), tookOverAt: 100 },
      replica("1", `5:${others(2)}`, "3", "4"),
      "TargetNewer",
    ],
    [
      "a user's snapshot of the copy is kept, too",
      { ...side("1"), tookOverAt: 100 },
      replica("1", "9:mine"),
      "from 1 after keeping a branch if it was written to",
    ],
    [
      "the disk with which the guest ran until its node was lost: kept as a branch, with a user's snapshot",
      { ...side("1", "4"), tookOverAt: 101 },
      side("1", "2", "9:mine"),
      "from 1 after keeping a branch",
    ],
    [
      "also when it was only written to",
      { ...side("1"), tookOverAt: 100 },
      { ...side("1"), writtenBytes: 4096 },
      "from 1 after keeping a branch",
    ],
    [
      "perhaps, where the storage can't say whether it was written to",
      { ...side("1"), tookOverAt: 100 },
      side("1"),
      "from 1 after keeping a branch if it was written to",
    ],
    [
      "a storage counts writes late, so its 0 is not believed",
      { ...side("1"), tookOverAt: 100 },
      { ...side("1"), writtenBytes: 0 },
      "from 1 after keeping a branch if it was written to",
    ],
    ["nor when the guest has run on the source ever since the base", side("1", "4"), side("1", "2"), "Diverged"],
    ["a user's snapshot in between is not", side("1", "5:mine", "3"), replica("1"), "from 1"],
    [
      "pieces of a broken stream, since removed on the source: back to the base first",
      stamped(side("1", "3"), "x"),
      stamped(replica("1", `5:${others(2)}`), "x"),
      "from 1 after rolling back",
    ],
    [
      "such pieces without a stamp are kept",
      side("1", "3"),
      replica("1", `5:${others(2)}`),
      "from 1 after keeping a branch",
    ],
    [
      "what a move has left behind on a copy is rolled back",
      { ...stamped(side("1"), "x@1,y"), tookOverAt: 100 },
      stamped(replica("1", "2"), "x"),
      "from 1 after rolling back",
    ],
    [
      "what a failover has given up is kept, whatever the run numbers",
      { ...stamped(side("1"), "x@1.1,y"), tookOverAt: 100 },
      stamped(replica("1", "2"), "x"),
      "from 1 after keeping a branch",
    ],
    [
      "such pieces on what is no replica may be somebody's data",
      side("1", "3"),
      side("1", `5:${others(2)}`),
      "Diverged",
    ],
    [
      "pieces that another job's broken run carried along, of this very job: back to the base first",
      stamped(side("1", "3"), "x"),
      { ...stamped(replica("1", "2"), "x"), replicaOf: "100-1" },
      "from 1 after rolling back",
    ],
    [
      "what another job brought whole is no piece, and is not rolled back",
      side("1", "3"),
      { ...replica("1", `5:${others(2)}`), replicaOf: "100-1" },
      "Diverged",
    ],
    [
      "a mirror's snapshots that the primary forgot while another host of the peer received",
      inEpoch(side("1", "3"), 2, 2),
      { ...inEpoch(side("1", "2"), 2, 2), replicaOf: "100-mirror" },
      "from 1 after keeping a branch",
    ],
    [
      "those of another epoch are the other site's",
      inEpoch(side("1", "3"), 2, 2),
      { ...inEpoch(side("1", "2"), 2, 3), replicaOf: "100-mirror" },
      "Diverged",
    ],
    ["an encrypted source would be sent decrypted", { ...side("1"), encrypted: true }, absent, "EncryptedSource"],
    ["also its differences", { ...side("1", "2"), encrypted: true }, replica("1"), "EncryptedSource"],
    ["a target that encrypts what it receives", side("1", "2"), { ...replica("1"), encrypted: true }, "from 1"],
    ["no volume on the source", absent, replica("1"), "DataMissing"],
    ["a dataset of that name without snapshots", side("1"), side(), "NameTaken"],
    ["no common snapshot", side("1", "2"), side("8:x", "9:y"), "NoCommonBase"],
    [
      "the same name with another GUID is no common snapshot",
      side(`1:${own(5)}`),
      replica(`2:${own(5)}`),
      "NoCommonBase",
    ],
    ["own snapshots on both sides after the base", side("1", "2"), replica("1", `9:${own(3)}`), "Diverged"],
    [
      "a copy that somebody wrote to",
      side("1"),
      { ...replica("1"), writtenBytes: 65_536 },
      "from 1 after keeping a branch",
    ],
    [
      "a copy with one written block, which a rollback leaves too",
      side("1"),
      { ...replica("1"), writtenBytes: 1024 },
      "from 1 after keeping a branch if it was written to",
    ],
    [
      "a user's snapshot is never rolled back with a broken run",
      side("1"),
      replica("1", `2:${others(2)}`, "9:mine"),
      "from 1 after keeping a branch",
    ],
    ["only the cursor of the base is left", { ...side(), cursors: side("1").versions }, replica("1"), "from 1"],
    [
      "a stream that was cut comes first",
      side("1", "2", "3"),
      { ...replica("1"), partial: { from: "1", to: "2", token: "" } },
      "from 1 via 2",
    ],
    [
      "unless it rests on another base",
      side("1", "2", "3"),
      { ...replica("1"), partial: { from: "7", to: "2", token: "" } },
      "from 1",
    ],
    ["a user's snapshot on a target that is no copy", side("1", "2"), side("1", "9:mine"), "Diverged"],
    ["the source was taken back, the target is newer", side("1"), replica("1", "2"), "TargetNewer"],
    ["a target that is no copy was written to", side("1", "2"), { ...side("1"), writtenBytes: 4096 }, "TargetModified"],
    ["the target was not written to", side("1", "2"), { ...replica("1"), writtenBytes: 0 }, "from 1"],
  ];
  const via = (list: readonly Snapshot[]) => (list.length === 0 ? "" : ` via ${names(list)}`);
  const AFTER = {
    Nothing: "",
    RollBack: " after rolling back",
    Keep: " after keeping a branch",
    KeepIfWritten: " after keeping a branch if it was written to",
  };
  for (const [sentence, source, target, expected] of plans) {
    test(sentence, () => {
      const plan = planVolume(source, target);
      const said =
        plan.kind === "conflict"
          ? plan.reason
          : plan.kind === "full"
            ? `full${via(plan.via)}`
            : `from ${plan.base.id}${via(plan.via)}${AFTER[plan.beyond]}`;
      assert.equal(said, expected, plan.kind === "conflict" ? plan.message : "");
    });
  }

  test("a refusal shows both sides", () => {
    const plan = planVolume(side("1", "2"), side("1", "9:mine"));
    assert.equal(plan.kind, "conflict");
    assert.ok(plan.kind === "conflict");
    assert.match(plan.message, /^vm-100-root: the two sides have diverged since quorate-100-0-20261101T000000Z/);
    assert.match(
      plan.message,
      /source:\n {2}quorate-100-0-20261101T000000Z id=1 order=100\n {2}quorate-100-0-20261102T000000Z id=2 order=101\ntarget:/,
    );
    assert.match(plan.message, /target:\n {2}.* id=1 order=100\n {2}mine id=9 order=101$/);
  });

  test("a refusal with 65,000 snapshots stays readable", () => {
    const plan = planVolume(side(...Array.from({ length: 65_000 }, (_, i) => `${i + 1}:auto-${i}`)), side("999999:x"));
    assert.ok(plan.kind === "conflict" && plan.message.length < 2_000);
    assert.match(plan.message, /\.\.\. 64990 older/);
  });
});

describe("what is removed", () => {
  const cleanup = (source: VolumeState, target: VolumeState, keep = { source: 1, target: 1 }) => {
    const old = planCleanup(job, source, target, keep, undefined, [job, "100-1"]);
    return [names(old.source), names(old.target)];
  };
  const ONE = { source: 1, target: 1 };

  test("the old base on both sides, never the new base", () => {
    assert.deepEqual(cleanup(side("1", "2"), replica("1", "2")), [["1"], ["1"]]);
    assert.deepEqual(cleanup(side("2"), replica("2")), [[], []]);
  });

  test("the base of a third node on the target, once that node has neither a job nor a copy", () => {
    const marked = (state: VolumeState) => ({
      ...state,
      versions: state.versions.map((each, i) => (i === 0 ? { ...each, newestOn: ["n3"] } : each)),
    });
    const pruned = (source: VolumeState, ...mayHave: string[]) =>
      names(planCleanup(job, source, marked(replica("1", "2")), ONE, { counts: () => true, mayHave }, [job]).target);
    assert.deepEqual([pruned(side("2")), pruned(side("2"), "n3"), pruned(marked(side("2")))], [["1"], [], []]);
  });

  test("nothing before the new base is on both sides", () => {
    assert.deepEqual(cleanup(side("1", "2"), replica("1")), [[], []]);
    assert.deepEqual(cleanup(side("1", "2"), absent), [[], []]);
  });

  test("another job's and the user's snapshots stay, on the target another job's as long as the source has it", () => {
    const source = side("7:0", "1", `5:${others(1)}`, "6:quorate-100-0", "2");
    assert.deepEqual(cleanup(source, replica("7:0", "1", `5:${others(1)}`, `4:${others(0)}`, "2")), [
      ["1"],
      ["1", "4"],
    ]);
  });

  test("as many as the retention says stay, the base among them", () => {
    const [source, target] = [side("1", "2", "3", "4"), replica("1", "2", "3", "4")];
    assert.deepEqual(cleanup(source, target, { source: 2, target: 3 }), [["1", "2"], ["1"]]);
    assert.deepEqual(cleanup(source, target, { source: 0, target: 0 }), [
      ["1", "2", "3"],
      ["1", "2", "3"],
    ]);
    assert.deepEqual(cleanup(source, target, { source: 9, target: 9 }), [[], []]);
  });

  test("the base snapshot of another node stays on both sides, also when this job made it", () => {
    const keep = { source: 1, target: 1 };
    const source = marked(side("1", "2", "3"), { n3: "1" });
    const target = marked(replica("1", `5:${others(0)}`, "2", "3"), { n3: "1", n4: "5" });
    const jobs = [job, "100-1"];
    const old = planCleanup(job, source, target, keep, { counts: (node) => node !== "n2" }, jobs);
    assert.deepEqual([names(old.source), names(old.target)], [["2"], ["2"]]);
    const forgotten = planCleanup(job, source, target, keep, { counts: (node) => node === "n3" }, jobs);
    assert.deepEqual([names(forgotten.source), names(forgotten.target)], [["2"], ["2", "5"]], "n4 left the cluster");
    assert.deepEqual(names(leftovers(job, marked(side("1", "2", "3"), { n3: "2" }), replica("1"), ONE)), ["3"]);
  });

  test("a snapshot that another run has marked on the source meanwhile stays on the target, until the mark moves", () => {
    const old = (n3: string) => cleanup(marked(side("1", "2", "3"), { n3 }), replica("1", "2", "3"))[1];
    assert.deepEqual(old("2"), ["1"]);
    assert.deepEqual(old("3"), ["1", "2"]);
  });

  test("what the guest was recovered from stays until every node that may have a copy was sent something newer", () => {
    const from = (marks: Record<string, string>) => {
      const state = marked(side("1", "2", "3"), marks);
      const versions = state.versions.map((one) =>
        one.id === "1" ? { ...one, newestOn: [...(one.newestOn ?? []), ANY_NODE] } : one,
      );
      return { ...state, versions };
    };
    const removed = (state: VolumeState, mayHave?: string[]) => {
      const others = { counts: (node: string) => node !== "n2", ...(mayHave === undefined ? {} : { mayHave }) };
      return names(planCleanup(job, state, replica("1", "2", "3"), { source: 1, target: 1 }, others).source);
    };
    assert.deepEqual(removed(from({})), ["2"], "not known who has a copy: any may");
    assert.deepEqual(removed(from({}), ["n2", "n3"]), ["2"], "n3 was not heard of");
    assert.deepEqual(removed(from({ n3: "3" }), ["n2", "n3"]), ["1", "2"]);
    assert.deepEqual(removed(from({ n3: "3" }), ["n2", "n3", "n4"]), ["2"], "n4 was not heard of");
    assert.deepEqual(removed(from({}), ["n2"]), ["1", "2"], "only the target may have one");
    const told = from({ n3: "1" });
    assert.deepEqual(removed(told, ["n2"]), ["2"], "a mark speaks of n3");
    const hearsay = from({ n3: "3" });
    const all = hearsay.versions.map((one) => ({ ...one, newestOn: [...(one.newestOn ?? []), ANY_NODE] }));
    assert.deepEqual(removed({ ...hearsay, versions: all }, ["n3"]), [], "what n3 had was said before the take-over");
  });

  test("the snapshots of a deleted job are removed on both sides, unless they are a node's base", () => {
    const sides = marked(side(`5:${others(0)}`, `6:${others(1)}`, "1", "2"), { n3: "6" });
    const old = (jobs?: string[]) => {
      const { source, target } = planCleanup(job, sides, sides, { source: 1, target: 1 }, undefined, jobs);
      return [names(source), names(target)];
    };
    assert.deepEqual(old([job]), [
      ["1", "5"],
      ["1", "5"],
    ]);
    assert.deepEqual(old([job, "100-1"]), [["1"], ["1"]]);
    assert.deepEqual(old(), [["1"], ["1"]], "not known which jobs there are");
  });

  test("no snapshot of other jobs unless the run is asked to, even if the source lacks it", () => {
    const target = replica("1", `5:${others(0)}`, "2");
    const { source: here, target: there } = planCleanup("100-9999", side("1", "2"), target, ONE);
    assert.deepEqual([here, there], [[], []]);
  });

  test("recovery points that were taken over stay until the new target has as many", () => {
    const source = { ...side("1", "2", "3", "4", "5"), tookOverAt: 103 };
    const keep = { source: 1, target: 4 };
    const removed = (target: VolumeState) => names(planCleanup(job, source, target, keep).source);
    assert.deepEqual(removed(replica("5")), ["1"], "2, 3 and 4 with 5 are four");
    const went = { ...side("1", "2", "3", "4", "5", "6"), tookOverAt: 103 };
    assert.deepEqual(names(planCleanup(job, went, replica("5", "6"), keep).source), ["1", "2", "5"]);
    assert.deepEqual(removed(replica("2", "3", "4", "5")), ["1", "2", "3", "4"], "the target has them");
    const own = { ...side("1", "2", "3", "4", "5") };
    assert.deepEqual(names(planCleanup(job, own, replica("5"), keep).source), ["1", "2", "3", "4"], "made here");
  });

  test("before a run: this job's snapshots that never arrived, and nothing when it is not clear what did", () => {
    const left = (source: VolumeState, target: VolumeState, keep = 1) =>
      names(leftovers(job, source, target, { source: keep, target: 1 }));
    assert.deepEqual(left(side("1", "2", "9:mine", `5:${others(1)}`, "3"), replica("1")), ["2", "3"]);
    assert.deepEqual(left(side("1", "2", "3", "4"), replica("1"), 3), ["2"], "three stay, the base among them");
    assert.deepEqual(left(side("1", "2"), replica("8:x")), []);
  });

  test("before a run to a target that is gone: never more than what is beyond the retention", () => {
    const left = (source: VolumeState, keep: number) =>
      names(leftovers(job, source, absent, { source: keep, target: 1 }));
    assert.deepEqual(left(side("1", "2", "3", "4", "5"), 5), []);
    assert.deepEqual(left(side("1", "2", "3", "4", "5"), 2), ["1", "2", "3"]);
    assert.deepEqual(left(side("1"), 0), [], "the newest, which a copy that was set aside has as well");
    assert.deepEqual(
      left({ ...side("1", "2", "3", "4"), tookOverAt: 101 }, 1),
      ["3"],
      "what was taken over is no piece",
    );
  });
});

/** A volume on two nodes as far as ZFS cares. Content is a number; a receive without -F refuses what ZFS refuses. */
class World {
  #id = 0;
  #order = 0;
  source: Side = { exists: true, versions: [], modified: true, replica: false };
  target: Side = { exists: false, versions: [], modified: false, replica: false };

  snapshot(of: Side, name: string): void {
    if (of.exists) of.versions.push(this.#make(name, String(++this.#id)));
  }

  receive(snapshots: readonly Snapshot[], base: Snapshot | undefined): void {
    if (base === undefined) assert.ok(!this.target.exists, "a whole volume is never received over another");
    else {
      assert.equal(
        this.target.versions.at(-1)?.id,
        base.id,
        "ZFS: most recent snapshot does not match incremental source",
      );
      assert.ok(!this.target.modified, "ZFS: destination has been modified");
    }
    this.target = {
      exists: true,
      modified: false,
      replica: true,
      versions: [...this.target.versions, ...snapshots.map((snapshot) => this.#make(snapshot.name, snapshot.id))],
    };
  }

  state(of: Side, knowsWritten: boolean): VolumeState {
    return {
      id,
      exists: of.exists,
      versions: of.versions,
      ...(of.replica ? { replicaOf: job } : {}),
      ...(knowsWritten && of.exists ? { writtenBytes: of.modified ? 1 : 0 } : {}),
    };
  }

  #make(name: string, of: string): Snapshot {
    // Wall clocks mean nothing: here they are as wrong as can be.
    this.#order += 1;
    return snapshotFixture(id, { name, id: of, order: this.#order, createdAt: (this.#order * 7919) % 1000 });
  }
}

interface Side {
  exists: boolean;
  versions: Snapshot[];
  modified: boolean;
  replica: boolean;
}

type Step =
  | "run"
  | "broken run"
  | "half run"
  | "user snapshot"
  | "other job"
  | "other job cleans"
  | "turn round"
  | "target user snapshot"
  | "target lost newest"
  | "target removed"
  | "source taken back";

const steps = fc.constantFrom<Step>(
  "run",
  "run",
  "run",
  "broken run",
  "half run",
  "user snapshot",
  "other job",
  "other job cleans",
  "turn round",
  "target user snapshot",
  "target lost newest",
  "target removed",
  "source taken back",
);

test("in any history a plan is carried out without force, loses nothing that is not the job's own, and a refusal has a cause", async () => {
  await fc.assert(
    fc.property(fc.array(steps, { maxLength: 40, size: "max" }), (history) => {
      const world = new World();
      let name = 0;
      for (const step of history) {
        if (step === "run" || step === "broken run" || step === "half run") runOnce(world, step, own(++name));
        else if (step === "user snapshot") world.snapshot(world.source, `user-${++name}`);
        else if (step === "other job") world.snapshot(world.source, others(++name));
        else if (step === "other job cleans")
          world.source.versions = world.source.versions.filter(
            (snapshot) => !snapshot.name.startsWith("quorate-100-1"),
          );
        else if (step === "target user snapshot") world.snapshot(world.target, `theirs-${++name}`);
        else if (step === "target lost newest") world.target.versions.pop();
        else if (step === "target removed")
          world.target = { exists: false, versions: [], modified: false, replica: false };
        else if (step === "source taken back") world.source.versions.pop();
        else if (world.target.exists) {
          [world.source, world.target] = [world.target, world.source];
          world.source.replica = false;
          world.source.modified = true;
          world.target.modified = false;
        }
      }
    }),
    { numRuns: 2_000 },
  );
});

function runOnce(world: World, how: Step, name: string): void {
  const before = { source: world.source.versions, target: world.target.versions };
  const [source, target] = [world.state(world.source, true), world.state(world.target, true)];
  const plan = planVolume(source, target);
  if (plan.kind === "conflict") {
    const newest = target.versions.at(-1);
    assert.ok(
      newest === undefined || !source.versions.some((snapshot) => snapshot.id === newest.id),
      `no cause: ${plan.message}`,
    );
    return;
  }
  const left = new Set(names(leftovers(job, source, target, { source: 1, target: 1 })));
  world.source.versions = world.source.versions.filter(({ id }) => !left.has(id));
  const base = plan.kind === "incremental" ? plan.base : undefined;
  const diverged =
    plan.kind === "incremental" && plan.beyond.startsWith("Keep")
      ? target.versions.slice(target.versions.findIndex((snapshot) => snapshot.id === base?.id) + 1)
      : [];
  if (plan.kind === "incremental" && plan.beyond !== "Nothing") {
    const at = world.target.versions.findIndex((snapshot) => snapshot.id === base?.id);
    world.target.versions = world.target.versions.slice(0, at + 1);
  }
  world.snapshot(world.source, name);
  if (how === "broken run") return;
  const between = [...plan.via, ...world.source.versions.slice(-1)];
  if (how === "half run" && between.length < 2) return;
  world.receive(how === "half run" ? between.slice(0, -1) : between, base);
  if (how === "half run") return;

  const sides = [world.state(world.source, true), world.state(world.target, true)] as const;
  const old = planCleanup(job, ...sides, { source: 1, target: 1 }, undefined, [job, "100-1"]);
  const remove = (of: Side, refs: readonly { id: string }[]) => {
    const gone = new Set(names(refs));
    of.versions = of.versions.filter(({ id }) => !gone.has(id));
  };
  remove(world.source, old.source);
  remove(world.target, old.target);
  const newest = world.source.versions.at(-1);
  assert.equal(world.target.versions.at(-1)?.id, newest?.id, "both sides end with the new base");
  const survive = (list: readonly Snapshot[], now: readonly Snapshot[], kept: (snapshot: Snapshot) => boolean) => {
    for (const snapshot of list.filter(kept))
      assert.ok(
        now.some((one) => one.id === snapshot.id),
        `${snapshot.name} was lost`,
      );
  };
  survive(before.source, world.source.versions, (snapshot) => !snapshot.name.startsWith("quorate-100-0"));
  survive(
    before.target,
    [...world.target.versions, ...diverged],
    (snapshot) => !snapshot.name.startsWith("quorate-100-"),
  );
}

test("neither names nor clocks decide: with any other names and times the base is the same", async () => {
  await fc.assert(
    fc.property(
      fc.uniqueArray(fc.integer({ min: 1, max: 50 }), { minLength: 1, maxLength: 12 }),
      fc.uniqueArray(fc.integer({ min: 1, max: 50 }), { maxLength: 12 }),
      fc.func(fc.integer({ min: 0, max: 2 ** 31 })),
      (here, there, mix) => {
        const plain = planVolume(side(...here.map(String)), replica(...there.map(String)));
        const disguise = (state: VolumeState, salt: string): VolumeState => ({
          ...state,
          versions: state.versions.map((snapshot) => ({
            ...snapshot,
            name: own(mix(snapshot.id, salt) % 29),
            createdAt: mix(snapshot.name),
          })),
        });
        const disguised = planVolume(
          disguise(side(...here.map(String)), "s"),
          disguise(replica(...there.map(String)), "t"),
        );
        assert.equal(disguised.kind, plain.kind);
        if (plain.kind === "incremental" && disguised.kind === "incremental")
          assert.equal(disguised.base.id, plain.base.id);
      },
    ),
  );
});

test("large blocks stay whole where only one pool can compress them", () => {
  const id = { vmid: 100, volume: "root" };
  const newest = { id: "1", name: "a", order: 1, createdAt: 0, holds: 0 };
  const side = (...abilities: string[]) => ({ id, exists: true, versions: [], abilities });
  const formTo = (target) =>
    stepsOf({ kind: "full", via: [] }, newest, side("Compressed", "LargeBlocks"), target)[0]?.form;
  assert.deepEqual([side("Compressed"), side("LargeBlocks"), side()].map(formTo), [
    "Compressed",
    "LargeBlocks",
    undefined,
  ]);
});

test("a replica of other software with data of its own is never set aside, also after a move", () => {
  const source = { ...side("7:__replicate_100-0_1__", "2"), guest: "u", tookOverAt: 101 };
  const target = side("7:__replicate_100-0_1__");
  assert.equal(planVolume(source, target).beyond, "Nothing");
  assert.equal(planVolume(source, { ...target, writtenBytes: 1 }).reason, "TargetModified");
});

test("a copy without a common snapshot is obsolete only if it is younger than the base of another volume", () => {
  const isObsolete = (added: VolumeState, first = replica("1", "2"), own = { ...side("3"), tookOverAt: 100 }) =>
    isAddedAfterBase(added, [{ ...side("1", "3"), tookOverAt: 100 }, own], [first, added]);
  assert.equal(isObsolete(replica("2")), true);
  assert.equal(isObsolete(side("2")), false, "a disk of other software");
  assert.equal(isObsolete({ ...side(), guest: "u1" }, { ...side("1"), guest: "u1" }), true, "on the former host");
  assert.equal(isObsolete({ ...replica("2"), guest: "other" }), false, "of another guest");
  assert.equal(isObsolete(replica("1", "2")), false, "it existed at the base");
  assert.equal(isObsolete(replica("1", "2"), undefined, side("3")), true, "the failover had no copy, and recreated it");
  assert.equal(isObsolete(replica("2"), replica("2")), false, "no volume has a base");
});

test("the sealed data of a failover that never started are kept as a recovery point, also where they were sent on", () => {
  const sealed = { run: 1, sequence: 9, dataTime: "", sessionId: "s", includedSessionIds: ["s"] };
  const plan = (lastStamp) => {
    const copy = side(`1:${others(1)}`, "2", `3:${others(3)}`);
    const versions = copy.versions.map((snapshot, i) => ({ ...snapshot, stamp: [undefined, sealed, lastStamp][i] }));
    const { beyond, reason } = planVolume(side(`1:${others(1)}`, "4"), { ...copy, versions, replicaOf: "100-1" });
    return beyond ?? reason;
  };
  const later = [
    { ...sealed, run: 2 },
    { run: 2, sequence: 1, dataTime: "" },
  ];
  assert.deepEqual([sealed, ...later].map(plan), ["Keep", "Diverged", "Diverged"]);
});
