import { dirname } from "node:path";
import type { Host } from "../../../host/index.ts";

/**
 * Whether an unresponsive process is stalled by the host, and not hung: a thread is in state `D` (disk or memory wait)
 * or `t` (debugger), the main thread is in `R` (starved of CPU), or the cgroup is frozen. The states `S` (deadlock) and
 * `T` (SIGSTOP) count as hung.
 */
export async function waitsForHost(host: Host, pid: number): Promise<boolean> {
  const read = async (path: string) => String((await host.readFile(path)) ?? "");
  for (const thread of await host.folders.list(`/proc/${pid}/task`)) {
    const [, state] = /^.*\) (\S)/s.exec(await read(`/proc/${pid}/task/${thread}/stat`)) ?? [];
    if (state === "D" || state === "t" || (state === "R" && thread === String(pid))) return true;
  }
  // Skip the leading "/.." parts that a host cgroup's path has when it is read from a pod's cgroup namespace.
  const [, cgroup] = /^0::(?:\/\.\.)*(\/.*)$/m.exec(await read(`/proc/${pid}/cgroup`)) ?? [];
  if (cgroup === undefined) return false;
  // Check whether the cgroup or an ancestor is frozen. On Linux 6.1, cgroup.events misses that for KVM processes.
  for (let group = cgroup; group !== "/"; group = dirname(group))
    for (const root of ["/sys/fs/cgroup", "/sys/fs/cgroup/unified"])
      if ((await read(`${root}${group}/cgroup.freeze`)).trim() === "1") return true;
  return false;
}
