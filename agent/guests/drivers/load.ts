import type { Host } from "../../host/index.ts";

/** The CPU time that the processes of a unit have used, and the memory that they hold. */
export interface UnitLoad {
  /** CPU time since the unit started. A restart resets it to 0. */
  readonly cpuMilliseconds: number;
  /** Resident memory, excluding the page cache, which the kernel can drop. */
  readonly memoryBytes: number;
  readonly processes?: UnitProcesses;
}

export interface UnitProcesses {
  readonly mainPid: number;
  readonly pids: readonly number[];
  /** A container's cgroup folder. Its processes are in child cgroups, and not in `pids`. */
  readonly folder?: string | undefined;
}

const PROPERTIES = ["Id", "MainPID", "ControlGroup"];
const COUNTERS = ["CPUUsageNSec"];
/** The tick length of /proc (USER_HZ), which is the same on all current architectures. */
const TICK_MS = 10;
/** Mount points of systemd's cgroup hierarchy: unified, hybrid and legacy. */
const HIERARCHIES = ["/sys/fs/cgroup", "/sys/fs/cgroup/unified", "/sys/fs/cgroup/systemd"];

/** The CPU time and memory of running systemd units, by unit name. Omits units whose usage cannot be read. */
export async function unitLoads(host: Host, units: readonly string[]): Promise<Map<string, UnitLoad>> {
  if (units.length === 0) return new Map();
  const unitProperties = await host.systemd.watch(units, PROPERTIES, COUNTERS);
  const loads = new Map<string, UnitLoad>();
  for (const properties of unitProperties) {
    const value = (name: string) => properties.get(name) ?? "";
    const mainPid = Number(value("MainPID"));
    if (!(mainPid > 0)) continue;
    const { pids, folder } = await processes(host, value("ControlGroup"), mainPid);
    // Prefer CPUUsageNSec, which includes exited processes. Without CPU accounting, it is "not set" or UINT64_MAX.
    const counted = /^[0-9]{1,18}$/.test(value("CPUUsageNSec")) ? Number(value("CPUUsageNSec")) / 1e6 : undefined;
    const all = await Promise.all(pids.map((pid) => processLoad(host, pid, counted === undefined)));
    const used = all.filter((load) => load !== undefined);
    if (used.length === 0) continue;
    const isContainer = value("Id").endsWith(".container.service");
    const below = isContainer ? await groupMemory(host, value("ControlGroup")) : undefined;
    loads.set(value("Id"), {
      cpuMilliseconds: counted ?? used.reduce((sum, load) => sum + load.cpuMilliseconds, 0),
      memoryBytes: below ?? used.reduce((sum, load) => sum + load.memoryBytes, 0),
      processes: { mainPid, pids, ...(isContainer && { folder }) },
    });
  }
  return loads;
}

async function processes(host: Host, group: string, mainPid: number): Promise<Omit<UnitProcesses, "mainPid">> {
  if (!group.startsWith("/") || group.includes("..")) return { pids: [mainPid] };
  let folder: string | undefined;
  for (const hierarchy of HIERARCHIES) {
    const text = await host.readFile(`${hierarchy}${group}/cgroup.procs`).catch(() => undefined);
    const pids = (text?.toString() ?? "").split("\n").map(Number);
    if (text !== undefined) folder ??= `${hierarchy}${group}`;
    if (pids.includes(mainPid)) return { pids: pids.filter((pid) => pid > 0), folder };
  }
  return { pids: [mainPid], folder };
}

/** The anonymous and shared memory of a container's cgroup and its descendants, in bytes. */
async function groupMemory(host: Host, group: string): Promise<number | undefined> {
  for (const hierarchy of ["/sys/fs/cgroup", "/sys/fs/cgroup/memory"]) {
    const stat = String(await host.readFile(`${hierarchy}${group}/memory.stat`).catch(() => ""));
    const of = (name: string) => Number(new RegExp(`^${name} ([0-9]+)$`, "m").exec(stat)?.[1]);
    const bytes = of("anon") + of("shmem") || of("total_rss") + of("total_shmem");
    if (bytes > 0) return bytes;
  }
  return undefined;
}

export async function processLoad(host: Host, pid: number, withCpu = true): Promise<UnitLoad | undefined> {
  const read = async (name: string) => (await host.readFile(`/proc/${pid}/${name}`).catch(() => undefined))?.toString();
  const [stat, status] = [withCpu ? await read("stat") : "", await read("status")];
  if (stat === undefined || status === undefined) return undefined;
  // Split /proc/PID/stat after the last ")", because the program name before it may contain any character.
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  const kibibytes = (name: string) => Number(new RegExp(`^${name}:\\s+([0-9]+) kB$`, "m").exec(status)?.[1] ?? 0);
  return {
    cpuMilliseconds: (Number(fields[11] ?? 0) + Number(fields[12] ?? 0)) * TICK_MS,
    memoryBytes: (kibibytes("RssAnon") + kibibytes("RssShmem")) * 1024,
    processes: { mainPid: pid, pids: [pid] },
  };
}
