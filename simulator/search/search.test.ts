/**
 * The fault search finds nothing where nothing is broken, and finds each known defect that is planted: a search that
 * misses one of those would prove nothing. The same worlds every time; `quorate search --seed` plays others.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { GuestLocks, OPERATIONS } from "../../agent/runtime/index.ts";
import { LONG } from "../../lib/testing/long.ts";
import { readScenario } from "../scenario.ts";
import { simulate } from "../world.ts";
import { crashPlans } from "./crashes.ts";
import { scenarioOf } from "./plan.ts";
import { play, play as playHere } from "./play.ts";
import { search, search as searchHere } from "./search.ts";
import { KINDS, randomPlan } from "./swarm.ts";

/** `make search` runs for 20 minutes, with a new seed. */
const FAULTS = LONG ? 1500 : 50;
const SEED = 20260129;

test(`all invariants hold through ${FAULTS} random faults`, async () => {
  const { found, totals } = await search({ seed: SEED, faults: FAULTS });
  assert.deepEqual(
    found.map(({ name, violation }) => `${name}: ${violation.text}`),
    [],
  );
  assert.ok(totals.faults >= FAULTS);
  assert.ok(totals.exemptStarts < 0.05 * totals.starts);
});

/** By defect: a seed whose first world exposes it. */
const FOUND_AT_ONCE = LONG ? { "fence-on-api-outage": 1220, "fence-lost-agent": 2136 } : {};

for (const [defect, seed] of Object.entries(FOUND_AT_ONCE)) {
  test(`the planted defect ${defect} is found, and its world is shrunk`, async () => {
    const [{ plan, violation }] = (await search({ seed, faults: 100_000, defect })).found;
    assert.equal(violation.kind, "fence.without-cause");
    assert.ok(plan.history.length <= 14, `not small: ${JSON.stringify(plan.history)}`);
    assert.deepEqual((await play(plan)).violation, violation);
    assert.equal((await play({ ...plan, defect: "none" })).violation, undefined);
  });
}

test("a scenario has the same history each time", async () => {
  const scenario = scenarioOf({ ...randomPlan("cluster", SEED, 2), until: 80 });
  assert.deepEqual(await simulate(scenario), await simulate(scenario));
});

test("a random world is determined by its seed", () => {
  assert.deepEqual(randomPlan("disks", 1, 2), randomPlan("disks", 1, 2));
  assert.notDeepEqual(randomPlan("disks", 1, 2), randomPlan("disks", 2, 1));
  assert.notDeepEqual(randomPlan("disks", 1, 2), randomPlan("disks", 1, 3));
});

test("every feature meets every fault in some world", () => {
  const worlds = KINDS.flatMap((kind) => Array.from({ length: 200 }, (_, i) => JSON.stringify(randomPlan(kind, 1, i))));
  const features = ["hasSites", "synchronous", "run_strategy", "max_data_age", 'latency_ms":40', 'watchdog_seconds":5'];
  const faults = ["store.restore", '"Guest"', "node.freeze", "keeper.", "pool.lose", "points.age", "clock.step"];
  for (const feature of features)
    for (const fault of faults)
      assert.ok(
        worlds.some((world) => world.includes(feature) && world.includes(fault)),
        `${feature} with ${fault}`,
      );
});

test("the players share the worlds, continue after a finding, and shrink only the first of a kind", async () => {
  const violation = { kind: "leak", t: 30, at: 30, text: "" };
  const used = new Set();
  const players = [1, 2].map((id) => async () => {
    used.add(id);
    return { totals: { worlds: 1, faults: 1 }, verdicts: { "leak violated": 1 }, overlaps: {}, losses: {}, violation };
  });
  const { found, verdicts } = await searchHere({ seed: 1, faults: 3, players });
  assert.deepEqual(
    found.map(({ name, plan }) => [name, plan.history.length === 0]),
    [
      ["cluster-1-0", true],
      ["ordinary-cluster-1-0", false],
      ["cluster-1-1", false],
    ],
  );
  assert.deepEqual([used.size, verdicts], [2, { "leak violated": 3 }]);
});

if (LONG)
  test("a crash after any write of a stop violates no rule", async () => {
    const plans = (await crashPlans(play, 1, /^stop$/)).filter(([name]) => name.endsWith("source-agent"));
    assert.ok(plans.length > 5);
    for (const [name, plan] of plans) {
      const events = await simulate(scenarioOf(plan));
      assert.equal(events.filter(({ cmd }) => cmd?.op === "agent.kill").length, 1, name);
      assert.deepEqual(
        events.filter((event) => event.class === "violation"),
        [],
        name,
      );
    }
  });

if (LONG)
  test("the enumeration covers the operations of the conflict table", async (t) => {
    const seen = new Set();
    const { acquire, tryAcquire } = GuestLocks.prototype;
    const noted = (lock, { operation }) => {
      if (lock === undefined) return undefined;
      seen.add(operation);
      return { ...lock, convert: (next) => lock.convert(next).then(() => void seen.add(next.operation)) };
    };
    t.mock.method(GuestLocks.prototype, "acquire", async function (...given) {
      return noted(await acquire.apply(this, given), given[1]);
    });
    t.mock.method(GuestLocks.prototype, "tryAcquire", function (...given) {
      return noted(tryAcquire.apply(this, given), given[1]);
    });
    const player = async (plan) => {
      const outcome = await playHere(plan);
      assert.equal(outcome.violation, undefined);
      return outcome;
    };
    await crashPlans(player, 1);
    // The simulator has no containers, no export sessions, and no mounts that keep a dataset busy.
    assert.deepEqual(
      Object.keys(OPERATIONS).filter((name) => !seen.has(name)),
      ["Rewind", "VolumeMoveRestart", "DiskExport"],
    );
  });

test("the command prints and saves a violation, and sets its exit code", () => {
  const out = mkdtempSync(join(tmpdir(), "quorate-search-"));
  const quorate = (...args: string[]) =>
    spawnSync(process.execPath, ["--disable-warning=ExperimentalWarning", "bin/main.ts", ...args], {
      cwd: join(import.meta.dirname, "../.."),
      encoding: "utf8",
      timeout: 1_200_000,
    });
  try {
    const clean = quorate("search", "--faults", "1", "--seed", "4", "--jobs", "1", "--out", out);
    assert.equal(clean.status, 0, clean.stderr);
    assert.match(
      clean.stdout,
      /^search: \d+ faults in \d+ worlds \(\d+ ordinary\) of seed 4 in .* faults\/s: no violation$/m,
    );
    assert.match(clean.stdout, /^guest\.runs-twice +[1-9]\d* +0$/m);
    assert.deepEqual(readdirSync(out), []);

    if (LONG) {
      const broken = quorate("search", "--seed", "2136", "--break", "fence-lost-agent", "--jobs", "1", "--out", out);
      assert.equal(broken.status, 1, broken.stderr);
      assert.match(broken.stdout, /fence\.without-cause in world cluster-\d+-0$/m);
      const [file = ""] = readdirSync(out);
      assert.ok(readScenario(join(out, file)).batches.length > 0);
      const again = quorate("simulate", join(out, file));
      assert.equal(again.status, 3, again.stderr);
      assert.match(again.stdout, /"kind":"fence\.without-cause"/);
      assert.match(readFileSync(join(out, file), "utf8"), /"defect": "fence-lost-agent"/);
    }

    for (const wrong of [
      ["--faults", "0"],
      ...(LONG ? [["--break", "nothing-known"], ["--crashes", "--all"], ["--colour"], ["more"]] : []),
    ])
      assert.equal(quorate("search", ...wrong).status, 64, wrong.join(" "));
    assert.match(quorate("search", "--break", "list").stdout, /fence-lost-agent/);
  } finally {
    rmSync(out, { recursive: true });
  }
});
