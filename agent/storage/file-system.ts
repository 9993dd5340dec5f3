/**
 * Volumes that are file systems with a quota. A container decides all that is in one, so the host follows none of its
 * links, and keeps nothing of its own there. Owners are stored as the host sees them, and so are the same on every
 * host.
 */
import { QuorateError } from "../../lib/errors.ts";
import { type Host, type RunOptions, UntrustedTree } from "../host/index.ts";
import { PATHS } from "../runtime/index.ts";
import { askAboutFile, COPY_TIMEOUT_MS } from "./disk-file.ts";
import { type IdMap, type Root, rangesOf, unpack } from "./unpack.ts";

export interface FileSystem {
  /** Absent: the container is privileged. */
  readonly idMap?: IdMap | undefined;
  /** It is a container's root. This counts only when it is filled from an archive. */
  readonly root?: Root & { readonly isNewSystem: boolean };
}

/** The root of a new system has this file until its first start has replaced the image's keys. */
export const NEW_ROOT_MARK = "/.quorate-new";

/** Only root can enter it. It is not below a folder that anybody would remove with its content. */
export const MOUNTS = PATHS.mounts;

/** Of unprivileged containers. A privileged one has all ids, but is taken not to use these. */
const USUAL_RANGE = { hostId: 100_000, count: 65_536 };
/** For rsync. By checksum, because a file may change and keep its size and time. */
const EXACTLY = ["-aHAXSx", "--numeric-ids", "--checksum", "--modify-window=-1"];

/**
 * Fills an empty file system, and returns when that is on the disk.
 * @param image a tar archive with the owners that the container sees, or a folder with those that the host sees
 * @throws QuorateError ImageMissing, ImageRefused, ImageTooLarge
 */
export async function fillFileSystem(
  host: Host,
  folder: string,
  { idMap, root }: FileSystem,
  image: string | undefined,
): Promise<void> {
  const run = (command: string, ...args: string[]) => host.run(command, args, { timeoutMs: COPY_TIMEOUT_MS });
  const rootOf = (type: "User" | "Group") =>
    rangesOf(idMap ?? [], type).find(({ containerId }) => containerId === 0)?.hostId ?? 0;
  await run("chown", `+${rootOf("User")}:+${rootOf("Group")}`, "--", folder);
  await run("chmod", "0755", "--", folder);
  if (image !== undefined) {
    const type = await askAboutFile(host, "stat", ["-L", "-c", "%F"], image);
    if (type === undefined)
      throw new QuorateError(
        "ImageMissing",
        `image ${image} is not on this host; put it there or correct the guest's image`,
      );
    if (type.trim() === "directory") {
      await requireOwners(host, image, { idMap });
      await run("cp", "--archive", "--reflink=auto", "--no-target-directory", "--", image, folder);
    } else {
      await unpack(host, image, folder, idMap, root);
      const owner = { uid: rootOf("User"), gid: rootOf("Group") };
      if (root?.isNewSystem) await new UntrustedTree(host.path(folder), owner).write(NEW_ROOT_MARK, "", 0o644);
    }
  }
  await run("sync", "--file-system", "--", folder);
}

/**
 * Files of another id map would belong to nobody in the container. Only the top folder is looked at.
 * @throws QuorateError ImageRefused
 */
export async function requireOwners(host: Host, folder: string, { idMap }: FileSystem): Promise<void> {
  const owner = Number(await askAboutFile(host, "stat", ["-c", "%u"], folder));
  const isIn = ({ hostId, count }: typeof USUAL_RANGE) => owner >= hostId && owner < hostId + count;
  if (idMap === undefined ? !isIn(USUAL_RANGE) : rangesOf(idMap, "User").some(isIn)) return;
  throw new QuorateError(
    "ImageRefused",
    `${folder} belongs to uid ${owner} of the host, which the container does not have; give it the id map, or the privilege, with which these files were made`,
  );
}

/**
 * Makes a file system equal to another, and writes only the files that differ. No container may use it. It can be
 * interrupted and repeated.
 */
export function copyDifferences(host: Host, source: string, folder: string, signal?: AbortSignal): Promise<void> {
  return rsync(host, source, folder, [], signal ? { signal } : {});
}

/** As `copyDifferences`, to another storage. */
export function copyAcross(
  host: Host,
  source: string,
  folder: string,
  signal: AbortSignal,
  onProgress: (copiedBytes: number) => void,
): Promise<void> {
  const onOutput = (text: string) => {
    for (const [, bytes] of text.matchAll(/\r +(\d+) +\d+%/g)) onProgress(Number(bytes));
  };
  // Nested subvolumes become folders. Only btrfs accepts its own attributes, and a filter replaces rsync's default one
  // for `system`.
  const flags = ["--no-one-file-system", "--filter=-x btrfs.*", "--filter=-x system.*"];
  return rsync(host, source, folder, [...flags, "--info=progress2", "--no-human-readable"], { signal, onOutput });
}

async function rsync(
  host: Host,
  source: string,
  folder: string,
  flags: readonly string[],
  options: Partial<RunOptions>,
): Promise<void> {
  const run = (command: string, ...args: string[]) =>
    host.run(command, args, { timeoutMs: 24 * COPY_TIMEOUT_MS, ...options });
  // rsync makes hard links, but does not part files that have become one.
  await run("find", folder, "-xdev", "!", "-type", "d", "-links", "+1", "-exec", "rm", "-f", "--", "{}", "+");
  await run("rsync", ...EXACTLY, ...flags, "--delete-before", "--", `${source}/`, `${folder}/`);
  await run("sync", "--file-system", "--", folder);
}

/** The size of the files in a folder that another lacks, or has with other content. Takes as long as reading both. */
export async function differingBytes(host: Host, folder: string, base: string, signal: AbortSignal): Promise<number> {
  const args = [...EXACTLY, "--dry-run", "--stats", "--no-human-readable", "--", `${folder}/`, `${base}/`];
  const { stdout } = await host.run("rsync", args, { timeoutMs: 24 * COPY_TIMEOUT_MS, signal });
  return Number(/^Total transferred file size: (\d+)/m.exec(stdout)?.[1] ?? 0);
}
