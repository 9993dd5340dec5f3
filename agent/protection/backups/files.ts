/** Backs up and restores a container's file systems file by file, so that restic can fetch single files. */
import { QuorateError } from "../../../lib/errors.ts";
import type { Host } from "../../host/index.ts";
import {
  type BackupIndex,
  FILES_FOLDER,
  FILES_FORMAT,
  type FileSystemIndex,
  hasAllFiles,
  type Summary,
  tagsOf,
} from "./format.ts";
import type { Restic } from "./restic.ts";
import { findParent, type Saved, type SaveOrder, snapshot, writeFiles } from "./save.ts";

export interface FilesOrder extends Omit<SaveOrder, "disks" | "lastBackupFile"> {
  /** The container's volumes to back up. `path` is the root folder of each one's snapshot. */
  readonly fileSystems: readonly { readonly name: string; readonly path: string; readonly sizeBytes: number }[];
  readonly isPrivileged: boolean;
}

const TIMEOUT_MS = 3_600_000;
/** The capabilities needed to restore owners, modes, file capabilities, `security.*` attributes and device nodes. */
const TO_RESTORE = ["chown", "dac_override", "fowner", "fsetid", "setfcap", "sys_admin", "mknod"];

/** The capabilities needed to read a privileged container's `trusted.*` attributes, such as overlayfs's. */
function forTrusted(isPrivileged: boolean): string[] {
  return isPrivileged ? ["sys_admin"] : [];
}

/** Backs up a container's files. Restic reads only those whose inode, size or times changed since the last backup. */
export async function saveFiles(restic: Restic, order: FilesOrder): Promise<Saved> {
  const { host } = restic;
  const { folder, label, onProgress } = order;
  const clear = () => host.run("rm", ["-rf", "--one-file-system", "--", folder], { timeoutMs: TIMEOUT_MS });
  await clear();
  try {
    const fileSystems: FileSystemIndex[] = [];
    const mounts = order.fileSystems.map(({ name, path }) => [path, `${folder}/${FILES_FOLDER}/${name}`] as const);
    for (const [, mountpoint] of mounts) await host.folders.make(mountpoint, 0o700);
    for (const { name, path, sizeBytes } of order.fileSystems)
      fileSystems.push({ name, sizeBytes, ...(await measure(host, path, restic.signal)) });
    const index: BackupIndex = { format: FILES_FORMAT, generation: 0, volumes: [], fileSystems };
    await writeFiles(host, order, index);
    const sum = (key: "sizeBytes" | "usedBytes" | "files") => fileSystems.reduce((all, each) => all + each[key], 0);
    const [files, usedBytes, diskBytes] = [sum("files") + 2, sum("usedBytes"), sum("sizeBytes")];
    const upload = async (parent: string | undefined, isLast: boolean) => {
      await order.confirm?.();
      const content = {
        args: [parent === undefined ? "--force" : `--parent=${parent}`, FILES_FOLDER],
        tags: tagsOf(label, { files }, diskBytes, isLast),
        isWhole: (counted: Summary) => hasAllFiles(files, counted),
        call: { mounts, capabilities: ["dac_read_search", ...forTrusted(order.isPrivileged)] },
      };
      return snapshot(restic, order, content, (done) => onProgress?.(Math.min(done, usedBytes), usedBytes));
    };
    const parent = await findParent(restic, order, FILES_FORMAT);
    const needsReadBack = order.trustedSinceMs !== undefined && parent === undefined;
    const summary = await upload(parent?.id, !needsReadBack);
    if (needsReadBack) await restic.readBack(summary.snapshot_id);
    const { snapshot_id: id } = needsReadBack ? await upload(summary.snapshot_id, true) : summary;
    return { id, diskBytes, readBytes: summary.data_added ?? 0, addedBytes: summary.data_added_packed ?? 0 };
  } finally {
    await clear();
  }
}

/** Counts regular files and their disk usage. Each hard link counts as a file, but its space counts only once. */
async function measure(host: Host, folder: string, signal: AbortSignal) {
  const options = { timeoutMs: TIMEOUT_MS, maxOutput: 2 ** 28, signal };
  const { stdout } = await host.run("find", [folder, "-type", "f", "-printf", "%b %n\\n"], options);
  let [files, bytes] = [0, 0];
  for (const [, blocks, names] of stdout.matchAll(/(\d+) (\d+)/g)) {
    files++;
    bytes += (512 * Number(blocks)) / Math.max(1, Number(names));
  }
  return { files, usedBytes: Math.round(bytes) };
}

/** The folder into which `loadFiles` restores a file system. */
export function loadedFolder(scratch: string, name: string): string {
  return `${scratch}/${FILES_FOLDER}/${name}`;
}

/** Downloads one file system. `scratch` must be accessible only to root, as it may get devices and setuid files. */
export async function loadFiles(
  restic: Restic,
  id: string,
  {
    name,
    files,
    scratch,
    isPrivileged,
  }: FileSystemIndex & { readonly scratch: string; readonly isPrivileged: boolean },
  onDone: (bytes: number) => void,
): Promise<void> {
  // Select the volume's folder with `--include`. Restored directly, it would lose its own owner and ACLs.
  const what = [`${id}:/${FILES_FOLDER}`, `--include=/${name}`, `--target=${scratch}/${FILES_FOLDER}`];
  const attributes = isPrivileged ? [] : ["--exclude-xattr=trusted.*"];
  await restic.run(["restore", "--json", "--no-lock", "--sparse", ...attributes, ...what], {
    capabilities: TO_RESTORE,
    onMessage: ({ bytes_restored = 0 }) => onDone(bytes_restored),
  });
  const [{ host }, folder] = [restic, loadedFolder(scratch, name)];
  // Reject a restored root folder that is a symlink: copying from it would expose the host's files.
  const isFolder = (await host.folders.linkTarget(folder)) === undefined && (await host.folders.isThere(`${folder}/.`));
  if (isFolder && (await measure(host, folder, restic.signal)).files === files) return;
  throw new QuorateError(
    "StoreDamaged",
    `backup ${id.slice(0, 8)} lacks files of volume "${name}"; use another backup`,
  );
}
