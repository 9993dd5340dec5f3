/** Reads the kernel's disk and network byte counters from /proc and /sys, without starting a process. */
import type { Guest } from "../../../crds/index.ts";
import type { Host } from "../../host/index.ts";
import type { UnitProcesses } from "../drivers/index.ts";

type Files = Pick<Host, "readFile" | "folders">;

/** Bytes read and written, or received and sent. */
export type Pair = readonly [number, number];
/** Byte counters by device name. */
export type Counters = ReadonlyMap<string, Pair>;

const SECTOR_BYTES = 512;
/** Matches whole disks. Partitions, RAID, device mapper and zvols would count the same bytes again. */
const WHOLE_DISK = /^((s|v|xv|h)d[a-z]+|dasd[a-z]+|nvme\d+(c\d+)?n\d+|mmcblk\d+)$/;
const GUEST_PORT = /^(q\d+n|vnet)\d+$/;
const CONTROL_FILE =
  /^((cgroup|cpu|cpuset|io|memory|pids|hugetlb|rdma|misc|irq|dmem)\.(?!.*(service|slice|scope)$)|tasks$|notify_on_release$)/;
/** Limits on the scan of a guest's cgroups and processes, since a container can create any number of them. */
const MAX_GROUPS = 256;
const MAX_PROCESSES = 1024;
const MAX_OPEN_FILES = 1024;

/** The bytes transferred between two samples, summed over devices. Undefined if no device is in both samples. */
export function growth(before: Counters, now: Counters): Pair | undefined {
  let sum: Pair | undefined;
  for (const [device, [first, second]] of now) {
    const old = before.get(device);
    if (old !== undefined)
      sum = [(sum?.[0] ?? 0) + Math.max(0, first - old[0]), (sum?.[1] ?? 0) + Math.max(0, second - old[1])];
  }
  return sum;
}

export async function diskCounters(host: Files): Promise<Counters> {
  const rows = (await text(host, "/proc/diskstats")).split("\n").map((line) => line.trim().split(/\s+/));
  // /proc/diskstats lists a multipath NVMe disk (nvme0n1) and each path to it (nvme0c0n1). Count only the paths: the
  // disk's row is zero on Linux 6.1, and repeats their I/O on 6.12.
  const withPaths = rows.flatMap(([, , name = ""]) => (/^nvme\d+c/.test(name) ? name.replace(/c\d+/, "") : []));
  const disks = rows.filter(([, , name = ""]) => WHOLE_DISK.test(name) && !withPaths.includes(name));
  return new Map(disks.map((row) => [row[2] ?? "", [Number(row[5]) * SECTOR_BYTES, Number(row[9]) * SECTOR_BYTES]]));
}

/** The bytes received and sent by each network interface of the host. */
export async function interfaceCounters(host: Files): Promise<Counters> {
  // Use pid 1: /proc/net shows the reader's network namespace, which may be a pod's.
  const lines = (await text(host, "/proc/1/net/dev")).matchAll(/^ *([^\s:]+): *(\d+)(?: +\d+){7} +(\d+)/gm);
  return new Map([...lines].map(([, name = "", received, sent]) => [name, [Number(received), Number(sent)]]));
}

/**
 * The host-side interfaces of a guest's network cards. Quorate names them after the vmid. libvirt does not, so its taps
 * are looked up in QEMU's /proc/PID/fdinfo.
 */
export async function guestPorts(
  host: Files,
  { spec, status }: Guest,
  pid: number | undefined,
  names: readonly string[],
): Promise<string[]> {
  if (spec.machine?.driver !== "Libvirt")
    return names.filter((name) => name.startsWith(`q${status?.vmid}n`) && GUEST_PORT.test(name));
  const ports = new Set<string>();
  for (const file of (await host.folders.list(`/proc/${pid}/fdinfo`).catch(() => [])).slice(0, MAX_OPEN_FILES)) {
    const [, name] = /^iff:\t(\S+)$/m.exec(await text(host, `/proc/${pid}/fdinfo/${file}`)) ?? [];
    if (name !== undefined) ports.add(name);
  }
  return [...ports];
}

/**
 * The network interfaces whose traffic is the host's total: the physical ones, since bridges, bonds and VLANs would
 * count the same bytes again. A host without any, such as a container, uses its virtual ones.
 */
export async function hostCards({ folders }: Files, names: readonly string[]): Promise<string[]> {
  const physical: string[] = [];
  const virtual: string[] = [];
  for (const name of names.filter((each) => each !== "lo" && !GUEST_PORT.test(each))) {
    if (await folders.isThere(`/sys/class/net/${name}/device`)) physical.push(name);
    else if (!(await folders.isThere(`/sys/class/net/${name}/bridge`))) virtual.push(name);
  }
  return physical.length > 0 ? physical : virtual;
}

/**
 * Sums the disk I/O of a guest's processes from /proc/PID/io. The cgroup's io.stat would miss files on ZFS, and needs
 * the io controller, which systemd leaves off. Undefined if no process is readable, or there are too many.
 */
export async function processCounters(host: Files, { pids, folder }: UnitProcesses): Promise<Pair | undefined> {
  let sum: Pair | undefined;
  // Read sequentially, so that a hung read occupies only one of Node's threads.
  for (const pid of folder === undefined ? pids.slice(0, MAX_PROCESSES) : await processesBelow(host, folder)) {
    const [, read, written] =
      /^read_bytes: (\d+)\nwrite_bytes: (\d+)$/m.exec(await text(host, `/proc/${pid}/io`)) ?? [];
    if (written !== undefined) sum = [(sum?.[0] ?? 0) + Number(read), (sum?.[1] ?? 0) + Number(written)];
  }
  return sum;
}

async function processesBelow(host: Files, folder: string): Promise<number[]> {
  const groups = [folder];
  const pids: number[] = [];
  for (const group of groups) {
    const [own, names] = [await text(host, `${group}/cgroup.procs`), await host.folders.list(group).catch(() => [])];
    for (const [pid] of own.matchAll(/^\d+$/gm)) pids.push(Number(pid));
    for (const name of names) if (!CONTROL_FILE.test(name)) groups.push(`${group}/${name}`);
    if (groups.length > MAX_GROUPS || pids.length > MAX_PROCESSES) return [];
  }
  return pids;
}

async function text(host: Files, path: string): Promise<string> {
  return String((await host.readFile(path).catch(() => undefined)) ?? "");
}
