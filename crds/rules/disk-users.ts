/** Decides who uses the disks of a vmid. Everything that lists or destroys disks without a Guest asks here. Pure. */
import type { Backup, DiskInventory, DiskReport, Guest, GuestMirror } from "../types.ts";

/** The objects that use disks. A Restore or a drill does so through its Guest, and a Promotion through a GuestMirror. */
export interface DiskUsers {
  readonly guests: readonly Guest[];
  readonly guestMirrors: readonly GuestMirror[];
}

export type DiskUser =
  { readonly kind: "Guest"; readonly object: Guest } | { readonly kind: "GuestMirror"; readonly object: GuestMirror };

type DiskIdentity = Pick<DiskReport, "vmid" | "uid" | "mirrorId">;

/** The objects that use the disk's vmid, Guests first. No disk with that vmid may be destroyed while there is one. */
export function usersOfDisk(disk: DiskIdentity, { guests, guestMirrors }: DiskUsers): DiskUser[] {
  // A GuestMirror that was applied from an export has no vmid until it has found its disks.
  const mirrors = guestMirrors.filter((mirror) =>
    mirror.status?.vmid === undefined ? isDiskOfMirror(disk, mirror) : mirror.status.vmid === disk.vmid,
  );
  return [
    ...guests
      .filter(({ spec, status }) => (status?.vmid ?? spec.vmid) === disk.vmid)
      .map((object) => ({ kind: "Guest", object }) as const),
    ...mirrors.filter(needsDisks).map((object) => ({ kind: "GuestMirror", object }) as const),
  ];
}

/** Whether the disk records the identity of the mirrored guest. */
export function isDiskOfMirror({ uid, mirrorId }: DiskIdentity, { spec, status }: GuestMirror): boolean {
  return [uid, mirrorId].some((id) => id !== undefined && (id === spec.id || id === status?.guestUid));
}

/** The disks of a settled primary are its Guest's, and may be removed with that. */
function needsDisks({ status }: GuestMirror): boolean {
  return status?.role !== "Primary" || status.phase !== "Active";
}

export interface RestoreSite extends DiskUsers {
  readonly namespace: string;
  readonly backups: readonly Backup[];
  readonly inventories: readonly DiskInventory[];
  /** The nodes that have an agent. The disks of a lost host are no obstacle: they are why a guest is restored. */
  readonly alive: readonly string[];
}

/**
 * Why a Restore cannot create a Guest of this name: a host has the disks of a deleted one, which the new Guest would
 * find in place of the backup's. Disks record no names, so they are recognized by the uids in that guest's Backups.
 */
export function whyDisksAreInTheWay(name: string, backupName: string, site: RestoreSite): string | undefined {
  if (site.guests.some(({ metadata }) => metadata.name === name)) return undefined;
  const uids = new Set(site.backups.flatMap(({ spec, status }) => (spec.guestName === name && status?.guestUid) || []));
  for (const { metadata, status } of site.inventories.filter(({ metadata }) => site.alive.includes(metadata.name))) {
    const { vmid } =
      status?.disks?.find(
        (disk) => disk.role === "Own" && uids.has(disk.uid ?? "") && usersOfDisk(disk, site).length === 0,
      ) ?? {};
    if (vmid !== undefined)
      return `${metadata.name} still has the disks of the deleted guest "${name}" (vmid ${vmid}). To overwrite them, apply its Guest again, then: ${inPlaceCommands(name, backupName, site.namespace)}. To keep them, restore with --as and another name`;
  }
  return undefined;
}

/** The commands that restore a backup into the disks of an earlier Guest. */
export function inPlaceCommands(name: string, backupName: string, namespace: string): string {
  return [`adopt ${name} -n ${namespace} --wait`, `backup restore ${backupName} --in-place -n ${namespace}`]
    .map((command) => `kubectl quorate ${command}`)
    .join("; ");
}
