import assert from "node:assert/strict";
import { test } from "node:test";
import { loseHosts, lossesNamed, type Recovery } from "./losses.ts";

const recovered = (runs: number, wasReset = true): Recovery => ({ ordered: runs - 3, runs, wasReset });
const never: Recovery = { ordered: Number.POSITIVE_INFINITY, runs: Number.POSITIVE_INFINITY, wasReset: false };

async function rowOf(...recoveries: readonly Recovery[]): Promise<string[] | undefined> {
  const left = [...recoveries];
  const losing = { losses: lossesNamed(["cut"]), runs: recoveries.length, progress: () => {} };
  return (await loseHosts(losing, async () => left.shift() ?? never))[0];
}

test("a row has the median and the worst of all runs", async () => {
  assert.deepEqual(await rowOf(recovered(19), recovered(17), recovered(18)), [
    ...["all cables cut", "yes"],
    ...["15.0", "16.0", "18.0", "19.0"],
  ]);
});

test("a row says how often the guest was not recovered, and how often the host was reset", async () => {
  assert.deepEqual(await rowOf(recovered(19), never, recovered(17)), [
    ...["all cables cut (1 of 3 not recovered)", "2 of 3"],
    ...["16.0", "-", "19.0", "-"],
  ]);
});

test("an unknown loss is refused with the known ones", () => {
  assert.throws(
    () => lossesNamed(["cut", "fire"]),
    /--losses fire: give some of cut, power, frozen, network, corosync/,
  );
});
