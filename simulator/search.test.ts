/**
 * The fault search finds nothing where nothing is broken, and finds each known defect that is planted: a search that
 * misses one of those would prove nothing. The same worlds every time; `quorate search --seed` looks at others.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { LONG } from "../lib/testing/long.ts";
import { DEFECTS } from "./defects.ts";
import { scenarioOf } from "./random-world.ts";
import { parseScenario, readScenario } from "./scenario.ts";
import { worldOf } from "./search.ts";
import { search, simulate } from "./testing/thread.ts";

/** `make search` goes on for 20 minutes, with a new seed. */
const FAULTS = LONG ? 2000 : 100;
const SEED = 20260101;

test(`what must hold does in ${FAULTS} random faults`, async () => {
  const { found, faults } = await search({ seed: SEED, faults: FAULTS });
  assert.equal(found?.violation.text, undefined, JSON.stringify(found?.scenario));
  assert.ok(faults >= FAULTS);
});

/**
 * Each of `DEFECTS` has its own history in defects.test.ts; these are found by chance, and made small. The first world
 * of the seed has them.
 */
const FOUND_AT_ONCE = LONG ? { "fence-on-api-outage": 8, "fence-lost-agent": 28 } : {};

for (const [defect, seed] of Object.entries(FOUND_AT_ONCE)) {
  test(`a planted defect is found: ${DEFECTS[defect]?.summary}`, async () => {
    const { found } = await search({ seed, faults: 100_000, defect });
    assert.match(found?.violation.text ?? "nothing", /^fence\.without-cause/);
    const scenario = parseScenario(found?.scenario ?? {});
    assert.ok(scenario.batches.length <= 14, `not small: ${JSON.stringify(scenario.batches)}`);
    const kinds = async (defect: string | undefined): Promise<string[]> =>
      (await simulate({ ...scenario, defect: defect ?? "none" }))
        .filter((event) => event.class === "violation")
        .map((event) => event.kind);
    assert.ok((await kinds(scenario.defect)).includes(found?.violation.kind ?? ""), "the scenario shows it");
    assert.deepEqual(await kinds(undefined), [], "and shows nothing without the defect");
  });
}

test("a scenario has the same history each time", async () => {
  const scenario = scenarioOf(worldOf(SEED, 2));
  assert.deepEqual(await simulate(scenario), await simulate(scenario));
});

test("a world is the same for the same seed and another for another", () => {
  assert.deepEqual(worldOf(1, 2), worldOf(1, 2));
  assert.notDeepEqual(worldOf(1, 2), worldOf(2, 1));
  assert.notDeepEqual(worldOf(1, 2), worldOf(1, 3));
});

test("the command says what it found, writes it down and exits accordingly", () => {
  const out = mkdtempSync(join(tmpdir(), "quorate-search-"));
  const quorate = (...args: string[]) =>
    spawnSync(process.execPath, ["--disable-warning=ExperimentalWarning", "bin/main.ts", ...args], {
      cwd: join(import.meta.dirname, ".."),
      encoding: "utf8",
      timeout: 1_200_000,
    });
  try {
    const clean = quorate("search", "--faults", "1", "--seed", "7", "--out", out);
    assert.equal(clean.status, 0, clean.stderr);
    assert.match(clean.stdout, /^search: \d+ faults in \d+ worlds of seed 7 in .* faults\/s: no violation$/m);
    assert.deepEqual(readdirSync(out), []);

    if (LONG) {
      const broken = quorate("search", "--seed", "8", "--break", "fence-on-api-outage", "--out", out);
      assert.equal(broken.status, 1, broken.stderr);
      assert.match(broken.stdout, /fence\.without-cause in world \d+$/m);
      const [file = ""] = readdirSync(out);
      assert.ok(readScenario(join(out, file)).batches.length > 0);
      const again = quorate("simulate", join(out, file));
      assert.equal(again.status, 3, again.stderr);
      assert.match(again.stdout, /"kind":"fence\.without-cause"/);
      assert.match(readFileSync(join(out, file), "utf8"), /"defect": "fence-on-api-outage"/);
    }

    for (const wrong of [["--faults", "0"], ...(LONG ? [["--break", "nothing-known"], ["--colour"], ["more"]] : [])])
      assert.equal(quorate("search", ...wrong).status, 64, wrong.join(" "));
    assert.match(quorate("search", "--break", "list").stdout, /fence-lost-agent/);
  } finally {
    rmSync(out, { recursive: true });
  }
});
