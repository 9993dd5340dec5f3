import type { Disk } from "../driver.ts";
import type { MigrationMonitor } from "./migration/monitor.ts";

/** The protocol node of a disk. Flushes of the guest always reach the disk. */
export function fileNode({ path, direct, device }: Disk, ioUring: boolean): object {
  return {
    driver: device === undefined ? "file" : "host_device",
    filename: path,
    // Native I/O needs O_DIRECT. io_uring hands buffered I/O to threads as well.
    aio: !direct ? "threads" : ioUring ? "io_uring" : "native",
    discard: "unmap",
    cache: { direct, "no-flush": false },
  };
}

/** The raw format node of a disk. @param file its protocol node, as options or by name */
export function diskNode(name: string, file: object | string): Record<string, unknown> {
  return { driver: "raw", "node-name": name, discard: "unmap", "detect-zeroes": "unmap", file };
}

/** Maps the name of each QEMU block node to the name of its `file` child. */
export async function filesBelow(qmp: MigrationMonitor): Promise<Map<string | undefined, string | undefined>> {
  type Statistics = { "node-name"?: string; parent?: Statistics };
  const all = await qmp.run<Statistics[]>("query-blockstats", { "query-nodes": true });
  return new Map(all.map((each) => [each["node-name"], each.parent?.["node-name"]]));
}
