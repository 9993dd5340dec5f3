import assert from "node:assert/strict";
import { join } from "node:path";
import { describe, it } from "node:test";
import type { ClusterNode, FenceProof } from "../../crds/index.ts";
import { palette } from "../shared/palette.ts";
import { savedObjects } from "../shared/saved-objects.ts";
import { checkFence } from "./prove.ts";
import { showProof } from "./show-proof.ts";

const saved = join(import.meta.dirname, "../testdata/failover.yaml");

function lost(change: (proof: FenceProof) => void = () => undefined, by = "Watchdog"): ClusterNode {
  const node = savedObjects(saved).find(({ kind }) => kind === "ClusterNode") as ClusterNode;
  const record = node.status?.fence?.lastFence;
  assert.ok(record?.proof);
  record.by = by;
  change(record.proof);
  return node;
}

const holds = (change?: (proof: FenceProof) => void, by?: string) => checkFence(lost(change, by))?.holds;

/** Every number of a record, with its path. */
function numbersIn(value: unknown, path: readonly string[] = []): (readonly string[])[] {
  if (typeof value === "number") return [path];
  if (typeof value !== "object" || value === null) return [];
  return Object.entries(value).flatMap(([key, inner]) => numbersIn(inner, [...path, key]));
}

function put(proof: FenceProof, path: readonly string[], value: number | undefined): void {
  // biome-ignore lint/suspicious/noExplicitAny: a path into any object
  const owner = path.slice(0, -1).reduce<any>((object, key) => object[key], proof);
  owner[path.at(-1) ?? ""] = value;
}

describe("the proof of a fence", () => {
  it("is one sentence for each step, with its numbers", () => {
    const check = checkFence(lost());
    assert.ok(check);
    assert.equal(
      showProof(check, { colours: palette(false) }),
      `n1 was fenced at 2026-01-01T00:01:15Z (Watchdog)

 1  ok     A host that no majority reaches is reset by its watchdog after at most D + F + W = 3500 + 1000 + 10250 = 14750 ms. S = 15281 ms covers that, also when clocks differ by 0.1 %.
 2  ok     n2 (1 vote) had received nothing from n1 for 15500 ms >= S = 15281 ms. Its report was 0 ms old, of the membership 1.3 (n2, n3).
 3  ok     n3 (1 vote) had received nothing from n1 for 15500 ms >= S = 15281 ms. Its report was 0 ms old, of the membership 1.3 (n2, n3).
 4  ok     Together they had 2 of 3 votes, more than half.
 5  ok     The Lease of n1 had not changed for 16250 ms >= L = 14780 ms. n1/n1-boot-1 held it under epoch 2.
 6  ok     The fence gate of the controllers accepts this record.

The proof holds.
`,
    );
  });

  it("fails when any number that it needs is changed to its disadvantage, or is missing", () => {
    const forPeople = new Set(["epoch", "ageMilliseconds"]);
    /** For people, or needed only for a proof by membership. Reports that were just seen are fresh by any measure. */
    const idle = new Set([
      ...forPeople,
      "missingSinceMilliseconds",
      "missingUntilMilliseconds",
      "reportFreshnessMilliseconds",
    ]);
    const paths = numbersIn(lost().status?.fence?.lastFence?.proof);
    assert.ok(paths.length > 20);
    for (const path of paths) {
      const name = path.at(-1) ?? "";
      const fails = [0, 1e9].some((value) => holds((proof) => put(proof, path, value)) === false);
      assert.equal(fails, !idle.has(name), path.join("."));
      // Without contactMilliseconds, the host may keep petting without contact.
      if (!forPeople.has(name))
        assert.equal(
          holds((proof) => put(proof, path, undefined)),
          false,
          `${path.join(".")} is missing`,
        );
    }
  });

  it("fails when a vote is missing, or a membership has the node, and says which step", () => {
    const changes: readonly [RegExp, (proof: FenceProof) => void][] = [
      [/had 1 of 3 votes, not more than half/, ({ memberships }) => void memberships?.[0]?.reports.pop()],
      [/report of n2 .* does not count/, ({ memberships }) => void memberships?.[0]?.members.push("n1")],
      [/report of n3 .* does not count/, ({ memberships }) => void memberships?.[0]?.members.pop()],
      [/had 0 of 3 votes/, (proof) => void delete proof.memberships],
      [/wait was too short/, (proof) => put(proof, ["timings", "watchdogMilliseconds"], 10_500)],
      [/not changed for 14779 ms < L = 14780 ms/, (proof) => put(proof, ["lease", "unchangedMilliseconds"], 14_779)],
    ];
    for (const [says, change] of changes) {
      const check = checkFence(lost(change));
      assert.ok(check !== undefined && !check.holds);
      const failed = check.steps.filter((step) => !step.holds).map((step) => step.says);
      assert.match(failed.join("\n"), says);
      assert.match(
        showProof(check, { colours: palette(false) }),
        /FAILS .*\n\nThe proof does not hold: see steps? \d/s,
      );
    }
  });

  it("relies on a confirmation where nothing was proven by time", () => {
    const bare = (proof: FenceProof) => {
      delete proof.timings;
      delete proof.memberships;
    };
    const released = (proof: FenceProof) => {
      bare(proof);
      delete proof.lease.holder;
    };
    assert.match(checkFence(lost(released, "Released"))?.steps[0]?.says ?? "", /had released it/);
    assert.equal(holds(released, "Released"), true);
    assert.equal(holds(bare, "Released"), false, "somebody held it");
    assert.match(
      checkFence(lost(bare, "ByHand"))?.steps[0]?.says ?? "",
      /^An administrator confirmed .* n1\/n1-boot-1/,
    );
    assert.equal(holds(bare, "ByHand"), true);
    assert.match(checkFence(lost(bare, "ipmi"))?.steps[0]?.says ?? "", /^The fence device "ipmi" confirmed/);
    assert.equal(holds(bare), false, "a watchdog proves nothing without times");
  });

  it("is missing where the node was never fenced", () => {
    const node = lost();
    delete node.status?.fence;
    assert.equal(checkFence(node), undefined);
  });
});
