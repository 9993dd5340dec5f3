/**
 * Runs the tests, and closes with `N passed, N failed, N skipped` over all of them. Exit status 1 when a test failed, a
 * batch crashed, or a long test is incomplete.
 *
 * usage: node e2e/test/run.ts [unit] [api] [model] [host] [lab]      the tiers of `make test` (default: all)
 *        node e2e/test/run.ts --long [SUITE | TOPIC ...]             `make test-long` (default: all suites)
 *        node e2e/test/run.ts --topics                               lists the suites and their topics
 */
import { crc32 } from "node:zlib";
import { openPool } from "../../lib/kube/testing/control-plane/index.ts";
import { FULL } from "../../lib/testing/long.ts";
import { ensureHostPackages } from "../lab/index.ts";
import { type BatchResult, countsOf, runBatch } from "./batch.ts";
import { bundled } from "./bundles.ts";
import { TEST_FILES } from "./files.ts";
import { HISTORY, readHistory, recordRun, testedRevision } from "./history.ts";
import { stopOnSignal } from "./interrupt.ts";
import { type Checkout, passedRuns, runJobs, tableOf } from "./long.ts";
import { isSuite, planOf, topicsNamed } from "./plan.ts";
import { type Group, groupOf, isInMakeTest, TIERS, tierOf } from "./tiers.ts";
import { SUITES } from "./topics.ts";

const CONCURRENCY: Readonly<Record<Group, number>> = { pure: 2, unit: 1, api: 3, model: 1, host: 2, lab: 1 };
/** Far above what one test needs on a loaded machine, even if it first builds its programs. */
const STALL_MS = { short: 30 * 60_000, long: 90 * 60_000 };

async function runTiers(asked: readonly string[]): Promise<boolean> {
  const unknown = asked.filter((name) => !TIERS.some((tier) => tier === name));
  if (unknown.length > 0) refuse(`no tier "${unknown.join(", ")}"; there are ${TIERS.join(", ")}`);
  const files = TEST_FILES.filter((file) => isInMakeTest(file) && (asked.length === 0 || asked.includes(tierOf(file))));
  const groups = Map.groupBy(files, groupOf);
  const ended = new Map<Group, BatchResult>();
  const together = (names: readonly Group[], isBackground = false) => {
    const run = async (name: Group, index: number) => {
      const batch = { name, concurrency: CONCURRENCY[name], isBackground, isQuiet: isBackground || index > 0 };
      ended.set(name, await runBatch({ ...batch, stallMs: STALL_MS.short, files: bundled(groups.get(name) ?? []) }));
    };
    return Promise.all(names.filter((name) => asked.length === 0 || groups.has(name)).map(run));
  };
  // The lab has real watchdogs, so only CPU-bound tests run beside it, at a low priority.
  const timed = () => together(["lab"]).then(() => together(["host", "api", "unit"]));
  await withEquipment(files, () => Promise.all([together(["pure", "model"], groups.size > 1), timed()]));
  const lines = [...ended].map(([name, { rows, seconds }]) => `${name}: ${countsOf(rows)} in ${seconds.toFixed()} s`);
  const results = [...ended.values()];
  report(results, lines);
  return results.length > 0 && results.every(({ rows }) => rows.every(({ outcome }) => outcome !== "failed"));
}

async function runLong(words: readonly string[]): Promise<boolean> {
  const unknown = words.filter((word) => !isSuite(word) && topicsNamed(word).length === 0);
  if (unknown.length > 0) refuse(`no suite or topic "${unknown.join(", ")}"; there are\n${listOfSuites()}`);
  // A copy, because the pool adds a variable later.
  const { QUORATE_SHARE_SEED, ...settings } = process.env;
  const revision = () => testedRevision(settings);
  // The default follows the commit, so that a resumed run has the same share.
  const seed = FULL ? "" : QUORATE_SHARE_SEED || `${crc32(revision().slice(0, 8)) % 1000}`;
  if (!/^\d{0,15}$/.test(seed)) refuse(`QUORATE_SHARE_SEED is "${seed}"; set it to a whole number`);
  const jobs = planOf(words.length === 0 ? ["all"] : words, seed);
  const resumable = jobs.filter((job) => !words.includes(job.topic));
  const runs = passedRuns(readHistory(), revision(), resumable);
  const depth = jobs.some((job) => job.env.QUORATE_SHARE_SEED) ? `QUORATE_SHARE_SEED=${seed}` : "whole matrices";
  console.log(`${jobs.length} files, with ${depth}`);
  if (runs.size > 0) console.log(`${runs.size} have passed on ${revision()}; to repeat them, remove ${HISTORY}`);
  const checkout: Checkout = {
    revision,
    run: ({ id, file, env }, isQuiet) =>
      runBatch({
        name: `long-${id.replaceAll(/[/ ]/g, "-")}`,
        files: [file],
        concurrency: 1,
        stallMs: STALL_MS.long,
        env,
        isQuiet,
      }),
    record: (run) => {
      recordRun(run);
      runs.set(run.id, run);
    },
  };
  const due = jobs.filter(({ id }) => !runs.has(id));
  const files = due.map(({ file }) => file);
  const table = () => [tableOf(jobs, runs), `with ${depth}`];
  report(await withEquipment(files, () => runJobs(due, checkout), table), table());
  return jobs.every(({ id }) => ["passed", "not applicable"].includes(runs.get(id)?.result ?? ""));
}

/** Provides the packages and API servers that these files need. @param progress is printed after an interrupt */
async function withEquipment<T>(
  files: readonly string[],
  work: () => Promise<T>,
  progress = (): string[] => [],
): Promise<T> {
  if (files.map(tierOf).some((tier) => tier !== "unit" && tier !== "api")) await ensureHostPackages();
  const closePool = openPool();
  stopOnSignal(async () => {
    await closePool();
    console.log(progress().join("\n"));
  });
  return work().finally(closePool);
}

function report(ended: readonly BatchResult[], overview: readonly string[]): void {
  const rows = ended.flatMap((result) => result.rows);
  const problems = rows
    .filter((row) => row.outcome !== "passed")
    .map(({ outcome, name, reason }) => `${outcome.toUpperCase()} ${name}${reason === undefined ? "" : `: ${reason}`}`);
  console.log(["", ...overview, ...problems, countsOf(rows)].join("\n"));
}

function listOfSuites(): string {
  const lines = Object.entries(SUITES).map(([suite, topics]) => suite.padEnd(25) + Object.keys(topics).join(" "));
  return lines.join("\n");
}

function refuse(message: string): never {
  console.error(`run.ts: ${message}`);
  process.exit(64);
}

const words = process.argv.slice(2);
if (words[0] === "--topics") console.log(listOfSuites());
else process.exit((await (words[0] === "--long" ? runLong(words.slice(1)) : runTiers(words))) ? 0 : 1);
