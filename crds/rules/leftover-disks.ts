/** Decides which of a guest's disks and copies neither the guest nor a ReplicationJob uses. Pure. */
import type { DiskInventory, DiskReport, Guest, ReplicationJob } from "../types.ts";
import { awaitsImport, nodeOfDisk, volumesOf } from "./guest-disks.ts";
import { disksOf } from "./newest-data.ts";
import { awaitsTemplate } from "./templates.ts";

export function isRemovedVolume(guest: Guest, volume: string): boolean {
  return ![...(guest.spec.volumes ?? []), ...volumesOf(guest)].some(({ name }) => name === volume);
}

/** Why the node needs its disk or copy of the volume. Undefined if that is a leftover. */
export function whyDiskIsNeeded(
  guest: Guest,
  volume: string,
  node: string,
  jobs: readonly ReplicationJob[],
): string | undefined {
  const { metadata, status } = guest;
  if (status?.lastNodeName === undefined || awaitsTemplate(guest) || awaitsImport(guest))
    return `${metadata.name} has not run yet; start it once`;
  if (isRemovedVolume(guest, volume)) return undefined;
  if ([status.nodeName, nodeOfDisk(guest, volume)].includes(node))
    return `${metadata.name} uses it; first remove the volume from the Guest's spec`;
  const job = jobsOfVolume(guest, volume, jobs).find(({ spec, status }) =>
    [spec.targetNodeName, status?.targetNodeName, status?.sourceNodeName].includes(node),
  );
  return job && `ReplicationJob "${job.metadata.name}" maintains it; delete that job, or change its policy`;
}

/** The nodes that should have the volume: the guest's node, followed by the targets of its jobs. */
export function holdersOfVolume(guest: Guest, volume: string, jobs: readonly ReplicationJob[]): string[] {
  const targets = jobsOfVolume(guest, volume, jobs).map(
    ({ spec, status }) => status?.targetNodeName ?? spec.targetNodeName,
  );
  return [guest.status?.nodeName ?? "", ...targets];
}

/** A node's disk or copy of a volume in use. Undefined if it reports none on a working storage. */
export function diskOfVolume(guest: Guest, volume: string, { status }: DiskInventory): DiskReport | undefined {
  const { storageName } = volumesOf(guest).find(({ name }) => name === volume) ?? {};
  const isUsable = (disk: DiskReport) =>
    disk.volume === volume && disk.storageName === storageName && ["Own", "Copy"].includes(disk.role);
  const disk = disksOf(guest, status?.disks ?? []).find(isUsable);
  const storage = status?.storages?.find(({ name }) => name === storageName);
  return storage?.state === "Available" ? disk : undefined;
}

function jobsOfVolume(guest: Guest, volume: string, jobs: readonly ReplicationJob[]): ReplicationJob[] {
  const isLocal = volumesOf(guest).some(({ name, replicate }) => name === volume && !replicate);
  return isLocal ? [] : jobs.filter(({ spec }) => spec.guestName === guest.metadata.name);
}
