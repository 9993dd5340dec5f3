import assert from "node:assert/strict";
import { describe, test } from "node:test";
import type { FenceOutcome } from "../../../crds/index.ts";
import { fc } from "../../../lib/testing/properties.ts";
import { type FenceNeed, type GivenOrder, nextFenceOrder } from "./fence-order.ts";

const need: FenceNeed = {
  boot: "n1/boot@3",
  renewTime: "t",
  levels: [1, 3],
  devices: [{ level: 1 }, { level: 3 }],
  agents: ["n2", "n4"],
};

/** A leader that issues fence orders and receives scripted results. */
class Leader {
  given: GivenOrder | undefined;
  now = 0;
  #uids = 0;

  step(outcome?: FenceOutcome, changes: Partial<FenceNeed> = {}): string {
    const next = nextFenceOrder(this.given, outcome, { ...need, ...changes }, `u${this.#uids}`, this.now);
    if (next?.order.uid !== this.given?.order.uid) this.#uids += 1;
    this.given = next;
    return next === undefined ? "nothing" : `${next.order.uid} ${next.order.nodeName} level ${next.order.level}`;
  }

  pass(milliseconds: number): this {
    this.now += milliseconds;
    return this;
  }
}

describe("the order to switch a lost host off", () => {
  test("goes through the levels, then to another agent after a pause", () => {
    const leader = new Leader();
    assert.equal(leader.step(), "u0 n2 level 1");
    assert.equal(leader.pass(5_000).step(), "u0 n2 level 1", "it waits for the answer");
    assert.equal(leader.step("Failed"), "u1 n2 level 3");
    assert.equal(leader.step("Failed"), "u1 n2 level 3");
    assert.equal(leader.given?.order.failures, 1, "all levels have failed once");
    assert.equal(leader.pass(14_000).step("Failed"), "u1 n2 level 3");
    assert.equal(leader.pass(1_000).step("Failed"), "u2 n4 level 1");
  });

  test("goes to another agent under a new uid when it is not answered in time, or the agent is lost", () => {
    const leader = new Leader();
    leader.step();
    assert.equal(leader.pass(64_999).step(), "u0 n2 level 1");
    assert.equal(leader.pass(1).step(), "u1 n4 level 1");
    assert.equal(leader.step(undefined, { agents: ["n3", "n5"] }), "u2 n5 level 1");
    assert.equal(leader.step(undefined, { agents: [] }), "nothing");
  });

  test("stays when the host is off, and starts over for its next boot, or when it has renewed its Lease", () => {
    const leader = new Leader();
    leader.step();
    assert.equal(leader.pass(1_000_000).step("Off", { agents: [] }), "u0 n2 level 1");
    assert.equal(leader.step("Off", { renewTime: "later" }), "u1 n2 level 1");
    assert.equal(leader.step("Off", { renewTime: "later", boot: "n1/next@4" }), "u2 n2 level 1");
  });

  test("carries on the count of failures that an earlier leader has written", () => {
    const leader = new Leader();
    leader.step(undefined, { failures: 2 });
    assert.equal(leader.given?.order.failures, 2);
  });

  test("is not retried after a manual fence has failed", () => {
    const { renewTime: _, ...byHand } = need;
    const order = { uid: "u0", nodeName: "n2", level: 3, boot: need.boot, failures: 0 };
    const last = nextFenceOrder({ order, since: 0 }, "Failed", byHand, "u1", 0);
    assert.equal(last?.order.failures, 1);
    assert.equal(nextFenceOrder(last, "Failed", byHand, "u1", 1_000_000), last);
  });

  const anyStep = fc.record({
    outcome: fc.constantFrom<FenceOutcome | undefined>(undefined, "Failed", "Off"),
    agents: fc.subarray(["n2", "n3", "n4"]),
    levels: fc.subarray([1, 2, 5]),
    renewTime: fc.constantFrom(undefined, "a", "b"),
    milliseconds: fc.nat(60_000),
  });

  test("in any history: one uid is one order, given to an agent that is there, and what is off stays off", async () => {
    await fc.assert(
      fc.property(fc.array(anyStep, { maxLength: 30 }), (steps) => {
        const orders = new Map<string, string>();
        const leader = new Leader();
        for (const { outcome, milliseconds, renewTime, ...given } of steps) {
          const before = leader.given;
          const { renewTime: _, ...boot } = need;
          leader.pass(milliseconds);
          const wanted = { ...boot, ...given, ...(renewTime === undefined ? {} : { renewTime }) };
          const next = nextFenceOrder(before, outcome, wanted, `u${orders.size}`, leader.now);
          leader.given = next;
          if (next === undefined) continue;
          const { failures: __, ...order } = next.order;
          assert.equal(next.order.renewTime, renewTime, "it is for the Lease as it is now");
          assert.equal(orders.get(order.uid) ?? JSON.stringify(order), JSON.stringify(order), "one uid, one order");
          if (!orders.has(order.uid)) {
            assert.ok(given.agents.includes(order.nodeName) && given.levels.includes(order.level));
            const wasOff = before !== undefined && outcome === "Off" && before.order.renewTime === renewTime;
            assert.ok(!wasOff, "a host that is off is not switched off again");
          }
          orders.set(order.uid, JSON.stringify(order));
        }
      }),
    );
  });

  test("reaches every agent with every level in the end, whatever fails", () => {
    const leader = new Leader();
    const tried = new Set<string>();
    for (let step = 0; step < 40; step += 1)
      tried.add(
        leader
          .pass(15_000)
          .step("Failed")
          .replace(/^u\d+ /, ""),
      );
    assert.deepEqual([...tried].sort(), ["n2 level 1", "n2 level 3", "n4 level 1", "n4 level 3"]);
  });
});

test("an order stands for as long as the slowest device of its level may take", () => {
  const slow = { devices: [{ level: 1 }, { level: 1, timeoutSeconds: 20 }, { level: 3, timeoutSeconds: 60 }] };
  const leader = new Leader();
  leader.step(undefined, slow);
  assert.equal(leader.pass(124_000).step(undefined, slow), "u0 n2 level 1");
  assert.equal(leader.pass(1_000).step(undefined, slow), "u1 n4 level 1");
});
