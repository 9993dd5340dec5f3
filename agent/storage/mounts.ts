/** The host's mount table, which can be read even while a file system hangs. */
import type { Host } from "../host/index.ts";

interface Mount {
  readonly source: string;
  readonly path: string;
  readonly type: string;
}

/** Not ZFS: system calls on a suspended pool hang, like those on a share. */
const LOCAL_TYPES = ["ext2", "ext3", "ext4", "xfs", "btrfs", "tmpfs"];

/** In the order in which they were mounted. Empty if the table cannot be read. */
export async function mountsOf(host: Host): Promise<Mount[]> {
  const table = String((await host.readFile("/proc/1/mounts").catch(() => undefined)) ?? "");
  return [...table.matchAll(/^(\S+) (\S+) (\S+)/gm)].map(([, source = "", path = "", type = ""]) => ({
    source,
    path: path.replaceAll(/\\([0-7]{3})/g, (_, octal) => String.fromCharCode(Number.parseInt(octal, 8))),
    type,
  }));
}

export function isWithin(folder: string, path: string): boolean {
  return folder === "/" || `${path}/`.startsWith(`${folder}/`);
}

/**
 * Whether the agent may use system calls on this folder and its content: no share is on the way or below it. The type
 * of the root file system does not matter, because the agent depends on that anyway.
 */
export async function isLocalFolder(host: Host, folder: string): Promise<boolean> {
  const mounts = (await mountsOf(host)).filter(({ path }) => isWithin(path, folder) || isWithin(folder, path));
  if (mounts.length === 0 || mounts.some(({ path, type }) => path !== "/" && !LOCAL_TYPES.includes(type))) return false;
  let path = "";
  for (const name of folder.split("/").filter(Boolean)) {
    path += `/${name}`;
    if ((await host.folders.linkTarget(path)) !== undefined) return false;
  }
  return true;
}
