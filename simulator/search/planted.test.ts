/**
 * The ordinary random search finds each way in which this project once lost data, or ran a guest twice after a quorum
 * override or a restore of etcd. All take the worlds of one seed, in their order.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { share } from "../../lib/testing/long.ts";
import { DATA_DEFECTS } from "../disks/data-defects.ts";
import { LEDGER_DEFECTS } from "../ledger-defects.ts";
import { play } from "./play.ts";
import { kindFor } from "./search.ts";
import { randomPlan } from "./swarm.ts";

const SEED = Number(process.env.SEED ?? 1);
const MOST_WORLDS = 400;

/** Each defect, and the violation that must show it. */
const PLANTED = [
  ["removes-unchecked", /^data\.last-holder-removed/],
  ["lost-writes-expire", /^data\.last-holder-removed/],
  ["override-forgotten", /^guest\.runs-twice/],
  ["starts-any-data", /^data\.not-newest/],
  ["starts-any-data", /^data\.move-loses/],
  ["copies-are-equal", /^data\.not-newest/],
  ["left-disk-unknown", /^data\.(not-newest|unused|too-old)/],
  ["last-difference-unknown", /^data\.(not-newest|unused)/],
  ["copy-seems-newer", /^data\.(too-old|loss-not-shown)/],
  ["no-last-difference", /^data\.not-sent/],
  ["ledger-forgotten", /^guest\.runs-twice/],
  ["mirror-forgotten", /^(guest\.runs-twice|data\.(too-old|loss-not-shown))/],
  ["runs-forgotten", /^data\.(not-newest|too-old|loss-not-shown)/],
  ["copy-counts-as-run", /^data\.(not-newest|too-old|loss-not-shown)/],
] as const;

for (const [defect, kind] of share(PLANTED, {})) {
  test(`the search finds ${defect} by ${kind.source}`, async (t) => {
    const before = process.cpuUsage();
    for (let index = 0; index < MOST_WORLDS; index += 1) {
      const plan = randomPlan(kindFor(defect), SEED, index);
      const { violation } = await play({ ...plan, defect });
      if (violation === undefined || !kind.test(violation.kind)) continue;
      const { user, system } = process.cpuUsage(before);
      const seconds = Math.round((user + system) / 1e6);
      t.diagnostic(`seed ${SEED}, ${index + 1} worlds, ${seconds} s of CPU: ${violation.text}`);
      assert.equal((await play(plan)).violation, undefined);
      return;
    }
    assert.fail(`not in ${MOST_WORLDS} worlds of seed ${SEED}`);
  });
}

test("each defect that loses data is searched for", () => {
  const searched = PLANTED.map(([defect]) => defect);
  assert.deepEqual(
    Object.keys({ ...DATA_DEFECTS, ...LEDGER_DEFECTS }).filter((defect) => !searched.includes(defect)),
    [],
  );
});
