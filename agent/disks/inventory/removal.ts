/** Destroys the guest data that an administrator has listed in `DiskInventory.spec.remove`. */
import {
  DISK_INVENTORIES,
  type DiskRemoval,
  type DiskReport,
  GUEST_MIRRORS,
  usersOfDisk,
} from "../../../crds/index.ts";
import type { KubeApi } from "../../../lib/kube/index.ts";
import type { NodeCaches } from "../../caches.ts";
import type { NodeContext } from "../../context.ts";

interface RemovalParts extends Pick<NodeContext, "client" | "log" | "namespace" | "node" | "storages"> {
  readonly requests: Pick<KubeApi, "get">;
  readonly caches: Pick<NodeCaches, "guests" | "readable">;
  /** Whether a guest with this vmid may have a process, or disk clones for synchronous replication, on this host. */
  readonly isInUse: (vmid: number) => Promise<boolean>;
  /** Removes the agent's state files for the deleted guest, so that its name can be used again. */
  readonly forget: (removal: DiskRemoval) => Promise<void>;
}

/**
 * Destroys the disks that match the vmid and uid of each entry in `DiskInventory.spec.remove`, unless an object or a
 * process uses that vmid.
 * @param fulfilled completed entries, which are skipped until a matching disk appears or the DiskInventory is reread
 */
export async function removeDisks(
  requests: readonly DiskRemoval[],
  disks: readonly DiskReport[],
  fulfilled: WeakSet<DiskRemoval>,
  parts: RemovalParts,
): Promise<void> {
  const { caches, storages, log, isInUse, forget } = parts;
  for (const request of requests) {
    const { vmid, uid } = request;
    const doomed = disks.filter((disk) => disk.vmid === vmid && disk.uid === uid && disk.role !== "Missing");
    if (!caches.readable || (doomed.length === 0 && fulfilled.has(request))) continue;
    if ((await hasUser(request, doomed, parts)) || (await isInUse(vmid))) continue;
    if (!(await isConfirmed(request, parts))) continue;
    for (const storageName of new Set(doomed.map((disk) => disk.storageName))) {
      const driver = storages.of(storageName);
      if (driver === undefined) continue;
      // Destroy the recovery points first: they may be clones of the volumes, and block their removal.
      for (const { name, volume, guest } of (await driver.recoveryPoints?.list()) ?? [])
        if (volume.vmid === vmid && guest === uid) await driver.recoveryPoints?.destroy(name);
      for (const { id, guest } of await driver.list())
        if (id.vmid === vmid && guest === uid) await driver.destroy?.(id);
    }
    await forget(request);
    fulfilled.add(request);
    if (doomed.length > 0) log.warn({ vmid, uid }, "the disks of a removed guest are destroyed");
  }
}

async function hasUser(request: DiskRemoval, disks: readonly DiskReport[], parts: RemovalParts): Promise<boolean> {
  const { caches, client, namespace } = parts;
  const { items: guestMirrors } = await client.list(GUEST_MIRRORS, { namespace });
  return [request, ...disks].some((disk) => usersOfDisk(disk, { guests: caches.guests(), guestMirrors }).length > 0);
}

async function isConfirmed({ vmid, uid }: DiskRemoval, parts: RemovalParts): Promise<boolean> {
  const { namespace, node, requests } = parts;
  const inventory = await requests.get(DISK_INVENTORIES, { namespace, name: node });
  return inventory?.spec.remove?.some((each) => each.vmid === vmid && each.uid === uid) === true;
}
