/** Identifies the owners of restic locks. Restic records only a host name, which two clusters may have in common. */
import { createHash } from "node:crypto";
import type { Restic } from "./restic.ts";

export interface Boot {
  /** The uid of the Cluster. */
  readonly cluster: string;
  readonly node: string;
  readonly bootId: string;
}

/** The host name for restic's locks. It includes the boot id, so a pid reused after a reboot keeps no lock alive. */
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
 * Removes an exclusive restic lock left by an earlier boot of this node or by a fenced node. It would block the store
 * for 30 minutes. `unlock --remove-all` is safe: no other lock can coexist with an exclusive one, and only the calling
 * node, which maintains the store, takes exclusive locks.
 * @param fences when each node was last fenced, in Unix milliseconds
 */
export async function removeDeadLock(restic: Restic, self: Boot, fences: ReadonlyMap<string, number>): Promise<void> {
  const [id, ...others] = (await restic.run(["list", "locks", "--no-lock"])).match(/[0-9a-f]{64}/g) ?? [];
  if (id === undefined || others.length > 0) return;
  // Ignore errors: the restic lock may have been released since it was listed.
  const text = await restic.run(["cat", "lock", id, "--no-lock"]).catch(() => "{}");
  const lock: { exclusive?: boolean; hostname?: string; time?: string } = JSON.parse(text);
  const isOf = (node: string) => lock.hostname?.startsWith(prefixOf(self.cluster, node));
  const isDead = isOf(self.node)
    ? lock.hostname !== holderOf(self)
    : [...fences].some(([node, atMs]) => isOf(node) && atMs > Date.parse(lock.time ?? ""));
  if (lock.exclusive && isDead) await restic.run(["unlock", "--remove-all"]);
}
