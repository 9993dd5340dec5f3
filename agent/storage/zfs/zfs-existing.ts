/** Disks that other software made. */
import { QuorateError } from "../../../lib/errors.ts";
import type { Host } from "../../host/index.ts";
import { askAboutFile, DISK_FILE, fileSize } from "../disk-file.ts";
import type { ExistingDisk } from "../driver.ts";
import type { ZfsParts } from "./zfs-parts.ts";
import { requireType } from "./zfs-stream.ts";

/** See `StorageDriver.examine`. */
export async function examineDisk({ host, zfs, format }: ZfsParts, dataset: string): Promise<ExistingDisk> {
  const own = await zfs.own(dataset);
  if (own === undefined)
    throw new QuorateError(
      "DataMissing",
      `there is no dataset ${dataset}; import its pool, or rename the disk to that`,
    );
  requireType(dataset, own, format.type);
  if (format.type === "volume") {
    const [sizeBytes = Number.NaN] = await zfs.numbers(dataset, "volsize");
    return { sizeBytes, pids: await usersOf(host, `/dev/zvol/${dataset}`) };
  }
  const path = `${own.get("mountpoint")?.value}/${DISK_FILE}`;
  const sizeBytes = own.get("mounted")?.value === "yes" ? await fileSize(host, path) : undefined;
  if (sizeBytes === undefined)
    throw new QuorateError(
      "DataMissing",
      `${dataset} is not mounted, or holds no ${DISK_FILE}; mount it, and give the raw disk that name`,
    );
  return { sizeBytes, pids: await usersOf(host, path) };
}

/** Compares the links in /proc by their text. Following them could hang on another process's dead share. */
async function usersOf(host: Host, path: string): Promise<number[]> {
  if ((await askAboutFile(host, "stat", ["-L"], path)) === undefined) return [];
  const options = { timeoutMs: 60_000 };
  const target = (await host.run("readlink", ["-e", "--", path], options)).stdout.trim();
  const pattern = target.replaceAll(/[\\*?[]/g, "\\$&");
  const search = ["/proc", "-maxdepth", "3", "-path", "/proc/[0-9]*/fd/*", "-lname", pattern];
  // Exit status 1: a process has ended meanwhile.
  const { stdout } = await host.run("find", search, { ...options, exitCodes: [0, 1] });
  return [...new Set([...stdout.matchAll(/^\/proc\/([0-9]+)\//gm)].map(([, pid]) => Number(pid)))];
}
