/** Checks datasets that other software created, before they are imported as a guest's volumes. */
import { QuorateError } from "../../../../lib/errors.ts";
import type { Host } from "../../../host/index.ts";
import { DISK_FILE, fileSize, runOnFile } from "../disk-file.ts";
import type { ExistingDisk } from "../driver.ts";
import { type FileSystem, requireOwners } from "../file-system.ts";
import type { Properties } from "./zfs-cli.ts";
import { isFileSystem, requireIdMaps } from "./zfs-file-system.ts";
import type { ZfsParts } from "./zfs-parts.ts";
import { requireType } from "./zfs-stream.ts";

/** Checks that an existing dataset can be imported as a volume. @returns its size, and the processes that use it */
export async function examineVolume(
  parts: ZfsParts,
  dataset: string,
  fileSystem: FileSystem | undefined,
): Promise<ExistingDisk> {
  const { host, zfs, format } = parts;
  const own = await zfs.own(dataset);
  if (own === undefined)
    throw new QuorateError(
      "DataMissing",
      `there is no dataset ${dataset}; import its pool, or rename the volume to that`,
    );
  if (fileSystem !== undefined) return examineFileSystem(parts, dataset, own, fileSystem);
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

async function examineFileSystem(
  { host, zfs }: ZfsParts,
  dataset: string,
  own: Properties,
  fileSystem: FileSystem,
): Promise<ExistingDisk> {
  requireType(dataset, own, "filesystem");
  await requireIdMaps(zfs, fileSystem);
  const [quota = 0, referenced = 0] = await zfs.numbers(dataset, "refquota", "referenced");
  const sizeBytes = quota || referenced;
  const folder = own.get("mountpoint")?.value ?? "";
  // If an interrupted import already marked the dataset as a container volume, it has passed the checks below.
  if (isFileSystem(own)) return { sizeBytes, pids: [] };
  if (own.get("mounted")?.value !== "yes")
    throw new QuorateError("DataMissing", `${dataset} is not mounted; mount it: zfs mount ${dataset}`);
  const [child] = [...(await zfs.datasets(dataset, 1))].filter((name) => name !== dataset);
  if (child !== undefined)
    throw new QuorateError("UnexpectedChildren", `${child} would not be replicated with ${dataset}; rename it`);
  await requireOwners(host, folder, fileSystem);
  return { sizeBytes, pids: await containersOn(host, dataset, folder) };
}

/**
 * Finds the processes of containers that have the dataset mounted in their own mount namespace. Unmounting it on the
 * host would not reveal them: unlike host processes, they do not make the unmount fail as busy.
 */
async function containersOn(host: Host, dataset: string, folder: string): Promise<number[]> {
  const search = ["/proc", "-maxdepth", "2", "-path", "/proc/[0-9]*/mounts", "-exec"];
  const grep = ["grep", "-sHF", "--", `${dataset} /`, "{}", "+"];
  // Exit status 1 means no match, or that a process exited during the search.
  const { stdout } = await host.run("find", [...search, ...grep], { timeoutMs: 60_000, exitCodes: [0, 1] });
  const mounts = [...stdout.matchAll(/^\/proc\/(\d+)\/mounts:(\S+) (\S+)/gm)].filter((mount) => mount[2] === dataset);
  // The pids that see the dataset at the host's mountpoint. They are host processes, not a container's.
  const isLikeHost = new Set(
    mounts.filter((mount) => mount[3] === folder.replaceAll(" ", "\\040")).map(([, pid]) => pid),
  );
  return [...new Set(mounts.filter(([, pid]) => !isLikeHost.has(pid)).map(([, pid]) => Number(pid)))];
}

/** Finds the processes that have the file open. Matches /proc links as text: following one could hang on a share. */
async function usersOf(host: Host, path: string): Promise<number[]> {
  if ((await runOnFile(host, "stat", ["-L"], path)) === undefined) return [];
  const options = { timeoutMs: 60_000 };
  const target = (await host.run("readlink", ["-e", "--", path], options)).stdout.trim();
  const pattern = target.replaceAll(/[\\*?[]/g, "\\$&");
  const search = ["/proc", "-maxdepth", "3", "-path", "/proc/[0-9]*/fd/*", "-lname", pattern];
  // `find` exits with 1 if a process ends while /proc is being searched.
  const { stdout } = await host.run("find", search, { ...options, exitCodes: [0, 1] });
  return [...new Set([...stdout.matchAll(/^\/proc\/([0-9]+)\//gm)].map(([, pid]) => Number(pid)))];
}
