import { type DiskInventory, disksOf, type Guest, REPLICATION_JOBS, volumesOf } from "../../../crds/index.ts";
import { ConflictError } from "../../../lib/kube/index.ts";
import type { NodeContext } from "../../context.ts";
import { patchStatus } from "../../runtime/index.ts";
import { currentInventory } from "./checks.ts";

/**
 * Removes former targets whose copy is gone from `status.copies` of this node's jobs. Two checks in a row must miss the
 * copy: after a boot, a node lists no disks until its pool is imported.
 * @param before the result of the previous call
 * @returns the copies that this check missed
 */
export async function forgetFormerTargets(context: NodeContext, before: ReadonlySet<string>): Promise<Set<string>> {
  const { caches, node } = context;
  const inventories = new Map<string, DiskInventory | undefined>();
  const missed = new Set<string>();
  for (const job of caches.jobs()) {
    const { sourceNodeName, targetNodeName = job.spec.targetNodeName, copies = [] } = job.status ?? {};
    const guest = caches.guest(job.spec.guestName);
    if (sourceNodeName !== node || guest === undefined) continue;
    const { uid, resourceVersion } = job.metadata;
    for (const { nodeName } of copies) {
      if (nodeName === node || nodeName === targetNodeName) continue;
      if (!inventories.has(nodeName)) inventories.set(nodeName, await currentInventory(context, nodeName));
      if (hasNoCopy(guest, inventories.get(nodeName))) missed.add(`${uid} ${nodeName}`);
    }
    const kept = copies.filter(({ nodeName }) => ![before, missed].every((check) => check.has(`${uid} ${nodeName}`)));
    if (kept.length === copies.length) continue;
    await patchStatus(context, REPLICATION_JOBS, job, { copies: kept }, { resourceVersion }).catch((error: unknown) => {
      if (!(error instanceof ConflictError)) throw error;
    });
  }
  return missed;
}

function hasNoCopy(guest: Guest, inventory: DiskInventory | undefined): boolean {
  const { storages = [], disks } = inventory?.status ?? {};
  if (disks === undefined) return false;
  return volumesOf(guest).every(
    ({ name: volume, storageName }) =>
      storages.every(({ name, state }) => name !== storageName || state === "Available") &&
      !disksOf(guest, disks).some((disk) => disk.volume === volume),
  );
}
