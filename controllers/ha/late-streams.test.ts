import assert from "node:assert/strict";
import { it } from "node:test";
import { leaseHolder } from "../../lib/kube/index.ts";
import { MemoryLab } from "./testing/memory-lab.ts";

/** @returns seconds from the cut of n1 until its Lease is taken; undefined: not within a minute */
async function cut(meanwhile: (lab: MemoryLab, second: number) => Promise<void> = async () => {}) {
  const lab = await new MemoryLab().start();
  await lab.answer("web", "n1");
  await lab.pass(2);
  lab.members = ["n2", "n3"];
  for (let second = 1; second <= 60; second += 1) {
    lab.meanwhile = () => meanwhile(lab, second);
    await lab.pass(1);
    const lease = await lab.lease("n1");
    if (lease === undefined || leaseHolder(lease) !== "n1/boot") return second;
  }
  return undefined;
}

it("a node that has rejoined is not fenced, even if the Lease watch lags", async () => {
  const taken = await cut();
  assert.ok(taken !== undefined && taken > 15, `after ${taken} s`);
  const back = await cut(async (lab, second) => {
    if (second !== taken) return;
    // Its agent has not renewed yet: only the other nodes report it as a member.
    lab.members = ["n1", "n2", "n3"];
    await lab.clock.advance(10);
    for (const node of ["n2", "n3"]) await lab.renew(node);
  });
  assert.equal(back, undefined);
});
