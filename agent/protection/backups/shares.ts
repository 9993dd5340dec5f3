/** Mounts NFS and CIFS shares. Each operation has its own mount for its duration. */
import type { FolderStore } from "../../../crds/index.ts";
import { classify, QuorateError } from "../../../lib/errors.ts";
import { CommandError, type Host } from "../../host/index.ts";
import { PATHS } from "../../runtime/index.ts";

/** The folder of mount points. Never remove anything in it recursively: a share may still be mounted. */
const SHARES = PATHS.shares;
const TIMEOUT_MS = 120_000;
/** With `soft`, an unreachable server fails the operation. A hard mount would block restic until it returns. */
const OPTIONS = ["soft", "nosuid", "nodev", "noexec"];
const DENIED = /access denied|permission denied|not permitted/i;
const MISSING = /no such file or directory/i;

export interface Share {
  readonly program: string;
  readonly debianPackage: string;
  readonly source: string;
  readonly options: readonly string[];
}

/** How to mount a store's share; undefined for a local folder. @param credentials writes the CIFS credentials file */
export async function shareOf(
  { nfs, cifs }: FolderStore,
  credentials: () => Promise<string>,
): Promise<Share | undefined> {
  if (nfs !== undefined) {
    const source = `${nfs.server.includes(":") ? `[${nfs.server}]` : nfs.server}:${nfs.export}`;
    // Restic uses lock files, so `nolock` is safe, and NFSv3 then needs no rpc.statd.
    const options = ["retry=0", "nolock", ...(nfs.version === undefined ? [] : [`vers=${nfs.version}`])];
    return { program: "mount.nfs", debianPackage: "nfs-common", source, options };
  }
  if (cifs === undefined) return undefined;
  // Without `nosharesock`, CIFS would reuse another mount's session, and so accept a wrong password.
  const options = ["nosharesock", `credentials=${await credentials()}`];
  return { program: "mount.cifs", debianPackage: "cifs-utils", source: `//${cifs.server}/${cifs.share}`, options };
}

export function mountPointOf(run: string): string {
  return `${SHARES}/${run}`;
}

/**
 * Mounts a store's NFS or CIFS share for one operation. @param run a unique id, which names the mount point
 * @throws QuorateError StoreAccessDenied, StoreMissing, StoreUnreachable, StoreFailed
 */
export async function mountShare(host: Host, store: string, share: Share, run: string, signal: AbortSignal) {
  await host.folders.make(SHARES, 0o700);
  // Mode 0500 keeps restic, which has no capabilities, from writing to the host if the share gets unmounted.
  await host.folders.make(mountPointOf(run), 0o500);
  const args = [share.source, mountPointOf(run), "-o", [...OPTIONS, ...share.options].join()];
  try {
    await host.run(share.program, args, { timeoutMs: TIMEOUT_MS, signal });
  } catch (error) {
    signal.throwIfAborted();
    const { reason, message } = classify(error);
    const detail = (error instanceof CommandError && error.stderr.trim().split("\n")[0]) || message;
    const failed = (remedy: string) => `BackupStore "${store}": ${share.source} is not mounted; ${remedy} (${detail})`;
    if (reason === "CommandNotFound")
      throw new QuorateError("StoreFailed", failed(`install ${share.debianPackage} on this node`));
    // An NFS server also reports "access denied" for a path that it does not export.
    if (DENIED.test(detail))
      throw new QuorateError("StoreAccessDenied", failed("check its name, the server's rules, and the Secret"));
    if (MISSING.test(detail)) throw new QuorateError("StoreMissing", failed("check its name on the server"));
    throw new QuorateError("StoreUnreachable", failed("check the server, and the network of this node"));
  }
}

/**
 * Unmounts a BackupStore's NFS or CIFS share, if mounted, without contacting the file server, which may be down.
 * @param run the id that was passed to `mountShare`, which names the mount point
 */
export async function unmountShare(host: Host, run: string): Promise<void> {
  const point = mountPointOf(run);
  const detach = ["--lazy", "--no-canonicalize", "--internal-only", point];
  await host.run("umount", detach, { timeoutMs: TIMEOUT_MS, exitCodes: [0, 32] });
  await host.run("rmdir", [point], { timeoutMs: TIMEOUT_MS, exitCodes: [0, 1] });
}

/** Unmounts the shares that a killed agent left mounted. */
export async function unmountLeftShares(host: Host): Promise<void> {
  for (const run of await host.folders.list(SHARES)) await unmountShare(host, run);
}
