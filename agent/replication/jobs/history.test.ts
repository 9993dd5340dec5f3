import assert from "node:assert/strict";
import { test } from "node:test";
import { LONG } from "../../../lib/testing/long.ts";
import { fc } from "../../../lib/testing/properties.ts";
import { ANY_NODE, BaseTracker, markUpdates, type Snapshot, type VolumeState } from "../../storage/drivers/index.ts";
import { snapshotFixture } from "../../storage/drivers/testing/snapshot-fixture.ts";
import { leftovers, planCleanup } from "./cleanup-plan.ts";
import { planVolume } from "./planner.ts";

/**
 * Models one volume's snapshots on four nodes. A run follows the same plans as `replicate`, and can be interrupted
 * after each step.
 */
interface Node {
  readonly name: string;
  exists: boolean;
  versions: Snapshot[];
  /** The job that brought the copy; none: the node's own disk. */
  replicaOf?: string | undefined;
  /** The sender of an unfinished first copy. If that node dies, the copy must be restarted by hand. */
  begunBy?: string | undefined;
  /** The sender of a complete but unacknowledged first copy. If that node dies, no other knows of the copy. */
  unheardBy?: string | undefined;
  /** Written to after its newest snapshot. */
  modified: boolean;
  /** By job: the snapshots left by runs that were interrupted before cleanup. The next cleanup removes as many. */
  readonly untidy: Map<string, number>;
  tookOverAt?: number;
  down: boolean;
}

const NAMES = ["n1", "n2", "n3", "n4"] as const;
type Name = (typeof NAMES)[number];
const JOBS = ["100-0", "100-1", "100-2"] as const;
/** The job id for moves to nodes that no job targets. */
const MOVE = "100-9999";
const id = { vmid: 100, volume: "root" };

class World {
  readonly nodes = new Map(NAMES.map((name) => [name, node(name)] as const));
  owner: Name = "n1";
  /** Each job's target, as configured or after a reversal. */
  readonly targets = new Map<string, Name>([
    ["100-0", "n2"],
    ["100-1", "n3"],
  ]);
  readonly setAside: string[] = [];
  /** The nodes that have received a copy, as in the jobs' `status.copies`. */
  readonly known = new Set<string>();
  takeOvers = 0;
  #next = 0;

  constructor() {
    Object.assign(this.at("n1"), { exists: true, modified: true });
  }

  at(name: Name): Node {
    const found = this.nodes.get(name);
    assert.ok(found);
    return found;
  }

  /** @param until the step after which the run is interrupted. @returns whether the target has the new snapshot */
  run(job: string, to: Name, until = Number.POSITIVE_INFINITY): boolean {
    const [source, target] = [this.at(this.owner), this.at(to)];
    if (to === this.owner || target.down) return false;
    let steps = 0;
    const continues = () => ++steps <= until;
    const counts = (name: string) => name !== source.name && name !== target.name;
    const others = { counts, mayHave: [...this.targets.values(), ...this.known] };
    const plan = planVolume(state(source), state(target), others);
    if (plan.kind === "conflict") {
      // Only a copy with its own writes blocks a run. It is set aside by hand, and then sent in full.
      assert.ok(
        target.replicaOf === undefined || isForlorn(target, source),
        `${job} to ${to}: ${plan.reason}\n${plan.message}`,
      );
      this.setAside.push(to);
      Object.assign(target, {
        exists: false,
        versions: [],
        replicaOf: undefined,
        begunBy: undefined,
        unheardBy: undefined,
        modified: false,
      });
      // It cannot resume its partial sends to other nodes.
      for (const other of this.nodes.values()) {
        if (other.begunBy === to) other.begunBy = "set aside";
        if (other.unheardBy === to) other.unheardBy = "set aside";
      }
      return false;
    }
    const keep = { source: 1, target: 1 };
    const left = new Set(leftovers(job, state(source), state(target), keep, others).map((snapshot) => snapshot.id));
    source.versions = source.versions.filter((snapshot) => !left.has(snapshot.id));
    if (plan.kind === "incremental" && plan.beyond !== "Nothing") {
      const at = target.versions.findIndex((snapshot) => snapshot.id === plan.base.id);
      target.versions = target.versions.slice(0, at + 1);
      if (plan.beyond === "Keep") Object.assign(target, { replicaOf: job, modified: false });
    }
    if (!continues()) return false;
    const made = snapshot(
      `quorate-${job}-20261121T${String(++this.#next).padStart(6, "0")}Z`,
      String(this.#next),
      this.#next,
    );
    source.versions.push(made);
    source.modified = true;
    if (!continues()) return false;
    let base = plan.kind === "incremental" ? plan.base : undefined;
    const sent = [...plan.via, made];
    const storage = { mark: (_, marks) => store(source, marks) };
    const baseTracker = new BaseTracker({ storage, volume: id, job, source: source.name, target: to, others });
    void baseTracker.begins(
      state(source),
      base,
      sent.map((one) => ({ to: one })),
      base?.name,
    );
    for (const one of sent) {
      if (base === undefined) assert.ok(!target.exists);
      else assert.equal(target.versions.at(-1)?.id, base.id, "ZFS: does not match incremental source");
      Object.assign(target, { exists: true, replicaOf: job, modified: false });
      target.versions.push(snapshot(one.name, one.id, ++this.#next));
      for (const { untidy } of one === made ? [source, target] : [target]) untidy.set(job, (untidy.get(job) ?? 0) + 1);
      if (plan.kind === "full") target.begunBy = source.name;
      if (one === made && target.begunBy !== undefined)
        Object.assign(target, { begunBy: undefined, unheardBy: source.name });
      base = one;
      if (one === made) {
        // As `BaseTracker.marksFor`: the first mark of a node replaces its old ones.
        const told = new Set([ANY_NODE]);
        for (const { id: of, newestOn = [] } of source.versions) {
          for (const name of newestOn.filter((each) => each === ANY_NODE || counts(each))) {
            mark(target, name, of, told.has(name));
            told.add(name);
          }
        }
        mark(target, source.name, made.id);
      }
      if (!continues()) return one === made;
    }
    mark(source, target.name, made.id);
    this.known.add(target.name);
    target.unheardBy = undefined;
    this.known.delete(source.name);
    if (!continues()) return true;
    const old = planCleanup(job, state(source), state(target), keep, others, [...this.targets.keys()]);
    remove(target, old.target);
    target.untidy.clear();
    if (!continues()) return true;
    remove(source, old.source);
    source.untidy.delete(job);
    return true;
  }

  /** Moves the guest with a final sync, as `migrate` does. */
  move(to: Name): void {
    const from = this.owner;
    const job = [...this.targets].find(([, target]) => target === to)?.[0] ?? MOVE;
    if (!this.run(job, to)) return;
    this.at(from).modified = false;
    this.#takeOver(to);
    this.#turn(from);
  }

  /** The owner dies, and the guest is recovered from the copy on another node. */
  failOver(to: Name): void {
    const from = this.owner;
    const target = this.at(to);
    if (to === from || target.down || target.replicaOf === undefined || target.begunBy !== undefined) return;
    this.at(from).down = true;
    this.#takeOver(to);
    this.#turn(from);
  }

  #takeOver(to: Name): void {
    const newest = this.at(to).versions.at(-1);
    assert.ok(newest);
    for (const snapshot of this.at(to).versions) mark(this.at(to), ANY_NODE, snapshot.id);
    this.takeOvers += 1;
    const now = { replicaOf: undefined, unheardBy: undefined, modified: true, tookOverAt: newest.order };
    Object.assign(this.at(to), now);
    this.owner = to;
  }

  #turn(from: Name): void {
    for (const [job, target] of this.targets) {
      if (target !== this.owner) continue;
      const free = [from, ...NAMES].find((name) => name !== this.owner && ![...this.targets.values()].includes(name));
      if (free === undefined) this.targets.delete(job);
      else this.targets.set(job, free);
    }
  }
}

const step = fc.oneof(
  { weight: 6, arbitrary: fc.record({ kind: fc.constant("run" as const), job: fc.constantFrom(...JOBS) }) },
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constant("broken run" as const),
      job: fc.constantFrom(...JOBS),
      until: fc.integer({ min: 0, max: 7 }),
    }),
  },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant("move" as const), to: fc.constantFrom(...NAMES) }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant("failover" as const), to: fc.constantFrom(...NAMES) }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant("returns" as const), to: fc.constantFrom(...NAMES) }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant("goes" as const), to: fc.constantFrom(...NAMES) }) },
  {
    weight: 1,
    arbitrary: fc.record({
      kind: fc.constant("new target" as const),
      job: fc.constantFrom(...JOBS),
      to: fc.constantFrom(...NAMES),
    }),
  },
);

test("wherever the guest has been, every copy can be updated incrementally, and the snapshots kept for that are bounded", async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 60, size: "max" }), (history) => {
      const world = new World();
      for (const one of history) {
        if (one.kind === "run" || one.kind === "broken run") {
          const to = world.targets.get(one.job);
          if (to !== undefined) world.run(one.job, to, one.kind === "run" ? undefined : one.until);
        } else if (one.kind === "move") world.move(one.to);
        else if (one.kind === "failover") world.failOver(one.to);
        else if (one.kind === "returns") world.at(one.to).down = false;
        else if (one.kind === "goes" && one.to !== world.owner) world.at(one.to).down = true;
        else if (one.kind === "new target" && one.to !== world.owner && ![...world.targets.values()].includes(one.to))
          world.targets.set(one.job, one.to);
      }
      everyCopyContinues(world);
      // The newest of each job and of the move, two for each other node (confirmed and possible), and one base.
      const needed = JOBS.length + 1 + 2 * (NAMES.length - 1) + 1;
      // And each time that the guest changed its node, what its jobs and the move had sent last: until all were sent
      // to.
      const atChange = JOBS.length + 1;
      for (const { name, versions, untidy } of world.nodes.values())
        assert.ok(
          versions.length <= [...untidy.values()].reduce((a, b) => a + b, needed + atChange * world.takeOvers),
          `${name} keeps ${versions.length} snapshots after ${world.takeOvers} changes`,
        );
      sendToAll(world);
      const kept = world.at(world.owner).versions.length;
      assert.ok(kept <= needed, `${world.owner} keeps ${kept} snapshots after all were sent to`);
    }),
    { numRuns: LONG ? 10_000 : 500 },
  );
});

test("a guest that went n1, n2, n1, n3, n1 leaves n2 a base in common", () => {
  const world = new World();
  world.targets.delete("100-1");
  assert.ok(world.run("100-0", "n2"));
  for (const to of ["n2", "n1", "n3", "n1"] as const) world.move(to);
  assert.equal(world.owner, "n1");
  assert.equal(planVolume(state(world.at("n1")), state(world.at("n2"))).kind, "incremental");
});

test("a run is interrupted after a snapshot that its job once made for another node: the copy stays incremental", () => {
  const world = new World();
  world.run("100-0", "n2");
  world.run("100-1", "n3");
  world.run("100-0", "n4");
  assert.ok(!world.run("100-0", "n2", 3));
  world.run("100-0", "n4");
  everyCopyContinues(world);
});

for (const last of ["n2", "n3"] as const) {
  test(`${last} was synced last, the guest is recovered on n2: the job to n3 continues from there`, () => {
    const world = new World();
    for (const to of last === "n2" ? (["n3", "n2"] as const) : (["n2", "n3", "n2", "n3"] as const))
      assert.ok(world.run(to === "n2" ? "100-0" : "100-1", to));
    world.failOver("n2");
    const plan = planVolume(state(world.at("n2")), state(world.at("n3")));
    assert.ok(plan.kind === "incremental", plan.kind === "conflict" ? plan.message : "");
    assert.equal(plan.beyond, last === "n2" ? "Nothing" : "Keep");
    assert.ok(world.run("100-1", "n3"));
  });
}

/** Repeats until conflicting data are set aside and every node knows the others' snapshots. */
function sendToAll(world: World): void {
  for (const node of world.nodes.values()) node.down = false;
  for (let round = 0; round < 5; round += 1)
    for (const to of NAMES) {
      const job = [...world.targets].find(([, target]) => target === to)?.[0] ?? MOVE;
      if (to !== world.owner) world.run(job, to);
    }
}

/** For each node that the owner could copy to, and for each that could be the owner next. */
function everyCopyContinues(world: World): void {
  for (const from of world.nodes.values()) {
    if (from.name !== world.owner && (from.replicaOf === undefined || from.begunBy !== undefined)) continue;
    // Nobody knows of it, so nothing is kept elsewhere for its sake: what it is refused is set aside by hand.
    if (from.name !== world.owner && isForlorn(from, world.at(world.owner))) continue;
    for (const to of world.nodes.values()) {
      if (to === from || !to.exists || !from.exists) continue;
      // A node's own disks are not a copy: they are set aside by hand, or used as a base.
      if (to.name === world.owner || to.replicaOf === undefined || isForlorn(to, from)) continue;
      const source =
        from.name === world.owner ? state(from) : { ...state(from), tookOverAt: from.versions.at(-1)?.order ?? 0 };
      const plan = planVolume(source, state(to));
      assert.ok(
        plan.kind === "incremental",
        `from ${from.name} to ${to.name}: ${plan.kind === "conflict" ? plan.message : plan.kind}`,
      );
    }
  }
}

/** Whether another node left an unfinished or unacknowledged first copy, which must be set aside by hand. */
function isForlorn({ begunBy, unheardBy }: Node, source: Node): boolean {
  return [begunBy, unheardBy].some((by) => by !== undefined && by !== source.name);
}

function node(name: Name): Node {
  return { name, exists: false, versions: [], replicaOf: undefined, modified: false, untidy: new Map(), down: false };
}

function snapshot(name: string, of: string, order: number): Snapshot {
  return snapshotFixture(id, { name, id: of, order, holds: 1 });
}

function state({ exists, versions, replicaOf, modified, tookOverAt }: Node): VolumeState {
  return {
    id,
    exists,
    versions,
    writtenBytes: modified ? 1 : 0,
    ...(replicaOf === undefined ? {} : { replicaOf }),
    ...(tookOverAt === undefined ? {} : { tookOverAt }),
  };
}

function mark(on: Node, name: string, of: string | undefined, also = name === ANY_NODE): void {
  if (!on.versions.some((one) => one.id === of)) return;
  on.versions = on.versions.map((one) => {
    const stay = (one.newestOn ?? []).filter((each) => each !== name || (also && one.id !== of));
    const newestOn = one.id === of ? [...stay, name] : stay;
    const { newestOn: _, ...rest } = one;
    return newestOn.length === 0 ? rest : { ...rest, newestOn };
  });
}

function store(on: Node, marks): void {
  const changes = new Map(markUpdates(on.versions, marks).map(({ version, newestOn }) => [version, newestOn]));
  on.versions = on.versions.map((one) => (changes.has(one) ? { ...one, newestOn: changes.get(one) } : one));
}

function remove(on: Node, refs: readonly { id: string }[]): void {
  const gone = new Set(refs.map((snapshot) => snapshot.id));
  on.versions = on.versions.filter((snapshot) => !gone.has(snapshot.id));
}
