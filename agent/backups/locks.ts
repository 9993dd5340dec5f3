/**
 * Whose a lock of restic is. Restic knows a lock's host by name, and two clusters on one repository may both have an
 * n1.
 */
import { createHash } from "node:crypto";
import type { Restic } from "./restic.ts";

export interface Boot {
  /** The uid of the Cluster. */
  readonly cluster: string;
  readonly node: string;
  readonly bootId: string;
}

/** The host name that restic gets. With the boot in it, restic never takes a later process for the holder of a lock. */
export function holderOf(boot: Boot): string {
  return prefixOf(boot.cluster, boot.node) + short(boot.bootId);
}

function prefixOf(cluster: string, node: string): string {
  return `${node.replace(/\..*/, "").slice(0, 40)}-${short(`${cluster}/${node}`)}-`;
}

function short(text: string): string {
  return createHash("sha256").update(text).digest("hex").slice(0, 8);
}

/**
 * Removes the exclusive lock of an earlier boot of this node, or of a node that was fenced. Restic would respect it for
 * 30 minutes. Only the store's node calls this. It alone takes exclusive locks, and beside one there is no other lock.
 * @param fences when nodes were last fenced, in milliseconds since the epoch
 */
export async function removeDeadLock(restic: Restic, self: Boot, fences: ReadonlyMap<string, number>): Promise<void> {
  const [id, ...others] = (await restic.run(["list", "locks", "--no-lock"])).match(/[0-9a-f]{64}/g) ?? [];
  if (id === undefined || others.length > 0) return;
  // It may have ended meanwhile.
  const text = await restic.run(["cat", "lock", id, "--no-lock"]).catch(() => "{}");
  const lock: { exclusive?: boolean; hostname?: string; time?: string } = JSON.parse(text);
  const isOf = (node: string) => lock.hostname?.startsWith(prefixOf(self.cluster, node));
  const isDead = isOf(self.node)
    ? lock.hostname !== holderOf(self)
    : [...fences].some(([node, atMs]) => isOf(node) && atMs > Date.parse(lock.time ?? ""));
  if (lock.exclusive && isDead) await restic.run(["unlock", "--remove-all"]);
}
