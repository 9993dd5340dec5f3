import {
  awaitsImport,
  type DiskInventory,
  type DiskReport,
  type DiskUser,
  type DiskUsers,
  type Guest,
  isDiskOfMirror,
  type LeftoverDisk,
  syncInForce,
  uidsOf,
  usersOfDisk,
  volumesOf,
} from "../../crds/index.ts";
import { ageOf, until } from "../shared/age.ts";
import type { Style } from "../shared/palette.ts";
import { table } from "../shared/table.ts";

export interface ListedDisk extends DiskReport {
  readonly nodeName: string;
  /** The guest that owns the disk, by its Guest or its GuestMirror; absent for an unowned disk. */
  readonly guestName?: string;
  /** The node has been asked to destroy the disk. */
  readonly removing?: true;
  /** The copy receives each write. */
  readonly inSync?: true;
  /** Set if neither the guest nor a job uses the disk. */
  readonly leftover?: LeftoverDisk;
}

export function isSameDisk(a: DiskReport | LeftoverDisk, b: DiskReport): boolean {
  return a.vmid === b.vmid && a.volume === b.volume && a.storageName === b.storageName;
}

export function listDisks(inventories: readonly DiskInventory[], users: DiskUsers): ListedDisk[] {
  const disks = inventories.flatMap(({ metadata, spec, status }) =>
    (status?.disks ?? []).map((disk): ListedDisk => {
      const owner = usersOfDisk(disk, users).find((user) => isOwner(user, disk));
      const isDoomed = spec.remove?.some(({ vmid, uid }) => vmid === disk.vmid && uid === disk.uid) === true;
      const whose =
        owner === undefined ? isDoomed && { removing: true as const } : { guestName: owner.object.metadata.name };
      const leftover = disk.role !== "Branch" && status?.leftovers?.find((each) => isSameDisk(each, disk));
      const record = syncInForce(owner?.kind === "Guest" ? owner.object : undefined);
      const inSync = record?.state === "InSync" && record.id === disk.syncId;
      return { nodeName: metadata.name, ...disk, ...whose, ...(inSync && { inSync }), ...(leftover && { leftover }) };
    }),
  );
  return disks.sort((a, b) => a.vmid - b.vmid || a.volume.localeCompare(b.volume));
}

function isOwner({ kind, object }: DiskUser, disk: DiskReport): boolean {
  return kind === "Guest" ? object.status?.vmid === disk.vmid && owns(object, disk) : isDiskOfMirror(disk, object);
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
  const hasLeftovers = disks.some(({ leftover }) => leftover !== undefined);
  const rows = disks.map(
    ({ guestName, removing, vmid, volume, nodeName, storageName, role, run, dataTime, uid, leftover, inSync }) => [
      guestName ?? (removing ? "<removing>" : "<none>"),
      String(vmid),
      volume,
      nodeName,
      storageName,
      role === "Branch" ? "RecoveryPoint" : role,
      String(run ?? ""),
      inSync ? "in sync" : role === "Copy" ? (ageOf(dataTime, nowMs) ?? "") : "",
      ...(hasLeftovers ? [leftover ? leftoverText(leftover, nowMs) : ""] : []),
      uid ?? "",
    ],
  );
  const headings = [
    "GUEST",
    "VMID",
    "VOLUME",
    "NODE",
    "STORAGE",
    "ROLE",
    "RUN",
    "COPY AGE",
    ...(hasLeftovers ? ["UNUSED"] : []),
    "+UID",
  ];
  return `${table(headings, rows, style)}\n`;
}

function leftoverText({ cause, expiryTime }: LeftoverDisk, nowMs: number): string {
  if (cause === "VolumeRemoved") return "volume removed";
  return expiryTime === undefined ? "no job" : `no job, expiry ${until(expiryTime, nowMs)}`;
}
