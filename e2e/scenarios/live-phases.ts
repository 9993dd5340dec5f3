/**
 * Halts a live migration on a lab in one of its phases. The last three take milliseconds. So when one agent begins to
 * write a mark, the other is stopped, and the first cannot get further than that mark.
 */
import { mkdirSync, readdirSync, readFileSync, readlinkSync, watch } from "node:fs";
import { join } from "node:path";
import { type LabHost, waitFor } from "../../lab/index.ts";
import { PATIENCE_MS } from "./live-guest.ts";

const MARKS = "/var/lib/quorate/moves";

export const PHASES = ["Disks", "Memory", "Complete", "HandedOver", "Resumed"] as const;
export type Phase = (typeof PHASES)[number];

export interface Ends {
  readonly source: LabHost;
  readonly target: LabHost;
}

/** Whose mark shows the phase, and its number among that agent's marks. */
const MARK_OF = {
  Complete: ["target", 2],
  HandedOver: ["source", 2],
  Resumed: ["target", 3],
} as const;

/** The phase in the host's one mark. */
export function markOn(host: LabHost): string | undefined {
  const folder = host.diskPath(MARKS);
  mkdirSync(folder, { recursive: true });
  const file = readdirSync(folder).find((name) => name.endsWith(".json"));
  return file && JSON.parse(readFileSync(join(folder, file), "utf8")).phase;
}

/**
 * @param begin starts the migration, and for `Disks` and `Memory` waits until they are being sent
 * @returns with both agents stopped. Disposing lets those go on that still live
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

/** Its process id on this machine. The agent's pod has the PID namespace of its host. */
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
