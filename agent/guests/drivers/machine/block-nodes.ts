import type { Disk } from "../driver.ts";
import type { MigrationMonitor } from "./migration/monitor.ts";

/** Options of the QEMU block node that opens a disk's file or device. The guest's flushes always reach the disk. */
export function fileNode({ path, direct, device }: Disk, ioUring: boolean): object {
  return {
    driver: device === undefined ? "file" : "host_device",
    filename: path,
    // Without O_DIRECT, use threads: native AIO does not work, and io_uring would fall back to threads anyway.
    aio: !direct ? "threads" : ioUring ? "io_uring" : "native",
    discard: "unmap",
    cache: { direct, "no-flush": false },
  };
}

/** Options of a disk's raw-format QEMU block node. @param file the node below it, as options or by name */
export function diskNode(name: string, file: object | string): Record<string, unknown> {
  return { driver: "raw", "node-name": name, discard: "unmap", "detect-zeroes": "unmap", file };
}

/**
 * The name of the block node through which a machine sees a read-only disk. The disk's own node below it stays
 * writable, because a live migration's target receives the data there.
 */
export function viewOf(node: string): string {
  return `view-${node}`;
}

/** Maps the name of each QEMU block node to the name of its `file` child. */
export async function filesBelow(qmp: MigrationMonitor): Promise<Map<string | undefined, string | undefined>> {
  type Statistics = { "node-name"?: string; parent?: Statistics };
  const all = await qmp.run<Statistics[]>("query-blockstats", { "query-nodes": true });
  return new Map(all.map((each) => [each["node-name"], each.parent?.["node-name"]]));
}
