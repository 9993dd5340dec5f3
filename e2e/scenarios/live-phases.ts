/**
 * Halts a live migration in a given phase. The last three phases take milliseconds, so one agent is stopped as soon as
 * the other begins to write its phase file (mark), which keeps both from advancing.
 */
import { mkdirSync, readdirSync, readFileSync, readlinkSync, watch } from "node:fs";
import { join } from "node:path";
import { type LabHost, waitFor } from "../lab/index.ts";
import { PATIENCE_MS } from "./live-guest.ts";

const MARKS = "/var/lib/quorate/moves";

export const PHASES = ["Disks", "Memory", "Complete", "HandedOver", "Resumed"] as const;
export type Phase = (typeof PHASES)[number];

export interface Ends {
  readonly source: LabHost;
  readonly target: LabHost;
}

/** For each short phase: the agent that records it, and in which write of its phase file. */
const MARK_OF = {
  Complete: ["target", 2],
  HandedOver: ["source", 2],
  Resumed: ["target", 3],
} as const;

/** The phase that the host has recorded for its only migration. */
export function markOn(host: LabHost): string | undefined {
  const folder = host.diskPath(MARKS);
  mkdirSync(folder, { recursive: true });
  const file = readdirSync(folder).find((name) => name.endsWith(".json"));
  return file && JSON.parse(readFileSync(join(folder, file), "utf8")).phase;
}

/**
 * Returns with both agents stopped in the phase. Disposing the result resumes the surviving agents.
 * @param begin starts the migration, and for `Disks` and `Memory` waits until they are being sent
 */
export async function haltAt(phase: Phase, ends: Ends, begin: () => Promise<void>): Promise<Disposable> {
  const pids = { source: await agentOf(ends.source), target: await agentOf(ends.target) };
  const signal = (name: "SIGSTOP" | "SIGCONT", ...of: number[]) => {
    for (const pid of of) if (isAgent(pid)) process.kill(pid, name);
  };
  const resume = () => signal("SIGCONT", pids.source, pids.target);
  const isLong = phase === "Disks" || phase === "Memory";
  const [writer, count] = isLong ? (["source", undefined] as const) : MARK_OF[phase];
  const temporary = new Set<string>();
  let isWritten = isLong;
  markOn(ends[writer]);
  const watcher = watch(ends[writer].diskPath(MARKS), (_, name) => {
    if (name?.endsWith(".tmp")) temporary.add(name);
    if (temporary.size !== count) return;
    signal("SIGSTOP", pids[writer === "source" ? "target" : "source"]);
    isWritten ||= name?.endsWith(".json") === true;
  });
  try {
    await begin();
    await waitFor(() => isWritten, PATIENCE_MS, `the mark of ${phase}`, { intervalMs: 20 });
    signal("SIGSTOP", pids.source, pids.target);
    return { [Symbol.dispose]: resume };
  } catch (error) {
    resume();
    throw error;
  } finally {
    watcher.close();
  }
}

/** The agent's pid on this machine. Its pod shares the host's PID namespace. */
async function agentOf(host: LabHost): Promise<number> {
  const namespace = readlinkSync(join(await host.livePath(""), "../ns/pid"));
  const find = () =>
    readdirSync("/proc")
      .map(Number)
      .find((pid) => isAgent(pid) && readlinkSync(`/proc/${pid}/ns/pid`) === namespace);
  return waitFor(find, PATIENCE_MS, `the agent of ${host.name}`);
}

function isAgent(pid: number): boolean {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, "utf8").replaceAll("\0", " ").includes("quorate.mjs agent");
  } catch {
    return false;
  }
}
