/**
 * Container volumes, which are file systems with a quota. Their content is untrusted, so the host follows no symlinks
 * in them and stores none of its own state there. File owners are stored as host ids, the same on every host.
 */
import { QuorateError } from "../../../lib/errors.ts";
import { addLocks, clearLocks, type Host, type RunOptions, readLocks, UntrustedTree } from "../../host/index.ts";
import { PATHS } from "../../runtime/index.ts";
import { COPY_TIMEOUT_MS, runOnFile } from "./disk-file.ts";
import { type IdMap, type Root, rangesOf, unpack } from "./unpack.ts";

export interface FileSystem {
  /** The container's uid and gid mapping. Absent for a privileged container. */
  readonly idMap?: IdMap | undefined;
  /** Options for unpacking an archive into a container's root volume. Absent for other volumes. */
  readonly root?: Root & { readonly isNewSystem: boolean };
}

/** Marker file in a new container's root. It makes the first start replace the SSH host keys from the image. */
export const NEW_ROOT_MARK = "/.quorate-new";

/** The root-only directory for mounting container volumes. It is outside any tree that is deleted recursively. */
export const MOUNTS = PATHS.mounts;

/** The usual host id range of unprivileged containers. Privileged containers are assumed not to use it. */
const USUAL_RANGE = { hostId: 100_000, count: 65_536 };
/** rsync flags for an exact copy. They compare checksums, because a changed file may keep its size and time. */
const EXACTLY = ["-aHAXSx", "--numeric-ids", "--checksum", "--modify-window=-1"];

/**
 * Fills an empty container volume from an image, and flushes it to disk.
 * @param image a tar archive with uids and gids as the container sees them, or a folder with them as the host does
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
    const type = await runOnFile(host, "stat", ["-L", "-c", "%F"], image);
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
 * Checks that the container's uid map covers the owner of `folder`. Otherwise the container would see its files as
 * owned by `nobody`. @throws QuorateError ImageRefused
 */
export async function requireOwners(host: Host, folder: string, { idMap }: FileSystem): Promise<void> {
  const owner = Number(await runOnFile(host, "stat", ["-c", "%u"], folder));
  const isIn = ({ hostId, count }: typeof USUAL_RANGE) => owner >= hostId && owner < hostId + count;
  if (idMap === undefined ? !isIn(USUAL_RANGE) : rangesOf(idMap, "User").some(isIn)) return;
  throw new QuorateError(
    "ImageRefused",
    `${folder} belongs to uid ${owner} of the host, which the container does not have; give it the id map, or the privilege, with which these files were made`,
  );
}

/**
 * Makes `folder` equal to `source`, writing only the files that differ. No container may be using `folder`. Safe to
 * repeat after an interruption.
 */
export function copyDifferences(host: Host, source: string, folder: string): Promise<void> {
  return rsync(host, source, folder, [], {});
}

/** Makes `folder` equal to `source`, which is on another storage, with rsync. Reports the bytes copied. */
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
  // The destination may not be btrfs, so copy nested subvolumes as plain folders, and omit btrfs.* xattrs. With any
  // xattr filter, rsync stops omitting system.* xattrs by default, so they need a filter too.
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
  // Rsync can neither replace an immutable or append-only file, nor copy these flags.
  if (!host.isRemote) await clearLocks(host, folder, "All");
  // Delete the destination's hard-linked files: rsync would keep them linked even if they are separate in the source.
  await run("find", folder, "-xdev", "!", "-type", "d", "-links", "+1", "-exec", "rm", "-f", "--", "{}", "+");
  await run("rsync", ...EXACTLY, ...flags, "--delete-before", "--", `${source}/`, `${folder}/`);
  if (!host.isRemote) await addLocks(host, folder, await readLocks(host, source));
  await run("sync", "--file-system", "--", folder);
}

/** Total size of the files in `folder` that are missing or different in `base`. Reads both trees in full. */
export async function differingBytes(host: Host, folder: string, base: string, signal: AbortSignal): Promise<number> {
  const args = [...EXACTLY, "--dry-run", "--stats", "--no-human-readable", "--", `${folder}/`, `${base}/`];
  const { stdout } = await host.run("rsync", args, { timeoutMs: 24 * COPY_TIMEOUT_MS, signal });
  return Number(/^Total transferred file size: (\d+)/m.exec(stdout)?.[1] ?? 0);
}
