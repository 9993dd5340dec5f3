import { readFileSync } from "node:fs";

/**
 * Identifies a process despite pid reuse, by its pid, start time and boot id. It is stored in files, so that other
 * processes can check whether a server or a lock's holder is still alive.
 */
export interface ProcessIdentity {
  pid: number;
  /** Clock ticks from boot to the start of the process (field 22 of /proc/PID/stat). */
  startTicks: string;
  bootId: string;
}

export function currentBootId(): string {
  return readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim();
}

/** The identity of a running process; undefined if it does not exist, or is a zombie with no other threads. */
export function identifyProcess(pid: number): ProcessIdentity | undefined {
  let stat: string;
  try {
    stat = readFileSync(`/proc/${pid}/stat`, "utf8");
  } catch {
    return undefined;
  }
  // The second field is the name in brackets and may hold anything, so count from its end; the third is the state.
  const [state, ...fields] = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  const startTicks = fields[18];
  // A zombie whose other threads are still exiting holds its ports and files, so it counts as running.
  const threads = Number(fields[16]);
  if ((state === "Z" && threads <= 1) || state === "X" || startTicks === undefined) return undefined;
  return { pid, startTicks, bootId: currentBootId() };
}

/** Whether exactly this process still runs. */
export function processLives(identity: ProcessIdentity): boolean {
  const now = identifyProcess(identity.pid);
  return now !== undefined && now.startTicks === identity.startTicks && now.bootId === identity.bootId;
}
