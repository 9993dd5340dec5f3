import { disksOf, whyDiskIsNeeded } from "../../../crds/index.ts";
import { isRetainedId } from "../../storage/drivers/index.ts";
import { currentInventory, whyUnsettled } from "./checks.ts";
import type { HeldDisk, LeftoverParts } from "./parts.ts";

/**
 * Lets replication prune the snapshots that a disk keeps as incremental bases for leftovers that are gone.
 * @param wasGone records a missing copy, and returns whether the previous check missed it too. One report is not
 * enough: after a boot, a node lists no disks until its pool is imported
 */
export async function releaseBases(
  parts: LeftoverParts,
  { guest, disk, state }: HeldDisk,
  wasGone: (copy: string) => boolean,
): Promise<void> {
  const { caches, locks, storages } = parts;
  if (isRetainedId(state.replicaOf)) return;
  for (const node of new Set(state.versions.flatMap(({ newestOn = [] }) => newestOn))) {
    const isGone = async () => {
      if (node === parts.node || whyDiskIsNeeded(guest, disk.volume, node, caches.jobs())) return false;
      const { storages = [], disks = [] } = (await currentInventory(parts, node))?.status ?? {};
      const isRead = storages.some(({ name, state }) => name === disk.storageName && state === "Available");
      return isRead && !disksOf(guest, disks).some(({ volume }) => volume === disk.volume);
    };
    if (!(await isGone()) || !wasGone(`${node} ${disk.vmid} ${disk.volume}`)) continue;
    using lock = locks.tryAcquire(guest.metadata.name, { operation: "DiskRemoval", name: disk.volume });
    if (lock === undefined || (await whyUnsettled(parts, guest)) || !(await isGone())) return;
    // A replication run rewrites the same marks.
    if (!locks.isHeld(guest.metadata.name, "Replication"))
      await storages.of(disk.storageName)?.replication?.mark(state.id, [{ node }]);
  }
}
