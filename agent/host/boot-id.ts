import { QuorateError } from "../../lib/errors.ts";

/**
 * Identifies one boot of a host by the kernel's boot id and the start time of PID 1 (clock ticks since the kernel's
 * boot). The second part is for hosts that are containers: their boots share the kernel's boot id.
 * @param stat the content of /proc/1/stat
 */
export function bootIdOf(bootId: string, stat: string): string {
  // Read field 22 of /proc/1/stat, the start time. Count from the last ")": the program name may contain anything.
  const started = stat.slice(stat.lastIndexOf(")") + 2).split(" ")[19];
  const id = bootId.trim();
  if (!/^[0-9a-f-]{36}$/.test(id) || started === undefined || !/^\d+$/.test(started)) {
    throw new QuorateError("NoBootId", "the host's boot id or the start of its PID 1 cannot be read from /proc");
  }
  return `${id}.${started}`;
}
