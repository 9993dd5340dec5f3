/**
 * Runs the tests, and closes with `N passed, N failed, N skipped` over all of them. Tiers that compute run beside tiers that mostly wait for
 * real time-outs, with a lower priority, so that the processors are busy and no time-out is missed.
 *
 * usage: node e2e/test/run.ts [unit] [model] [api] [host] [lab]      (default: all)
 *
 * A tier is a file-name suffix: `x.test.ts` unit, `x.model.test.ts` spin, `x.api.test.ts` real kube-apiserver, `x.host.test.ts` root and
 * real host parts, `x.lab.test.ts` whole hosts. Exit status 1 when a test failed, a tier ran no test, or a tier crashed.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, existsSync, globSync, mkdirSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { setPriority } from "node:os";
import { dirname, join, relative, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { ensureHostPackages } from "../../lab/index.ts";

type Tier = { name: string; pattern: string; exclude: RegExp | undefined; concurrency: number; timeoutMinutes: number };

/**
 * These tiers mostly wait for real time-outs. They run one after the other, and the others beside them. The model only computes. It comes last, so
 * that both sides end at about the same time. All of these need packages of the distribution.
 */
const WAITING = ["lab", "host", "model"];
/** What runs beside them gets a tenth of a processor that they want, and all of one that they don't. */
const BACKGROUND_NICE = 10;

const tiers: Tier[] = [
  {
    name: "unit",
    pattern: "**/*.test.ts",
    exclude: /\.(model|api|host|lab)\.test\.ts$/,
    concurrency: 2,
    timeoutMinutes: 25,
  },
  { name: "model", pattern: "**/*.model.test.ts", exclude: undefined, concurrency: 1, timeoutMinutes: 25 },
  { name: "api", pattern: "**/*.api.test.ts", exclude: undefined, concurrency: 2, timeoutMinutes: 25 },
  { name: "host", pattern: "**/*.host.test.ts", exclude: undefined, concurrency: 1, timeoutMinutes: 15 },
  { name: "lab", pattern: "**/*.lab.test.ts", exclude: undefined, concurrency: 1, timeoutMinutes: 45 },
];

type Counts = { passed: number; failed: number; skipped: number };
type Row = { name: string; file?: string; outcome?: keyof Counts; reason?: string; milliseconds: number; top?: true };

const root = resolve(dirname(fileURLToPath(import.meta.url)), "../..");

interface TierResult {
  readonly counts: Counts;
  /** What did not pass, with the reason. */
  readonly notPassed: readonly Row[];
  readonly summary: readonly string[];
}

/** @param isBackground its output is shown when it has ended, and others come first on the processors */
async function runTier(tier: Tier, results: string, isBackground: boolean): Promise<TierResult> {
  const started = Date.now();
  const files = globSync(tier.pattern, {
    cwd: root,
    exclude: (f) => f.startsWith("node_modules") || f.startsWith("build"),
  })
    .filter((f) => tier.exclude === undefined || !tier.exclude.test(f))
    .sort((a, b) => Number(takesLong(b)) - Number(takesLong(a)) || (a < b ? -1 : 1));
  const counts: Counts = { passed: 0, failed: 0, skipped: 0 };
  if (files.length === 0)
    return { counts: { ...counts, failed: 1 }, notPassed: [], summary: [`${tier.name}: no test`] };
  if (!isBackground) console.log(`\n=== ${tier.name} tests`);
  const text = join(results, `${tier.name}.txt`);
  const log = isBackground ? openSync(text, "w") : "inherit";
  const out = join(results, `${tier.name}.jsonl`);
  rmSync(out, { force: true });
  const child = spawn(
    process.execPath,
    [
      "--test",
      "--disable-warning=ExperimentalWarning",
      `--test-concurrency=${tier.concurrency}`,
      `--test-timeout=${tier.timeoutMinutes * 60_000}`,
      "--test-reporter=spec",
      "--test-reporter-destination=stdout",
      `--test-reporter=${join(root, "e2e/test/counts-reporter.ts")}`,
      `--test-reporter-destination=${out}`,
      ...files,
    ],
    // Hundreds of processes load the same sources.
    {
      cwd: root,
      stdio: ["ignore", log, log],
      detached: isBackground,
      env: { ...process.env, NODE_COMPILE_CACHE: join(root, "build/compiled") },
    },
  );
  if (isBackground) yieldTo(child);
  const [status] = (await once(child, "exit")) as [number | null];
  if (typeof log === "number") {
    closeSync(log);
    console.log(`\n=== ${tier.name} tests\n${readFileSync(text, "utf8")}`);
  }
  const rows = existsSync(out)
    ? readFileSync(out, "utf8")
        .split("\n")
        .filter(Boolean)
        .map((line) => JSON.parse(line) as Row)
    : [];
  for (const { outcome } of rows) if (outcome !== undefined) counts[outcome] += 1;
  // The runner's own word counts too: a crash after the last test, or a tier that ran nothing, is a failure.
  if ((status !== 0 || rows.length === 0) && counts.failed === 0) counts.failed = 1;
  const seconds = Math.round((Date.now() - started) / 1000);
  const { passed, failed, skipped } = counts;
  return {
    counts,
    notPassed: rows.filter(({ outcome = "passed" }) => outcome !== "passed"),
    summary: [
      `${tier.name.padEnd(5)} ${passed} passed, ${failed} failed, ${skipped} skipped in ${seconds} s`,
      ...dearest(rows).map((cost) => `      ${cost}`),
    ],
  };
}

/**
 * The kernel shares processors among sessions first, then within each. So a priority alone would do nothing here: the session gets one too. The
 * session does not end with this process by itself.
 */
function yieldTo({ pid }: ChildProcess): void {
  if (pid === undefined) return;
  setPriority(pid, BACKGROUND_NICE);
  const session = `/proc/${pid}/autogroup`;
  if (existsSync(session)) writeFileSync(session, `${BACKGROUND_NICE}`);
  const end = () => {
    try {
      process.kill(-pid);
    } catch {
      // It has ended.
    }
  };
  process.once("exit", end);
  for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => process.exit(1));
}

/** Such files begin first, so that at the end no processor waits for one of them. */
function takesLong(file: string): boolean {
  return file.startsWith("simulator/");
}

/** The files and the single tests that took longest, with their seconds: where to look when the whole takes too long. */
function dearest(rows: readonly Row[]): string[] {
  const files = new Map<string, number>();
  for (const { file = "", milliseconds, top } of rows)
    if (top === true) files.set(relative(root, file), (files.get(relative(root, file)) ?? 0) + milliseconds);
  const tests = rows.flatMap(({ name, milliseconds }): [string, number][] =>
    name ? [[`  ${name}`, milliseconds]] : [],
  );
  return [files, tests].flatMap((costs) =>
    [...costs]
      .sort(([, a], [, b]) => b - a)
      .slice(0, 6)
      .filter(([, milliseconds]) => milliseconds >= 5_000)
      .map(([what, milliseconds]) => `${what} ${Math.round(milliseconds / 1000)} s`),
  );
}

const asked = process.argv.slice(2);
const unknown = asked.filter((name) => !tiers.some((tier) => tier.name === name));
if (unknown.length > 0) {
  console.error(`run.ts: no tier "${unknown.join(", ")}"; there are ${tiers.map((t) => t.name).join(", ")}`);
  process.exit(64);
}
const results = join(root, "build/tests");
mkdirSync(results, { recursive: true });
const chosen = tiers.filter((tier) => asked.length === 0 || asked.includes(tier.name));
const waiting = chosen.filter((tier) => WAITING.includes(tier.name)).reverse();
const computing = chosen.filter((tier) => !waiting.includes(tier));
if (waiting.length > 0) await ensureHostPackages();

async function runLane(lane: readonly Tier[], isBackground: boolean): Promise<TierResult[]> {
  const ended: TierResult[] = [];
  for (const tier of lane) ended.push(await runTier(tier, results, isBackground));
  return ended;
}

const ended = (await Promise.all([runLane(computing, waiting.length > 0), runLane(waiting, false)])).flat();
const total: Counts = { passed: 0, failed: 0, skipped: 0 };
for (const { counts } of ended) for (const key of ["passed", "failed", "skipped"] as const) total[key] += counts[key];
console.log(`\n${ended.flatMap(({ summary }) => summary).join("\n")}`);
for (const { outcome = "", name, reason } of ended.flatMap(({ notPassed }) => notPassed))
  console.log(`${outcome.toUpperCase()} ${name}${reason === undefined ? "" : `: ${reason}`}`);
console.log(`${total.passed} passed, ${total.failed} failed, ${total.skipped} skipped`);
process.exit(total.failed === 0 ? 0 : 1);
