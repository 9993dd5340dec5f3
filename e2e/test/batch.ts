/** Runs test files with node:test, and reports their results and CPU time. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, existsSync, mkdirSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { setPriority } from "node:os";
import { join, relative } from "node:path";
import { ROOT } from "./files.ts";
import { RUN_MARK, unlessInterrupted } from "./interrupt.ts";
import { groupOf } from "./tiers.ts";

export interface Batch {
  readonly name: string;
  readonly files: readonly string[];
  readonly concurrency: number;
  readonly env?: Readonly<Record<string, string>>;
  /** Buffers the output until the batch ends. */
  readonly isQuiet?: boolean;
  /** Runs the batch at low CPU priority. */
  readonly isBackground?: boolean;
}

export interface Row {
  readonly name: string;
  readonly outcome: "passed" | "failed" | "skipped";
  readonly reason?: string;
}

export interface BatchResult {
  readonly rows: readonly Row[];
  readonly summary: readonly string[];
  readonly seconds: number;
}

interface Cost {
  readonly file: string;
  readonly cpuSeconds: number;
  readonly seconds: number;
}

const RESULTS = join(ROOT, "build/tests");
/** Ends a file that hangs. It is far above what any file needs on a loaded machine. */
const FILE_TIMEOUT_MS = 90 * 60_000;
/** At this nice value, a batch gets about a tenth of a contended CPU. */
const BACKGROUND_NICE = 10;
const FOR_SIMULATIONS = [`--import=${join(import.meta.dirname, "untracked-promises.ts")}`, "--max-semi-space-size=64"];

export async function runBatch(batch: Batch): Promise<BatchResult> {
  const { name, files, concurrency, env, isQuiet = false, isBackground = false } = batch;
  await unlessInterrupted();
  const started = Date.now();
  const [text, out, costs] = [emptyFile(`${name}.txt`), emptyFile(`${name}.jsonl`), emptyFile(`${name}.costs.jsonl`)];
  if (files.length === 0)
    return { rows: [{ name, outcome: "failed", reason: "it has no test" }], summary: [], seconds: 0 };
  if (!isQuiet) console.log(`\n=== ${name} tests`);
  const log = isQuiet ? openSync(text, "w") : "inherit";
  const child = spawn(
    process.execPath,
    [
      "--test",
      "--disable-warning=ExperimentalWarning",
      `--import=${join(import.meta.dirname, "cpu-meter.ts")}`,
      ...(files.some((file) => file.startsWith("simulator/") && groupOf(file) === "pure") ? FOR_SIMULATIONS : []),
      `--test-concurrency=${concurrency}`,
      `--test-timeout=${FILE_TIMEOUT_MS}`,
      "--test-reporter=spec",
      "--test-reporter-destination=stdout",
      `--test-reporter=${join(import.meta.dirname, "counts-reporter.ts")}`,
      `--test-reporter-destination=${out}`,
      ...files,
    ],
    {
      cwd: ROOT,
      stdio: ["ignore", log, log],
      detached: isBackground,
      // Hundreds of processes load the same sources.
      env: {
        ...process.env,
        ...env,
        ...RUN_MARK,
        QUORATE_COSTS: costs,
        NODE_COMPILE_CACHE: join(ROOT, "build/compiled"),
      },
    },
  );
  if (isBackground) yieldProcessors(child);
  const [status] = (await once(child, "exit")) as [number | null];
  await unlessInterrupted();
  if (typeof log === "number") {
    closeSync(log);
    console.log(`\n=== ${name} tests\n${readFileSync(text, "utf8")}`);
  }
  const rows = readLines<Row>(out);
  if ((status !== 0 || rows.length === 0) && !rows.some(({ outcome }) => outcome === "failed"))
    rows.push({ name, outcome: "failed", reason: `node --test ended with ${status} after ${rows.length} tests` });
  const seconds = (Date.now() - started) / 1000;
  return { rows, summary: summaryOf(name, rows, readLines<Cost>(costs), seconds), seconds };
}

export function countsOf(rows: readonly Row[]): string {
  return ["passed", "failed", "skipped"]
    .map((word) => `${rows.filter(({ outcome }) => outcome === word).length} ${word}`)
    .join(", ");
}

/** A batch's totals, and its slowest and most CPU-intensive files. */
function summaryOf(name: string, rows: readonly Row[], costs: readonly Cost[], seconds: number): string[] {
  const cpu = costs.reduce((sum, { cpuSeconds }) => sum + cpuSeconds, 0);
  const top = (key: "cpuSeconds" | "seconds") =>
    costs
      .filter((cost) => cost[key] >= 5)
      .sort((a, b) => b[key] - a[key])
      .slice(0, 5);
  const column = (value: number) => value.toFixed(0).padStart(5);
  return [
    `${name.padEnd(5)} ${countsOf(rows)} in ${seconds.toFixed(0)} s, ${cpu.toFixed(0)} s of CPU`,
    ...[...new Set([...top("cpuSeconds"), ...top("seconds")])].map(
      (cost) => `  ${column(cost.seconds)} s ${column(cost.cpuSeconds)} s of CPU  ${relative(ROOT, cost.file)}`,
    ),
  ];
}

/**
 * Lowers the priority of a detached child and of its autogroup, since the kernel divides CPU time among sessions first.
 * Also terminates the child's process group when this process exits.
 */
function yieldProcessors({ pid }: ChildProcess): void {
  if (pid === undefined) return;
  setPriority(pid, BACKGROUND_NICE);
  const session = `/proc/${pid}/autogroup`;
  if (existsSync(session)) writeFileSync(session, `${BACKGROUND_NICE}`);
  process.once("exit", () => {
    try {
      process.kill(-pid);
    } catch {
      // The process group has exited.
    }
  });
}

function emptyFile(name: string): string {
  mkdirSync(RESULTS, { recursive: true });
  const file = join(RESULTS, name);
  rmSync(file, { force: true });
  return file;
}

export function readLines<T>(file: string): T[] {
  const lines = existsSync(file) ? readFileSync(file, "utf8").split("\n") : [];
  return lines.filter(Boolean).map((line) => JSON.parse(line) as T);
}
