import type { Host } from "../../host/index.ts";

/**
 * Whether the host explains why a process does nothing: a thread waits for a disk or for memory (`D`) or is held by a
 * debugger (`t`), the main thread gets too little CPU (`R`), or its cgroup is frozen. A deadlock (`S`) and SIGSTOP
 * (`T`) are no such explanation.
 */
export async function waitsForHost(host: Host, pid: number): Promise<boolean> {
  const read = async (path: string) => String((await host.readFile(path)) ?? "");
  for (const thread of await host.folders.list(`/proc/${pid}/task`)) {
    const [, state] = /^.*\) (\S)/s.exec(await read(`/proc/${pid}/task/${thread}/stat`)) ?? [];
    if (state === "D" || state === "t" || (state === "R" && thread === String(pid))) return true;
  }
  // From a pod's cgroup namespace, the path first leads up to the root.
  const [, cgroup] = /^0::(?:\/\.\.)*(\/.*)$/m.exec(await read(`/proc/${pid}/cgroup`)) ?? [];
  if (cgroup === undefined) return false;
  const events = ["/sys/fs/cgroup", "/sys/fs/cgroup/unified"].map((root) => read(`${root}${cgroup}/cgroup.events`));
  return (await Promise.all(events)).some((text) => /^frozen 1$/m.test(text));
}
