/**
 * Runs the tests, and closes with `N passed, N failed, N skipped` over all of them. Exit status 1 when a test failed, a
 * batch crashed, or a long topic is incomplete.
 *
 * usage: node e2e/test/run.ts [unit] [api] [model] [host] [lab]      the tiers of `make test` (default: all)
 *        node e2e/test/run.ts --long [--changed=REV] [TOPIC ...]     topics of `make test-long` (default: all)
 *        node e2e/test/run.ts --topics                               lists the topics
 *        node e2e/test/run.ts --minutes                              records the measured minutes in minutes.json
 */
import { openPool } from "../../lib/kube/testing/control-plane/index.ts";
import { ensureHostPackages } from "../lab/index.ts";
import { type Batch, type BatchResult, countsOf, runBatch } from "./batch.ts";
import { bundled } from "./bundles.ts";
import { changedSince, isTouched } from "./changes.ts";
import { TEST_FILES } from "./files.ts";
import { HISTORY, readHistory, recordRun, testedRevision } from "./history.ts";
import { stopOnSignal } from "./interrupt.ts";
import { type Checkout, passedRuns, runEach, runPaired } from "./long.ts";
import { topicsNamed } from "./merged.ts";
import { type Minutes, readMinutes, usualMinutes, writeMinutes } from "./minutes.ts";
import { listOfTopics, tableOf } from "./tables.ts";
import { type Group, groupOf, isInMakeTest, TIERS, tierOf } from "./tiers.ts";
import { filesOf, runsAlone, TOPICS, type Topic } from "./topics.ts";

const CONCURRENCY: Readonly<Record<Group, number>> = { pure: 2, unit: 1, api: 3, model: 1, host: 2, lab: 1 };
/** Stages with real-time deadlines. The lab has real watchdogs, so nothing of equal priority runs beside it. */
const WAITING: readonly (readonly Group[])[] = [["lab"], ["host", "api", "unit"]];
/** CPU-bound stages. They run at low priority, and may be starved for many seconds. */
const COMPUTING: readonly (readonly Group[])[] = [["pure", "model"]];

const CHANGED = "--changed=";

/** Lanes run side by side. The stages of a lane run one after the other, and the batches of a stage side by side. */
type Lane = readonly (readonly Batch[])[];

function lanesOfTiers(asked: readonly string[]): Lane[] {
  const unknown = asked.filter((name) => !TIERS.some((tier) => tier === name));
  if (unknown.length > 0) refuse(`no tier "${unknown.join(", ")}"; there are ${TIERS.join(", ")}`);
  const isAsked = (group: Group) => asked.length === 0 || asked.includes(group === "pure" ? "unit" : group);
  const filesIn = (group: Group) => {
    const files = TEST_FILES.filter((file) => isInMakeTest(file) && groupOf(file) === group);
    return group === "pure" || group === "unit" ? bundled(files) : files;
  };
  const laneOf = (stages: typeof WAITING, isBackground: boolean): Lane =>
    stages.map((stage) =>
      stage.filter(isAsked).map((group, index) => ({
        name: group,
        files: filesIn(group),
        concurrency: CONCURRENCY[group],
        isBackground,
        isQuiet: isBackground || index > 0,
      })),
    );
  return [laneOf(COMPUTING, WAITING.flat().some(isAsked)), laneOf(WAITING, false)];
}

/** @param words topics, and at most one `--changed=REVISION` */
function topicsAsked(words: readonly string[]): [string, Topic][] {
  const asked = words.filter((word) => !word.startsWith(CHANGED));
  const unknown = asked.filter((word) => topicsNamed(word).length === 0);
  if (unknown.length > 0) refuse(`no topic "${unknown.join(", ")}"; there are\n${listOfTopics(minutes())}`);
  const names = (asked.length === 0 ? ["all"] : asked).flatMap(topicsNamed);
  const topics = Object.entries(TOPICS).filter(([name]) => names.includes(name));
  const since = words.find((word) => word.startsWith(CHANGED))?.slice(CHANGED.length);
  if (since === undefined) return topics;
  let changed: string[];
  try {
    changed = changedSince(since);
  } catch {
    refuse(`git cannot compare with "${since}"; name a commit, such as CHANGED=HEAD~1`);
  }
  return topics.filter(([, topic]) => isTouched(topic, changed));
}

async function runTopics(words: readonly string[]): Promise<boolean> {
  const topics = new Map(topicsAsked(words));
  const names = [...topics.keys()];
  // The pool adds a variable of its own later.
  const settings = { ...process.env };
  const revision = () => testedRevision(settings);
  const runs = passedRuns(readHistory(), revision(), names, words);
  if (names.length === 0) console.log("the change touches no topic");
  if (runs.size > 0) console.log(`${runs.size} topics have passed on ${revision()}; to repeat them, remove ${HISTORY}`);
  const batchOf = (name: string): Batch => {
    const topic = topics.get(name) as Topic;
    return { name: `long-${name}`, files: filesOf(topic), concurrency: 1, env: { ...topic.env, QUORATE_LONG: "1" } };
  };
  const due = names.filter((name) => !runs.has(name));
  const table = () => [`\n${tableOf(names, runs)}\n`];
  const { alone = [], paired = [] } = Object.groupBy(due, (name) =>
    due.length === 1 || runsAlone(topics.get(name) as Topic) ? "alone" : "paired",
  );
  const checkout: Checkout = {
    revision,
    run: (name) => runBatch({ ...batchOf(name), isQuiet: paired.includes(name) }),
    record: (run) => {
      recordRun(run);
      runs.set(run.topic, run);
    },
  };
  const work = async () => [...(await runPaired(paired, checkout)), ...(await runEach(alone, checkout))];
  const files = due.flatMap((name) => batchOf(name).files);
  report(await withEquipment(files, work, table), table());
  return names.every((name) => runs.get(name)?.hasPassed);
}

async function runTiers(words: readonly string[]): Promise<boolean> {
  const lanes = lanesOfTiers(words);
  const files = lanes.flat(2).flatMap((batch) => batch.files);
  const ended = await withEquipment(files, async () => (await Promise.all(lanes.map(runLane))).flat());
  report(ended);
  return ended.every(({ rows }) => rows.every(({ outcome }) => outcome !== "failed"));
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

function report(ended: readonly BatchResult[], table: readonly string[] = []): void {
  const rows = ended.flatMap((result) => result.rows);
  const problems = rows
    .filter((row) => row.outcome !== "passed")
    .map(({ outcome, name, reason }) => `${outcome.toUpperCase()} ${name}${reason === undefined ? "" : `: ${reason}`}`);
  console.log(["", ...ended.flatMap(({ summary }) => summary), ...problems, ...table, countsOf(rows)].join("\n"));
}

function minutes(): Minutes {
  return usualMinutes(readHistory(), readMinutes());
}

function refuse(message: string): never {
  console.error(`run.ts: ${message}`);
  process.exit(64);
}

async function runLane(lane: Lane): Promise<BatchResult[]> {
  const ended: BatchResult[] = [];
  for (const stage of lane) ended.push(...(await Promise.all(stage.map(runBatch))));
  return ended;
}

const words = process.argv.slice(2);
if (words[0] === "--topics") console.log(listOfTopics(minutes()));
else if (words[0] === "--minutes") writeMinutes(minutes());
else process.exit((await (words[0] === "--long" ? runTopics(words.slice(1)) : runTiers(words))) ? 0 : 1);
