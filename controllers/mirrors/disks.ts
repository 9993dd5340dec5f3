/** Finds a mirrored guest's disks in the DiskInventories, for a GuestMirror that was restored or recreated. Pure. */
import {
  type DiskInventory,
  type DiskReport,
  type GuestMirror,
  provesPromotion,
  rankOf,
  uidsOf,
} from "../../crds/index.ts";
import { guestOf, type Site } from "./site.ts";

export interface MirroredDisk extends DiskReport {
  readonly nodeName: string;
}

const indexes = new WeakMap<DiskInventory, Map<string | number | undefined, MirroredDisk[]>>();

/** A node's disks by Guest uid, mirror id and vmid. The index is cached, so that it is not rebuilt for each guest. */
function byId(inventory: DiskInventory): ReadonlyMap<string | number | undefined, MirroredDisk[]> {
  let index = indexes.get(inventory);
  if (index !== undefined) return index;
  index = new Map();
  for (const report of inventory.status?.disks?.filter(({ role }) => role !== "Missing") ?? []) {
    const disk = { ...report, nodeName: inventory.metadata.name };
    for (const id of [disk.uid, disk.mirrorId, disk.vmid])
      if (id !== undefined) index.set(id, [...(index.get(id) ?? []), disk]);
  }
  indexes.set(inventory, index);
  return index;
}

export function disksWithVmid(site: Site, vmid: number): MirroredDisk[] {
  return site.inventories.flatMap((inventory) => byId(inventory).get(vmid) ?? []);
}

/** The guest's disks and copies on all nodes of this site, newest first, followed by its recovery points. */
export function mirroredDisks(site: Site, record: GuestMirror): MirroredDisk[] {
  const { metadata, spec, status } = record;
  const guest = guestOf(site, record);
  const uids = [spec.id, status?.guestUid, ...(guest === undefined ? [] : uidsOf(guest))];
  const found = site.inventories.flatMap((inventory) => uids.flatMap((uid) => byId(inventory).get(uid) ?? []));
  const isTaken = (vmid: number) =>
    [...site.guests.values()].some((other) => other !== guest && (other.status?.vmid ?? other.spec.vmid) === vmid) ||
    site.guestMirrors.some((other) => other.metadata.name !== metadata.name && other.status?.vmid === vmid);
  const ownVmid = guest?.status?.vmid ?? status?.vmid;
  return [...new Set(found)]
    .filter(({ vmid }) => vmid === ownVmid || (guest === undefined && !isTaken(vmid)))
    .sort(
      (a, b) =>
        Number(a.role === "Branch") - Number(b.role === "Branch") ||
        rankOf(b) - rankOf(a) ||
        Number(b.role === "Own") - Number(a.role === "Own"),
    );
}

/**
 * The guest's newest disk, if it proves a promotion of this site that the GuestMirror has lost. `status.nodes` can miss
 * that disk, because only the nodes that the GuestMirror names report there.
 */
export function unrecordedPrimary(
  site: Site,
  { status = {} }: GuestMirror,
  disks: readonly MirroredDisk[],
): MirroredDisk | undefined {
  // Until the guest starts, promoted disks have the run of the disks that they replace, and only a later epoch.
  const ofLastRun = disks.filter(({ run, role }) => run === disks[0]?.run && role === "Own");
  const [newest] =
    disks[0]?.role === "Own" ? ofLastRun.sort((a, b) => (b.mirrorEpoch ?? 0) - (a.mirrorEpoch ?? 0)) : [];
  // A disk has no epoch until its first mirror run. Epoch 1 is that of the first primary, which needed no promotion.
  const together = disks.filter(({ nodeName, role }) => nodeName === newest?.nodeName && role === "Own");
  const epoch = Math.max(1, ...together.map(({ mirrorEpoch = 1 }) => mirrorEpoch));
  if (newest === undefined || disks.some(({ mirrorEpoch = 0 }) => mirrorEpoch > epoch)) return undefined;
  // A move or failover leaves disks of one epoch on several nodes, and the node with the newest may report last.
  const isRecovering =
    status.phase === "Promoting" && status.promotedDataTime === undefined && !site.isLost(newest.nodeName);
  const isErased = epoch > 1 && provesPromotion(epoch, status, status.peer);
  return isErased || isRecovering ? { ...newest, mirrorEpoch: epoch } : undefined;
}
