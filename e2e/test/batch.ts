/** Runs test files with node:test, and reports their results. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, existsSync, mkdirSync, openSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { setPriority } from "node:os";
import { join } from "node:path";
import { ROOT } from "./files.ts";
import { markOf, stopFilesOf, unlessInterrupted } from "./interrupt.ts";
import { groupOf } from "./tiers.ts";

export interface Batch {
  readonly name: string;
  readonly files: readonly string[];
  readonly concurrency: number;
  /** The running files are killed if no test ends for this long. */
  readonly stallMs: number;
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
  readonly seconds: number;
}

const RESULTS = join(ROOT, "build/tests");
/** At this nice value, a batch gets about a tenth of a contended CPU. */
const BACKGROUND_NICE = 10;
const FOR_SIMULATIONS = [`--import=${join(import.meta.dirname, "untracked-promises.ts")}`, "--max-semi-space-size=64"];

export async function runBatch(batch: Batch): Promise<BatchResult> {
  const { name, files, concurrency, env, isQuiet = false, isBackground = false } = batch;
  await unlessInterrupted();
  const started = Date.now();
  if (files.length === 0) return { rows: [{ name, outcome: "failed", reason: "it has no test" }], seconds: 0 };
  const [text, out] = [join(RESULTS, `${name}.txt`), join(RESULTS, `${name}.jsonl`)];
  mkdirSync(RESULTS, { recursive: true });
  rmSync(out, { force: true });
  if (!isQuiet) console.log(`\n=== ${name} tests`);
  const log = isQuiet ? openSync(text, "w") : "inherit";
  const child = spawn(
    process.execPath,
    [
      "--test",
      "--disable-warning=ExperimentalWarning",
      ...(files.some((file) => file.startsWith("simulator/") && groupOf(file) === "pure") ? FOR_SIMULATIONS : []),
      `--test-concurrency=${concurrency}`,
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
      env: { ...process.env, ...env, ...markOf(name), NODE_COMPILE_CACHE: join(ROOT, "build/compiled") },
    },
  );
  if (isBackground && child.pid !== undefined) lowerPriority(child.pid);
  const stalls = killWhenStalled(batch, child, out);
  const [status] = (await once(child, "exit")) as [number | null];
  await unlessInterrupted();
  if (typeof log === "number") {
    closeSync(log);
    console.log(`\n=== ${name} tests\n${readFileSync(text, "utf8")}`);
  }
  const rows = [...readLines<Row>(out), ...stalls.map((reason): Row => ({ name, outcome: "failed", reason }))];
  if ((status !== 0 || rows.length === 0) && !rows.some(({ outcome }) => outcome === "failed"))
    rows.push({ name, outcome: "failed", reason: `node --test ended with ${status} after ${rows.length} tests` });
  return { rows, seconds: (Date.now() - started) / 1000 };
}

/**
 * Kills the running test files if no result is written for `stallMs`. `--test-timeout` misses a file that outlives its
 * tests, as one does if a failed test leaves a timer or a process behind.
 * @returns a list that gets a message for each stall
 */
function killWhenStalled({ name, stallMs }: Batch, runner: ChildProcess, results: string): string[] {
  const stalls: string[] = [];
  let last = { size: 0, atMs: performance.now() };
  const timer = setInterval(() => {
    const size = statSync(results, { throwIfNoEntry: false })?.size ?? 0;
    if (size === last.size) {
      if (performance.now() - last.atMs < stallMs) return;
      stalls.push(`no test ended for ${stallMs / 1000} s, so the running files were killed`);
      stopFilesOf(name, runner.pid).catch(console.error);
    }
    last = { size, atMs: performance.now() };
  }, 1000);
  runner.once("exit", () => clearInterval(timer));
  return stalls;
}

export function countsOf(rows: readonly Row[]): string {
  return ["passed", "failed", "skipped"]
    .map((word) => `${rows.filter(({ outcome }) => outcome === word).length} ${word}`)
    .join(", ");
}

/** The kernel divides CPU time among sessions first, so the session's autogroup needs the nice value too. */
function lowerPriority(pid: number): void {
  setPriority(pid, BACKGROUND_NICE);
  const session = `/proc/${pid}/autogroup`;
  if (existsSync(session)) writeFileSync(session, `${BACKGROUND_NICE}`);
}

export function readLines<T>(file: string): T[] {
  const lines = existsSync(file) ? readFileSync(file, "utf8").split("\n") : [];
  return lines.filter(Boolean).map((line) => JSON.parse(line) as T);
}
