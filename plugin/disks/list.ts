import { awaitsImport, type DiskInventory, type DiskReport, type Guest, uidsOf, volumesOf } from "../../crds/index.ts";
import { ageOf } from "../shared/age.ts";
import type { Style } from "../shared/palette.ts";
import { table } from "../shared/table.ts";

export interface ListedDisk extends DiskReport {
  readonly nodeName: string;
  /** The Guest that owns the disk; absent if there is none. */
  readonly guestName?: string;
  /** The node has been asked to destroy the disk. */
  readonly removing?: true;
}

export function listDisks(inventories: readonly DiskInventory[], guests: readonly Guest[]): ListedDisk[] {
  const byVmid = Map.groupBy(guests, ({ status }) => status?.vmid);
  const disks = inventories.flatMap(({ metadata, spec, status }) =>
    (status?.disks ?? []).map((disk): ListedDisk => {
      const owner = byVmid.get(disk.vmid)?.find((guest) => owns(guest, disk));
      const isDoomed = spec.remove?.some(({ vmid, uid }) => vmid === disk.vmid && uid === disk.uid) === true;
      const whose = owner === undefined ? isDoomed && { removing: true as const } : { guestName: owner.metadata.name };
      return { nodeName: metadata.name, ...disk, ...whose };
    }),
  );
  return disks.sort((a, b) => a.vmid - b.vmid || a.volume.localeCompare(b.volume));
}

/**
 * Whether a disk with the guest's vmid belongs to it. A disk that records no Guest uid must match one of the guest's
 * volumes, because other software may name its disks in the same way.
 */
function owns(guest: Guest, { uid, volume, storageName }: DiskReport): boolean {
  if (uid !== undefined) return uidsOf(guest).includes(uid);
  const had = [...volumesOf(guest), ...(guest.status?.volumes ?? [])];
  return !awaitsImport(guest) && had.some((each) => each.name === volume && each.storageName === storageName);
}

export function showDisks(disks: readonly ListedDisk[], nowMs: number, style: Style): string {
  if (disks.length === 0) return "no node reports such disks\n";
  const rows = disks.map(({ guestName, removing, vmid, volume, nodeName, storageName, role, run, dataTime, uid }) => [
    guestName ?? (removing ? "<removing>" : "<none>"),
    String(vmid),
    volume,
    nodeName,
    storageName,
    role,
    String(run ?? ""),
    role === "Copy" ? (ageOf(dataTime, nowMs) ?? "") : "",
    uid ?? "",
  ]);
  const headings = ["GUEST", "VMID", "VOLUME", "NODE", "STORAGE", "ROLE", "RUN", "COPY AGE", "+UID"];
  return `${table(headings, rows, style)}\n`;
}
