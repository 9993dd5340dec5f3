/**
 * Stops everything that the tests started when the runner is interrupted. Passing the signal on is not enough: test
 * processes survive SIGTERM, and labs and API servers detach themselves.
 */
import { randomUUID } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { constants } from "node:os";
import { labsHeldBy, tearDown, waitFor } from "../lab/index.ts";
import { identifyProcess, processLives } from "../tools/index.ts";

const MARK = `TEST_RUN_${randomUUID().replaceAll("-", "")}`;

/** The environment that marks a process, and all that it starts, as part of a batch of this run. */
export function markOf(batch: string): Record<string, string> {
  return { [MARK]: batch };
}

let stopping: Promise<never> | undefined;

/** @param finish runs when the processes are gone, before this one exits with 128 plus the signal's number */
export function stopOnSignal(finish: () => Promise<void>): void {
  const stop = async (signal: "SIGINT" | "SIGTERM" | "SIGHUP") => {
    await stopProcesses().catch((error) => console.error(`some tests were not stopped: ${error}`));
    await finish();
    console.log(`interrupted by ${signal}`);
    process.exit(128 + constants.signals[signal]);
  };
  // Not `once`: make passes on a signal that its whole process group has received.
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const)
    process.on(signal, () => {
      stopping ??= stop(signal);
    });
}

/** Never resolves after an interrupt, so that no test starts, and no killed test is recorded as a failure. */
export async function unlessInterrupted(): Promise<void> {
  await stopping;
}

/** Stops what a batch has started. Its runner survives, to report the killed files and start the remaining ones. */
export function stopFilesOf(batch: string, runner: number | undefined): Promise<void> {
  return killWithLabs(ownProcesses(batch).filter((pid) => pid !== runner));
}

async function stopProcesses(): Promise<void> {
  const pids = ownProcesses();
  // A dying process loses its environment and its parent before it ends, so a later search would miss it.
  const killed = pids.flatMap((pid) => identifyProcess(pid) ?? []);
  await killWithLabs(pids);
  const haveEnded = () => {
    const late = ownProcesses();
    killed.push(...late.flatMap((pid) => identifyProcess(pid) ?? []));
    kill(late);
    return !killed.some(processLives);
  };
  await waitFor(haveEnded, 30_000, "the processes of the tests to end");
}

async function killWithLabs(pids: readonly number[]): Promise<void> {
  const labs = labsHeldBy(pids);
  kill(pids);
  // The hosts of a lab have their own environment, and may be frozen.
  for (const name of labs) await tearDown(name);
}

/** The processes with a mark, and their descendants, which may have replaced their environment. */
function ownProcesses(batch?: string): number[] {
  const mark = batch === undefined ? `${MARK}=` : `${MARK}=${batch}\0`;
  const all = readdirSync("/proc").map(Number).filter(Number.isInteger);
  const children = Map.groupBy(all, (pid) => Number(/^PPid:\s*(\d+)/m.exec(readProc(pid, "status"))?.[1]));
  const own = new Set(all.filter((pid) => readProc(pid, "environ").includes(mark)));
  for (const pid of own) for (const child of children.get(pid) ?? []) own.add(child);
  return [...own];
}

function kill(pids: readonly number[]): void {
  for (const pid of pids) {
    try {
      process.kill(pid, "SIGKILL");
    } catch {
      // The process has exited.
    }
  }
}

/** Empty if the process has ended, or belongs to another user. */
function readProc(pid: number, file: string): string {
  try {
    return readFileSync(`/proc/${pid}/${file}`, "latin1");
  } catch {
    return "";
  }
}
