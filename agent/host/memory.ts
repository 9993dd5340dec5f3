import type { Host } from "./host.ts";

export interface HostMemoryUse {
  readonly totalBytes: number;
  /** Memory available to new guests: MemAvailable plus the shrinkable ZFS cache, which the kernel does not count. */
  readonly availableBytes: number;
  /** How large the ZFS cache may grow. Undefined without ZFS in the kernel. */
  readonly arcLimitBytes: number | undefined;
}

/** Reads the host's total and available memory, and its ZFS ARC limit. Undefined without a valid /proc/meminfo. */
export async function memoryUse(host: Pick<Host, "readFile">): Promise<HostMemoryUse | undefined> {
  const meminfo = String(await host.readFile("/proc/meminfo"));
  const arcstats = String(await host.readFile("/proc/spl/kstat/zfs/arcstats").catch(() => undefined));
  const bytes = (name: string) => Number(new RegExp(`^${name}:\\s+(\\d+) kB$`, "m").exec(meminfo)?.[1]) * 1024;
  const arc = (name: string) => Number(new RegExp(`^${name}\\s+\\d+\\s+(\\d+)$`, "m").exec(arcstats)?.[1] ?? 0);
  const availableBytes = bytes("MemAvailable") + Math.max(0, arc("size") - arc("c_min"));
  const totalBytes = bytes("MemTotal");
  if (Number.isNaN(totalBytes + availableBytes)) return undefined;
  return { totalBytes, availableBytes, arcLimitBytes: arc("c_max") || undefined };
}
