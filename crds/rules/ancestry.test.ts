import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { fc } from "../../lib/testing/properties.ts";
import { branchFrom, compare, type DataState, isAncestry, isFurther, supersedes } from "./ancestry.ts";

interface Known {
  readonly state: DataState;
  readonly writes: ReadonlySet<number>;
  /** How many branches precede its own. */
  readonly depth: number;
}

/** Each step is one run from an earlier state. Run numbers follow only that state's, as after an etcd restore. */
const trees = fc
  .array(fc.record({ from: fc.nat(), isLatest: fc.boolean(), stays: fc.boolean(), snapshots: fc.nat(2) }), {
    minLength: 1,
    maxLength: 24,
    size: "max",
  })
  .map((steps) => {
    const all: Known[] = [];
    const ownDisks = new Set<Known | undefined>();
    for (const [index, { from, isLatest, stays, snapshots }] of steps.entries()) {
      const base = all.at(isLatest ? -1 : from % all.length);
      const continues = stays && ownDisks.delete(base);
      const ancestry = (continues && base?.state.ancestry) || branchFrom(base?.state, (index + 1) / 100);
      const [run, depth] = [(base?.state.run ?? 0) + 1, (base?.depth ?? -1) + Number(!continues)];
      const writes = new Set(base?.writes);
      for (let sequence = 1; sequence <= snapshots + 1; sequence++) {
        const state = { run, ancestry, sequence: sequence > snapshots ? 0 : sequence };
        all.push({ state, depth, writes: new Set(writes.add(all.length)) });
      }
      ownDisks.add(all.at(-1));
    }
    return all;
  });

function forAllPairs(check: (a: Known, b: Known) => void): void {
  const property = fc.property(trees, (all) => {
    for (const a of all) for (const b of all) check(a, b);
  });
  void fc.assert(property, { numRuns: 40 });
}

function truth({ writes: a }: Known, { writes: b }: Known) {
  if (a.isSubsetOf(b)) return b.isSubsetOf(a) ? "Same" : "Ancestor";
  return b.isSubsetOf(a) ? "Descendant" : "Diverged";
}

describe("compare, on random trees", () => {
  it("agrees with the writes, and is unknown only if a list was cut", () =>
    forAllPairs((a, b) => {
      const relation = compare(a.state, b.state);
      if (relation === "Unknown") assert.ok(Math.max(a.depth, b.depth) >= 6);
      else assert.equal(relation, truth(a, b));
      assert.ok(isAncestry(a.state.ancestry));
    }));

  it("lets no data supersede a later write", () =>
    forAllPairs((a, b) => {
      if (supersedes(a.state, b.state)) assert.ok(Math.max(...a.writes) >= Math.max(...b.writes));
    }));

  it("prefers a descendant, even if its list no longer reaches the ancestor", () =>
    forAllPairs((a, b) => {
      if (truth(a, b) === "Descendant") assert.ok(isFurther(a.state, b.state) && !isFurther(b.state, a.state));
    }));
});

describe("compare", () => {
  const failedOver = { run: 7, sequence: 3, ancestry: "x@5.10,y" };

  it("places a stamp without ancestry by its run", () => {
    const relations = [
      { run: 5, sequence: 10 },
      { run: 5, final: true },
      { run: 6, sequence: 1 },
      { run: 7, sequence: 4 },
      {},
    ].map((state) => compare(state, failedOver));
    assert.deepEqual(relations, ["Ancestor", "Diverged", "Unknown", "Descendant", "Unknown"]);
    assert.ok(supersedes(failedOver, { run: 6, sequence: 1 }) && supersedes({ run: 8, sequence: 1 }, failedOver));
  });

  it("puts sealed data between the snapshots of their session and the later ones", () => {
    const at = (sequence: number, more: DataState) => ({ run: 5, sequence, ancestry: "x", ...more });
    const sealed = at(11, { sessionId: "s", includedSessionIds: ["s"] });
    const [within, later] = [at(90, { sessionId: "s" }), at(11, { includedSessionIds: ["s"] })];
    assert.deepEqual([compare(within, sealed), compare(later, sealed)], ["Ancestor", "Descendant"]);
    assert.equal(compare(later, { run: 6, sequence: 0, ancestry: branchFrom(sealed, 0.5) }), "Diverged");
  });

  it("gives up the end of a failed run, but no later run", () => {
    assert.ok(supersedes(failedOver, { run: 5, final: true, ancestry: "x" }));
    assert.ok(!supersedes(failedOver, { run: 6, final: true, ancestry: "x" }));
  });

  it("prefers the guest's branch to a higher run of another", () => {
    const abandoned = { run: 9, final: true, ancestry: "x" };
    assert.ok(isFurther(failedOver, abandoned, { ...failedOver, run: 10 }));
    assert.ok(isFurther(abandoned, failedOver, { ...abandoned, run: 10 }));
    assert.ok(isFurther(failedOver, { ...abandoned, ancestry: "unrelated" }, { ...failedOver, run: 10 }));
  });

  it("accepts only a bounded list from a disk or a peer", () => {
    for (const bad of ["", "x@1", "x@1,y@", "X", `${"x@1,".repeat(6)}y`, 5]) assert.ok(!isAncestry(bad), `${bad}`);
  });
});
