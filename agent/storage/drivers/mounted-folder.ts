/**
 * Tells a folder from the mount point that remains while its disk or share is not mounted. It uses subprocesses, which
 * can time out on a hung share.
 */
import { createHash, randomUUID } from "node:crypto";
import { QuorateError, type Reason } from "../../../lib/errors.ts";
import type { Host } from "../../host/index.ts";
import { PATHS, record, StateFile, text } from "../../runtime/index.ts";
import { declaredMounts, isVisiblyShared, isWithin, type Mounted, mountOf } from "./mounts.ts";

export interface Folder {
  readonly path: string;
  /** The start of each error message, such as `storage "nfs"`. */
  readonly owner: string;
  readonly reason: Reason;
  /** Set for a folder that all nodes see. Without other nodes, a local folder is as good as a share. */
  readonly share?: { readonly hasOtherNodes: boolean } | undefined;
}

/** What this host has last seen of a folder: the mount that held it, and for a share the mark in it. */
interface Seen {
  readonly mountPoint: string;
  readonly mark?: string;
}

/** A damaged file counts as absent, and the folder is then judged as at its first use. */
const SEEN = new StateFile<Seen>(record({ mountPoint: text }), { use: undefined });
/** The prefix of an empty file that identifies a share. Hosts that see a share first at the same time each add one. */
const MARK = ".quorate-share-";
const TIMEOUT_MS = 30_000;

/** The last check of each folder that has not failed. */
const checks = new WeakMap<Host, Map<string, { readonly identity: string; readonly done: Promise<void> }>>();

/** `requireMounted`, skipped while `identity` is that of the last check. @param identity the device and inode */
export function requireStillMounted(host: Host, folder: Folder, identity: string): Promise<void> {
  const known = checks.getOrInsert(host, new Map());
  const key = JSON.stringify(folder);
  const last = known.get(key);
  if (last?.identity === identity) return last.done;
  const done = requireMounted(host, folder);
  known.set(key, { identity, done });
  done.catch(() => known.delete(key));
  return done;
}

/** Throws unless the folder's file system is mounted, and remembers it. The folder may be a link, or not exist yet. */
export async function requireMounted(host: Host, folder: Folder): Promise<void> {
  const { path, owner, reason, share } = folder;
  const run = async (command: string, ...args: string[]) =>
    (await host.run(command, args, { timeoutMs: TIMEOUT_MS })).stdout.split("\n").filter(Boolean);
  const refuse = (problem: string) => new QuorateError(reason, `${owner}: ${problem}`);
  const entries = (pattern: string) => run("find", "-H", path, "-maxdepth", "1", "-name", pattern, "-printf", "%P\\n");
  const hasVolumes = async () => (await entries("vm-*").catch(() => [])).length > 0;
  const [real = path] = await run("realpath", "-m", "--", path);
  const mount = await mountOf(host, real);
  const isAbsent = (point: string) => isWithin(point, real) && !isWithin(point, mount.path);

  for (const { path: declared, source, isOptional } of await declaredMounts(host)) {
    if (!isWithin(declared, path) && !isWithin(declared, real)) continue;
    const [point = declared] = await run("realpath", "-m", "--", declared);
    if (isAbsent(point) && !(isOptional && (await hasVolumes())))
      throw refuse(`${declared} is not mounted; mount it, or remove it from ${source}`);
  }

  const file = `${PATHS.storageFolders}/${createHash("sha256").update(real).digest("hex").slice(0, 16)}.json`;
  const seen = await SEEN.read(host, file);
  const marks = share === undefined ? [] : await entries(`${MARK}*`);
  if (share !== undefined && seen?.mark !== undefined) {
    if (marks.includes(seen.mark)) return;
    // Creating the mark in a bare mount point would make that pass for the share.
    if (isAbsent(seen.mountPoint)) throw refuse(`${seen.mountPoint} is not mounted; mount it`);
    throw refuse(
      `${path} is not the share that it was; mount that. If you have replaced the share, run: touch ${path}/${seen.mark}`,
    );
  }
  if (seen !== undefined && isAbsent(seen.mountPoint))
    throw refuse(`${seen.mountPoint} is not mounted; mount it. If ${path} has left that disk, run: rm ${file}`);

  let [mark] = marks;
  if (share !== undefined && mark === undefined) {
    if (await isVisiblyShared(host, real, mount)) mark = await addMark(host, path);
    else if (share.hasOtherNodes && !(await hasVolumes()))
      throw refuse(
        `${path} is a local folder that no other node has seen; mount the share. If this host serves it, mount it on another node`,
      );
  }
  await remember(host, file, seen, mount, mark);
}

/** Marks a share. Undefined if it is full or read-only, which its health reports. */
async function addMark(host: Host, path: string): Promise<string | undefined> {
  const mark = `${MARK}${randomUUID().slice(0, 8)}`;
  const { exitCode } = await host.run("touch", ["--", `${path}/${mark}`], { timeoutMs: TIMEOUT_MS, exitCodes: [0, 1] });
  if (exitCode !== 0) return undefined;
  await host.run("sync", ["--", path], { timeoutMs: TIMEOUT_MS, exitCodes: [0, 1] });
  return mark;
}

async function remember(host: Host, file: string, seen: Seen | undefined, mount: Mounted, mark: string | undefined) {
  // The root file system needs no record, because it cannot be absent.
  if (mark === undefined && mount.path === (seen?.mountPoint ?? "/")) return;
  // A full system disk must not take a working storage with it.
  await SEEN.write(host, file, { mountPoint: mount.path, ...(mark !== undefined && { mark }) }).catch(() => {});
}
