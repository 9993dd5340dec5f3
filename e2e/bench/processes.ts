/** Measures the processes of Quorate on the hosts of a lab. They are processes of this machine, too. */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { systemClock } from "../../lib/clock.ts";

export interface PartUse {
  readonly part: string;
  readonly pid: number;
  /** Percent of one CPU. */
  readonly cpuPercent: number;
  readonly rssBytes: number;
  /** A child process exited during the measurement. Detected by the children's page faults, which count at exit. */
  readonly startedAny: boolean;
}

const PART = /quorate\.mjs (controllers|agent|keeper)\b/;

/** Measures the Quorate processes among `pids`, omitting any that exit meanwhile. */
export async function measureParts(pids: readonly number[], seconds: number): Promise<PartUse[]> {
  return measure(pids, seconds, (command) => PART.exec(command.replaceAll("\0", " "))?.[1]);
}

/** @param partOf the name of what has this command line (words end with NUL); undefined for what is not measured */
export async function measure(
  pids: readonly number[],
  seconds: number,
  partOf: (command: string) => string | undefined,
): Promise<PartUse[]> {
  const parts = pids.flatMap((pid) => {
    const part = partOf(readProc(pid, "cmdline") ?? "");
    return part === undefined ? [] : [{ part, pid, ticks: ticks(pid), faults: childFaults(pid) }];
  });
  const from = systemClock.elapsedMs();
  await systemClock.sleep(seconds * 1000);
  const passed = (systemClock.elapsedMs() - from) / 1000;
  return parts.flatMap(({ part, pid, ticks: before, faults }) => {
    const after = ticks(pid);
    const rss = /^VmRSS:\s+(\d+) kB$/m.exec(readProc(pid, "status") ?? "")?.[1];
    if (before === undefined || after === undefined || rss === undefined) return [];
    const cpuPercent = ((after - before) / ticksPerSecond() / passed) * 100;
    return [{ part, pid, cpuPercent, rssBytes: Number(rss) * 1024, startedAny: childFaults(pid) !== faults }];
  });
}

export interface ProcessUse {
  /** All memory that the process has in use: its own, and pages of its program's file. */
  readonly rssBytes: number;
  /** Anonymous memory (RssAnon). */
  readonly ownBytes: number;
  readonly cpuSeconds: number;
}

/** Undefined when there is no such process. */
export function useOf(pid: number): ProcessUse | undefined {
  const status = readProc(pid, "status");
  const spent = ticks(pid);
  if (status === undefined || spent === undefined) return undefined;
  const bytes = (name: string) => Number(new RegExp(`^${name}:\\s+(\\d+) kB$`, "m").exec(status)?.[1]) * 1024;
  return { rssBytes: bytes("VmRSS"), ownBytes: bytes("RssAnon"), cpuSeconds: spent / ticksPerSecond() };
}

function ticksPerSecond(): number {
  return Number(execFileSync("getconf", ["CLK_TCK"], { encoding: "utf8" }));
}

/** User and system time of the process (fields 14 and 15 of proc(5) stat, counted behind the name). */
function ticks(pid: number): number | undefined {
  const stat = readProc(pid, "stat");
  if (stat === undefined) return undefined;
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return Number(fields[11]) + Number(fields[12]);
}

/** Field 11 of proc(5) stat. */
function childFaults(pid: number): number {
  const stat = readProc(pid, "stat") ?? "";
  return Number(stat.slice(stat.lastIndexOf(")") + 2).split(" ")[8]);
}

function readProc(pid: number, file: string): string | undefined {
  try {
    return readFileSync(`/proc/${pid}/${file}`, "utf8");
  } catch {
    return undefined;
  }
}
