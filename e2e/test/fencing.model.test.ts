import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { after, describe, it } from "node:test";
import { fileURLToPath } from "node:url";
import { execa } from "execa";
import { LONG } from "../../lib/testing/long.ts";

/**
 * The fencing protocol (controllers/ha/step/fencing.pml) checked by spin: never two, always recovered, and each rule is
 * needed, shown by leaving it out.
 */
const model = resolve(dirname(fileURLToPath(import.meta.url)), "../../controllers/ha/step/fencing.pml");

type Verdict = { errors: number; states: number; what: string };

/** `make test` searches each variant with so many faults, `make test-long TOPIC=model` with all that it names. */
const FEW_FAULTS = 3;

let explored = 0;

/** @param isLarge the search takes longer than an optimised build of it */
async function check(
  defines: Record<string, number | true>,
  property: "never-twice" | "recovered",
  isLarge = false,
): Promise<Verdict> {
  const folder = mkdtempSync(join(tmpdir(), "quorate-model-"));
  try {
    const flags = Object.entries(defines).map(([name, value]) => (value === true ? `-D${name}` : `-D${name}=${value}`));
    await execa("spin", ["-a", ...flags, model], { cwd: folder, timeout: 180_000 });
    const mode = property === "never-twice" ? ["-DSAFETY"] : [];
    // tcc takes a twentieth of gcc's time, which is most of a small search.
    const [compiler, ...optimise] = isLarge ? ["gcc", "-O1"] : ["tcc"];
    await execa(compiler, [...optimise, "-w", ...mode, "-DMEMLIM=4000", "-o", "pan", "pan.c"], {
      cwd: folder,
      timeout: 180_000,
    });
    const search = property === "never-twice" ? ["-m1000000", "-noclaim"] : ["-a", "-m1000000"];
    const { stdout } = await execa("./pan", [...search, "-w20"], { cwd: folder, timeout: 900_000 });
    const errors = /errors: (\d+)/.exec(stdout);
    const states = /(\d+) states, stored/.exec(stdout);
    assert.ok(errors && states, `spin gave no verdict:\n${stdout}`);
    assert.doesNotMatch(stdout, /max search depth too small|out of memory/, "the search was cut short");
    explored += Number(states[1]);
    return { errors: Number(errors[1]), states: Number(states[1]), what: /pan:\d+: (.*)/.exec(stdout)?.[1] ?? "" };
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Silence is the shorter of the two proofs only where T is longer than D. */
const SILENCE = { WITH_SILENCE: true, T: 3, FAULTS: 3 } as const;
const SILENCE_REPORTED = { WITH_SILENCE: true, WITH_REPORTS: true, FAULTS: 3, T: 2, W: 1, L: 1, FRESH: 1 } as const;

/** A host that lives by its Lease, too: L is more than FL + W. */
const LEASE = { WITH_LEASE: true, FAULTS: 4, L: 4 } as const;
const LEASE_REPORTED = { ...LEASE, WITH_REPORTS: true, FAULTS: 3, W: 1, L: 3 } as const;

const FORGETTING = { WITH_FORGETTING: true, WITH_GIVE_BACK: true, WITH_BROKEN_WATCHDOG: true } as const;

describe("the fencing protocol, model-checked", () => {
  // A search is to stay one that everybody runs. States, not seconds: those are the machine's.
  after(() => assert.ok(explored < 2_000_000, `the model has grown to ${explored} states`));

  for (const [name, defines] of Object.entries({
    "with short times and many faults": { FAULTS: 8 },
    "with a longer watchdog": { FAULTS: 6, T: 3, W: 4, L: 5 },
    "with a watchdog that fires late": { FAULTS: 6, WITH_LATE_WATCHDOG: true },
    "with a watchdog that fires late, silence as a second proof, and hosts that live by their Lease": {
      ...LEASE,
      ...SILENCE,
      WITH_LATE_WATCHDOG: true,
      W: 1,
    },
    "with a quorum override": { FAULTS: 6, WITH_OVERRIDE: true },
    "with reports that are on their way for any time": { FAULTS: 6, WITH_REPORTS: true },
    "with silence as a second proof, and links that lose and delay pings": SILENCE,
    "with hosts that live by their Lease, and give their guests up": LEASE,
    "with a member whose free Lease is taken": { ...LEASE, WITH_ORDERLY_END: true, FAULTS: 5 },
    "with hosts that live by their Lease, in reports that are on their way for any time": LEASE_REPORTED,
    "with hosts that live by their Lease, silence as a second proof, and a quorum override": {
      ...LEASE,
      ...SILENCE,
      WITH_OVERRIDE: true,
      W: 1,
      L: 3,
    },
    "with silence as a second proof, in reports that are on their way for any time": SILENCE_REPORTED,
    "with a view of the bindings that lags, and Leases given back at once": {
      FAULTS: 6,
      WITH_LAG: true,
      WITH_GIVE_BACK: true,
    },
    "with a host that boots without its agent": { FAULTS: 6, WITH_VACANCY: true, WITH_GIVE_BACK: true },
    "with a host that sleeps, its watchdog too": { FAULTS: 6, WITH_SLEEP: true },
    "with time-outs that are raised, lowered and refused": { FAULTS: 6, WITH_TIMINGS: true },
    "with a store that goes back in time": { FAULTS: 5, WITH_RESTORE: true, WITH_GIVE_BACK: true },
    "with a watchdog that does not fire, behind a fence device": {
      FAULTS: 6,
      WITH_BROKEN_WATCHDOG: true,
      WITH_FENCE_DEVICE: true,
    },
  } as Record<string, Record<string, number | true>>)) {
    it(`never lets a guest run twice, ${name}`, async () => {
      // Lost pings and late reports cost no fault, and multiply the states.
      const FAULTS = "WITH_SILENCE" in defines || "WITH_REPORTS" in defines ? FEW_FAULTS - 1 : FEW_FAULTS;
      const verdict = await check(LONG ? defines : { ...defines, FAULTS }, "never-twice", LONG);
      assert.equal(verdict.errors, 0, verdict.what);
      assert.ok(verdict.states > (LONG ? 10_000 : 500), `only ${verdict.states} states: the faults were not explored`);
    });
  }

  it("never lets a fenced boot with a guest act again, even if its watchdog fails and its agent restarts", async () => {
    assert.equal((await check({ FAULTS: 6, ...FORGETTING }, "never-twice")).errors, 0);
    const broken = await check({ FAULTS: 6, ...FORGETTING, BREAK_FORGET: true }, "never-twice");
    assert.match(broken.what, /assertion violated.*lostByA/);
  });

  for (const defines of [
    { FAULTS: 4 },
    { FAULTS: 4, WITH_RESTORE: true as const },
    { FAULTS: 4, WITH_VACANCY: true as const },
    { FAULTS: 4, T: 3, W: 4, WITH_OVERRIDE: true as const },
  ]) {
    it(`recovers the guest when a majority and the API stay (${JSON.stringify(defines)})`, async () => {
      assert.equal((await check(defines, "recovered")).errors, 0);
    });
  }

  for (const [defect, defines] of Object.entries({
    "the watchdog is petted by a timer": { BREAK_PET_BY_TIMER: true },
    "an old Lease alone is taken for a dead node": { BREAK_LEASE_ONLY: true },
    "M is one tick shorter than T + F + W": { T: 2, F: 1, W: 4, M: 6 },
    "M is far too short": { M: 3 },
    "the time under a quorum override counts": { WITH_OVERRIDE: true, BREAK_IGNORE_OVERRIDE: true },
    "a restarted CRM forgets who may run a quorum override": {
      WITH_OVERRIDE: true,
      FAULTS: 6,
      BREAK_FORGET_OVERRIDE: true,
    },
    "only a node that was heard under a quorum override is taken to run it": {
      WITH_OVERRIDE: true,
      BREAK_LIST_WHEN_HEARD: true,
    },
    "time counts from the end of a quorum override, not from when the node has loaded the end": {
      WITH_OVERRIDE: true,
      T: 3,
      W: 4,
      BREAK_COUNT_WHILE_LISTED: true,
    },
    "a report counts up to now, not to the one before the newest": { WITH_REPORTS: true, BREAK_COUNT_SILENCE: true },
    "words from before the node renewed its Lease count against it": {
      WITH_REPORTS: true,
      BREAK_WORDS_BEFORE_RENEWAL: true,
    },
    "the silence is shorter than D + F + W": { ...SILENCE, S: 3 },
    "a host pets without contact, and its silence counts": { ...SILENCE, BREAK_NO_CONTACT: true },
    "the time under a quorum override counts as silence": {
      ...SILENCE,
      WITH_OVERRIDE: true,
      BREAK_IGNORE_OVERRIDE: true,
    },
    "silence from before the node renewed its Lease counts against it": {
      ...SILENCE_REPORTED,
      BREAK_SILENCE_BEFORE_RENEWAL: true,
    },
    "the Lease is taken before a host that lives by it is reset": { ...LEASE, L: 3 },
    "a renewal counts from when the keeper hears of it": { ...LEASE, BREAK_COUNT_FROM_WORD: true },
    "a host gives its Lease back before its guest has ended": { ...LEASE, BREAK_FREE_BEFORE_END: true },
    "a member's free Lease is taken though it names the guest": {
      ...LEASE,
      WITH_ORDERLY_END: true,
      BREAK_FREE_WITH_GUEST: true,
    },
    "words count from before the last renewal has run out": { ...LEASE_REPORTED, BREAK_WORDS_BEFORE_L: true },
    "a keeper arms while it announces a vacant boot": { WITH_VACANCY: true, BREAK_ARM_WHILE_VACANT: true },
    "a vacancy counts whose withdrawal may be in transit": { WITH_VACANCY: true, BREAK_OLD_VACANCY: true },
    "a thawed corosync is believed at once": { W: 4, BREAK_BELIEVE_AFTER_GAP: true },
    "the guest starts before the watchdog is armed": { BREAK_START_BEFORE_ARM: true },
    "the watchdog does not fire and there is no fence device": { WITH_BROKEN_WATCHDOG: true },
    "the delays rely on the keeper's reset where the watchdog fires late": {
      WITH_LATE_WATCHDOG: true,
      BREAK_COUNT_ONCE: true,
    },
    "a start is decided on what was watched, not on what is read": { WITH_LAG: true, BREAK_START_BY_CACHE: true },
    "a host goes on at once after it slept": { WITH_SLEEP: true, BREAK_WAKE_RUNS: true },
    "the device takes a longer time-out before M does": { WITH_TIMINGS: true, BREAK_DEVICE_FIRST: true },
    "M is lowered before the device": { WITH_TIMINGS: true, BREAK_LOWER_M_FIRST: true },
    "what an old store says of another node's guests is enough for a start": {
      WITH_RESTORE: true,
      BREAK_START_ON_OLD_WORD: true,
    },
    "another node's Lease was seen renewed only before this one's renewals stopped": {
      WITH_RESTORE: true,
      BREAK_SEEN_BEFORE_A_GAP: true,
    },
    "the CRM and the other node act on an old store before they have heard of the node": {
      WITH_RESTORE: true,
      BREAK_ACT_ON_OLD_STORE: true,
    },
  } as Record<string, Record<string, number | true>>)) {
    it(`finds a double run when ${defect}`, async () => {
      const verdict = await check(defines, "never-twice");
      assert.equal(verdict.errors, 1, "the defect was not found");
      assert.match(verdict.what, /assertion violated\s+!\(+guestA.*&&guestB/);
    });
  }
});
