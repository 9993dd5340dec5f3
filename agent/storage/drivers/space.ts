import type { PoolSpace } from "../../../controllers/relay/index.ts";
import type { Host } from "../../host/index.ts";

const TIMEOUT_MS = 30_000;
const BLOCK_BYTES = 512;

export interface DiskFile {
  readonly vmid: number;
  readonly isCopy: boolean;
  readonly file: string;
}

/**
 * `StorageDriver.space` for a folder: the usage of its file system, and the allocated size of each disk file that
 * exists. Uses subprocesses, because a system call on a hung file system never returns.
 */
export async function folderSpace(host: Host, path: string, disks: readonly DiskFile[]): Promise<PoolSpace> {
  const stat = async (args: readonly string[], exitCodes = [0]) =>
    (await host.run("stat", args, { timeoutMs: TIMEOUT_MS, exitCodes })).stdout.trim();
  const counts = (await stat(["-f", "-c", "%b %f %a %S", "--", path])).split(" ").map(Number);
  const [all = 0, unused = 0, available = 0, blockBytes = 0] = counts;
  const listed = disks.length === 0 ? "" : await stat(["-c", "%b %n", "--", ...disks.map(({ file }) => file)], [0, 1]);
  const blocks = new Map([...listed.matchAll(/^(\d+) (.*)$/gm)].map(([, count, file]) => [file, Number(count)]));
  const volumes = disks
    .filter(({ file }) => blocks.has(file))
    .map(({ file, ...volume }) => ({ ...volume, bytes: (blocks.get(file) ?? 0) * BLOCK_BYTES }));
  return { used: (all - unused) * blockBytes, free: available * blockBytes, volumes, recoveryPoints: 0 };
}
