/**
 * Runs the tests, and closes with `N passed, N failed, N skipped` over all of them. Exit status 1 when a test failed or a batch crashed.
 *
 * usage: node e2e/test/run.ts [unit] [api] [model] [host] [lab]      the tiers of `make test` (default: all)
 *        node e2e/test/run.ts --long [TOPIC ...]                     topics of `make test-long` (default: all)
 *        node e2e/test/run.ts --topics                               lists the topics
 */
import { ensureHostPackages } from "../../lab/index.ts";
import { type Batch, type BatchResult, countsOf, runBatch } from "./batch.ts";
import { TEST_FILES } from "./files.ts";
import { isInMakeTest, TIERS, type Tier, tierOf } from "./tiers.ts";
import { filesOf, TOPICS, topicsNamed } from "./topics.ts";

/** These tiers mostly wait for real timeouts. The others run beside them with a lower priority, so that no timeout is missed. */
const WAITING: readonly Tier[] = ["lab", "host"];
const CONCURRENCY: Readonly<Record<Tier, number>> = { unit: 2, api: 2, model: 1, host: 1, lab: 1 };

/** Batches of one lane run one after the other; lanes run side by side. */
type Lane = readonly Batch[];

function lanesOfTiers(asked: readonly string[]): Lane[] {
  const unknown = asked.filter((name) => !TIERS.some((tier) => tier === name));
  if (unknown.length > 0) refuse(`no tier "${unknown.join(", ")}"; there are ${TIERS.join(", ")}`);
  const isAsked = (tier: Tier) => asked.length === 0 || asked.includes(tier);
  const files = TEST_FILES.filter(isInMakeTest);
  const batchOf = (tier: Tier): Batch => ({
    name: tier,
    files: files.filter((file) => tierOf(file) === tier),
    concurrency: CONCURRENCY[tier],
  });
  const waiting = WAITING.filter(isAsked).map(batchOf);
  const computing = TIERS.filter((tier) => isAsked(tier) && !WAITING.includes(tier)).map(batchOf);
  return [computing.map((batch) => ({ ...batch, isBackground: waiting.length > 0 })), waiting];
}

function laneOfTopics(asked: readonly string[]): Lane {
  const unknown = asked.filter((word) => topicsNamed(word).length === 0);
  if (unknown.length > 0) refuse(`no topic "${unknown.join(", ")}"; there are\n${listOfTopics()}`);
  const names = (asked.length === 0 ? ["all"] : asked).flatMap(topicsNamed);
  return Object.entries(TOPICS)
    .filter(([name]) => names.includes(name))
    .map(([name, topic]) => ({
      name: `long-${name}`,
      files: filesOf(topic),
      concurrency: 1,
      env: { ...topic.env, QUORATE_LONG: "1" },
    }));
}

function listOfTopics(): string {
  return Object.entries(TOPICS)
    .map(([name, { about }]) => `  ${name.padEnd(17)}${about}`)
    .join("\n");
}

function refuse(message: string): never {
  console.error(`run.ts: ${message}`);
  process.exit(64);
}

async function runLane(lane: Lane): Promise<BatchResult[]> {
  const ended: BatchResult[] = [];
  for (const batch of lane) ended.push(await runBatch(batch));
  return ended;
}

const words = process.argv.slice(2);
if (words[0] === "--topics") {
  console.log(listOfTopics());
  process.exit(0);
}
const lanes = words[0] === "--long" ? [laneOfTopics(words.slice(1))] : lanesOfTiers(words);
const tiersToRun = lanes.flat().flatMap(({ files }) => files.map(tierOf));
if (tiersToRun.some((tier) => tier !== "unit" && tier !== "api")) await ensureHostPackages();

const ended = (await Promise.all(lanes.map(runLane))).flat();
const rows = ended.flatMap((result) => result.rows);
console.log(`\n${ended.flatMap(({ summary }) => summary).join("\n")}`);
for (const { outcome, name, reason } of rows.filter((row) => row.outcome !== "passed"))
  console.log(`${outcome.toUpperCase()} ${name}${reason === undefined ? "" : `: ${reason}`}`);
console.log(countsOf(rows));
process.exit(rows.some(({ outcome }) => outcome === "failed") ? 1 : 0);
