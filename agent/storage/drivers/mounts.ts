/** The host's mounts, which can be read even while a file system hangs. */
import { resolve } from "node:path";
import type { Host } from "../../host/index.ts";

const UNITS = "/etc/systemd/system";
const LOCAL_TYPES = /^(ext[234]|xfs|btrfs|zfs|f2fs|bcachefs|tmpfs|overlay|autofs)$/;

interface Mount {
  readonly source: string;
  readonly path: string;
  readonly type: string;
}

/** The host's mounts, oldest first. Empty if the mount table cannot be read. */
export async function mountsOf(host: Host): Promise<Mount[]> {
  const table = String((await host.readFile("/proc/1/mounts").catch(() => undefined)) ?? "");
  return [...table.matchAll(/^(\S+) (\S+) (\S+)/gm)].map(([, source = "", path = "", type = ""]) => ({
    source,
    path: unescaped(path),
    type,
  }));
}

export function isWithin(folder: string, path: string): boolean {
  return folder === "/" || `${path}/`.startsWith(`${folder}/`);
}

export interface Mounted {
  readonly path: string;
  readonly type: string;
  /** Whether it shows a plain folder of its file system, instead of the top or a subvolume. */
  readonly isBound: boolean;
}

/** The mount that holds a path without links, as the host's commands see it. */
export async function mountOf(host: Host, real: string): Promise<Mounted> {
  const mounts = (await findMounts(host)).filter(({ target }) => isWithin(target, real));
  const {
    target = "/",
    fstype = "",
    fsroot = "/",
    options = "",
  } = mounts.toSorted((a, b) => a.target.length - b.target.length).at(-1) ?? {};
  return { path: target, type: fstype, isBound: fsroot !== (/(?:^|,)subvol=([^,]+)/.exec(options)?.[1] ?? "/") };
}

/** The mounts that the administrator has declared, whether or not they are mounted. `isOptional` is `noauto`. */
export async function declaredMounts(host: Host): Promise<{ path: string; source: string; isOptional: boolean }[]> {
  const table = (await findMounts(host, "--fstab")).filter(({ target }) => target.startsWith("/"));
  const units = (await host.folders.list(UNITS)).filter((name) => /^[^-].*\.mount$/.test(name));
  return [
    ...table.map(({ target, options }) => ({
      path: resolve(target),
      source: "/etc/fstab",
      isOptional: /(^|,)noauto(,|$)/.test(options ?? ""),
    })),
    ...units.map((name) => ({
      path: `/${name.slice(0, -".mount".length).replaceAll("-", "/").replaceAll("\\x2d", "-")}`,
      source: UNITS,
      isOptional: true,
    })),
  ];
}

/** Whether the mounts alone show that other hosts can see a folder: it is mounted from elsewhere, or exported by NFS. */
export async function isVisiblyShared(host: Host, real: string, { path, type, isBound }: Mounted): Promise<boolean> {
  if (path !== "/" && (path === real || isBound || !LOCAL_TYPES.test(type))) return true;
  const exported = String((await host.readFile("/var/lib/nfs/etab")) ?? "").match(/^\/\S+/gm) ?? [];
  return exported.some((folder) => isWithin(unescaped(folder), real));
}

async function findMounts(host: Host, ...source: string[]) {
  const args = [...source, "--json", "--list", "--output=TARGET,FSTYPE,FSROOT,OPTIONS"];
  // Without any entry, findmnt prints nothing and exits with 1.
  const { stdout } = await host.run("findmnt", args, { timeoutMs: 30_000, exitCodes: [0, 1] });
  type Row = { target: string; fstype: string; fsroot: string; options?: string };
  return stdout.trim() === "" ? [] : (JSON.parse(stdout) as { filesystems: Row[] }).filesystems;
}

function unescaped(path: string): string {
  return path.replaceAll(/\\([0-7]{3})/g, (_, octal) => String.fromCharCode(Number.parseInt(octal, 8)));
}
