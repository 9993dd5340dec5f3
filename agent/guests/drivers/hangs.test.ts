import assert from "node:assert/strict";
import { test } from "node:test";
import { Hangs } from "./hangs.ts";

const HANGS = { state: "Unknown", unresponsive: "Hangs" };

/** Observes once in each step. @returns the second at which the guest is to be killed */
function killedAt(statusAt, { context = {}, step = 1, hangs = new Hangs() } = {}) {
  for (let second = 0; second <= 1000; second += step) {
    const told = new Map([["web1", statusAt(second)]]);
    if (hangs.observe(told, second * 1000, () => ({ isMigrating: false, ...context })).overdue.length > 0)
      return second;
  }
  return undefined;
}

test("a hung QEMU is killed after three minutes, and after ten during a live migration", () => {
  assert.equal(
    killedAt(() => HANGS),
    180,
  );
  assert.equal(
    killedAt(() => HANGS, { context: { isMigrating: true } }),
    600,
  );
});

test("an answer, or a wait for the host, restarts the count", () => {
  for (const status of [{ state: "Paused" }, { state: "Unknown" }, { state: "Unknown", unresponsive: "Waits" }])
    assert.equal(
      killedAt((second) => (second === 100 ? status : HANGS)),
      281,
    );
});

test("neither a spared guest nor the time of a stalled agent counts", () => {
  assert.equal(
    killedAt(() => HANGS, { context: { spared: "its storage has failed" } }),
    undefined,
  );
  assert.equal(
    killedAt(() => HANGS, { step: 200 }),
    undefined,
  );
});

test("the guest is Unresponsive at once, and has crashed from the kill until its next start", () => {
  const hangs = new Hangs();
  const faultOf = (...told) => hangs.observe(new Map(told), 0, () => ({})).states.get("web1")?.fault?.reason;
  assert.equal(faultOf(["web1", HANGS]), "Unresponsive");
  assert.equal(faultOf(), undefined, "it has ended by itself");
  killedAt(() => HANGS, { hangs });
  assert.equal(faultOf(), "Hung");
  hangs.forget("web1");
  assert.equal(faultOf(), undefined);
});
