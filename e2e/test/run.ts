/**
 * Runs the tests, and closes with `N passed, N failed, N skipped` over all of them. Exit status 1 when a test failed or a batch crashed.
 *
 * usage: node e2e/test/run.ts [unit] [api] [model] [host] [lab]      the tiers of `make test` (default: all)
 *        node e2e/test/run.ts --long [--changed=REV] [TOPIC ...]     topics of `make test-long` (default: all)
 *        node e2e/test/run.ts --topics                               lists the topics
 */
import { openPool } from "../../kube/testing/control-plane/index.ts";
import { ensureHostPackages } from "../../lab/index.ts";
import { type Batch, type BatchResult, countsOf, runBatch } from "./batch.ts";
import { bundled } from "./bundles.ts";
import { changedSince, isTouched } from "./changes.ts";
import { TEST_FILES } from "./files.ts";
import { HISTORY, lastRun, readHistory, recordRun, runOf, tableOf, testedRevision, usualMinutes } from "./history.ts";
import { stopOnSignal } from "./interrupt.ts";
import { type Group, groupOf, isInMakeTest, TIERS, tierOf } from "./tiers.ts";
import { filesOf, TOPICS, type Topic, topicsNamed } from "./topics.ts";

const CONCURRENCY: Readonly<Record<Group, number>> = { pure: 2, unit: 1, api: 3, model: 1, host: 2, lab: 1 };
/** These have limits in real time. The lab has real watchdogs, so nothing of equal priority runs beside it. */
const WAITING: readonly (readonly Group[])[] = [["lab"], ["host", "api", "unit"]];
/** These only compute, and take what the others leave of the processors. That can be nothing for many seconds. */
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
  if (unknown.length > 0) refuse(`no topic "${unknown.join(", ")}"; there are\n${listOfTopics()}`);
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

/** A topic that is named always runs. Otherwise, those that have passed on this revision are left out. */
async function runTopics(words: readonly string[]): Promise<BatchResult[]> {
  const topics = topicsAsked(words);
  const [revision, before] = [testedRevision(), readHistory()];
  const resumes = words.every((word) => word.startsWith(CHANGED));
  const due = topics.filter(([name]) => !(resumes && lastRun(before, name, revision)?.hasPassed));
  if (topics.length === 0) console.log("the change touches no topic");
  if (due.length < topics.length)
    console.log(`${topics.length - due.length} topics have passed on ${revision}; to repeat them, remove ${HISTORY}`);
  const results = await withEquipment(
    due.flatMap(([, topic]) => filesOf(topic)),
    async () => {
      const ended: BatchResult[] = [];
      for (const [name, topic] of due) {
        const started = Date.now();
        const env = { ...topic.env, QUORATE_LONG: "1" };
        const result = await runBatch({ name: `long-${name}`, files: filesOf(topic), concurrency: 1, env });
        recordRun(runOf(name, revision, result.rows, (Date.now() - started) / 1000));
        ended.push(result);
      }
      return ended;
    },
  );
  const history = readHistory();
  const table = tableOf(topics.flatMap(([name]) => lastRun(history, name, revision) ?? []));
  return [...results, { rows: [], summary: ["", table, ""] }];
}

function runTiers(words: readonly string[]): Promise<BatchResult[]> {
  const lanes = lanesOfTiers(words);
  const files = lanes.flat(2).flatMap((batch) => batch.files);
  return withEquipment(files, async () => (await Promise.all(lanes.map(runLane))).flat());
}

/** Provides the packages and API servers that these files need. */
async function withEquipment<T>(files: readonly string[], work: () => Promise<T>): Promise<T> {
  if (files.map(tierOf).some((tier) => tier !== "unit" && tier !== "api")) await ensureHostPackages();
  const closePool = openPool();
  stopOnSignal(closePool);
  return work().finally(closePool);
}

function listOfTopics(): string {
  const history = readHistory();
  return Object.entries(TOPICS)
    .map(([name, { about }]) => {
      const minutes = usualMinutes(history, name);
      return `  ${name.padEnd(20)}${(minutes === undefined ? "" : `${minutes} min`).padStart(6)}  ${about}`;
    })
    .join("\n");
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
if (words[0] === "--topics") {
  console.log(listOfTopics());
  process.exit(0);
}
const ended = await (words[0] === "--long" ? runTopics(words.slice(1)) : runTiers(words));
const rows = ended.flatMap((result) => result.rows);
console.log(`\n${ended.flatMap(({ summary }) => summary).join("\n")}`);
for (const { outcome, name, reason } of rows.filter((row) => row.outcome !== "passed"))
  console.log(`${outcome.toUpperCase()} ${name}${reason === undefined ? "" : `: ${reason}`}`);
console.log(countsOf(rows));
process.exit(rows.some(({ outcome }) => outcome === "failed") ? 1 : 0);
