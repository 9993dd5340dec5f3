/** Which volumes of a guest have disks, and where it last ran with them. */
import { PROVISIONED_ANNOTATION } from "../names.ts";
import type { Cluster, Guest, GuestMachine, GuestVolume } from "../types.ts";

/**
 * The names of the volumes that hold a machine's UEFI variables and the state of its TPM. As volumes, they are in each
 * snapshot, copy and move.
 */
export function stateVolumes(machine: Partial<GuestMachine> = {}): { uefi?: string; tpm?: string } {
  const { firmware, secureBoot, tpm, stateGeneration = 1 } = machine;
  const suffix = stateGeneration === 1 ? "" : `-${stateGeneration}`;
  return {
    ...(firmware === "UEFI" && { uefi: `${secureBoot === "Enabled" ? "uefi-secure-vars" : "uefi-vars"}${suffix}` }),
    ...(tpm === "Enabled" && { tpm: `tpm-state${suffix}` }),
  };
}

/** Whether `stateVolumes` can return this name. */
export function isStateVolume(name: string): boolean {
  return /^(uefi-vars|uefi-secure-vars|tpm-state)(-\d+)?$/.test(name);
}

/**
 * The guest's effective volumes: those in its spec, then its `stateVolumes`, which default to the first volume's
 * storage. Omits volumes that await their source or are detached on another node, so that they get no empty disk and
 * block no start. `storageName` is the disk's actual storage, which differs from the spec during a move.
 */
export function volumesOf(guest: Guest): readonly GuestVolume[] {
  const { spec, status } = guest;
  const isLeftOut = (volume: GuestVolume) => awaitsSource(guest, volume) || isDetachedElsewhere(guest, volume.name);
  const placed = placedVolumes(guest);
  const volumes = placed.some(isLeftOut) ? placed.filter((volume) => !isLeftOut(volume)) : placed;
  const [first] = volumes;
  const names = Object.values(stateVolumes(spec.machine));
  if (first === undefined || names.length === 0) return volumes;
  const state = names.map((name) => ({
    name,
    storageName: status?.volumes?.find((known) => known.name === name)?.storageName ?? first.storageName,
    size: "4Mi",
    replicate: volumes.some(({ replicate }) => replicate),
  }));
  return [...volumes, ...state];
}

/** The volumes of the spec, each with the storage that its disk is on. */
export function placedVolumes({ spec, status }: Guest): readonly GuestVolume[] {
  const { volumes = [] } = spec;
  const storageOf = ({ name, storageName }: GuestVolume) =>
    status?.volumes?.find((known) => known.name === name)?.storageName ?? storageName;
  if (volumes.every((volume) => storageOf(volume) === volume.storageName)) return volumes;
  return volumes.map((volume) => ({ ...volume, storageName: storageOf(volume) }));
}

/** The uids that a guest's disks may record. Disks of early releases record none. */
export function uidsOf({ metadata, status }: Guest): (string | undefined)[] {
  return [metadata.uid, ...(status?.adoptedFrom ?? []), undefined];
}

/** Whether the guest has ever had disks, according to its status or, if that was lost, its annotation. */
export function hadDisks({ metadata, status }: Guest): boolean {
  return metadata.annotations?.[PROVISIONED_ANNOTATION] !== undefined || (status?.volumes ?? []).length > 0;
}

/** Whether an imported guest (`spec.source.importedFrom`) has yet to adopt its disks. */
export function awaitsImport(guest: Guest): boolean {
  return guest.spec.source?.importedFrom !== undefined && !hadDisks(guest);
}

/**
 * The names of the volumes that never had a disk, for which the next start creates an empty one. Any other missing disk
 * is data loss.
 *
 * Agents record all volumes in the status before a start. If the status was lost, no volume counts as new, unless a
 * user lists the existing ones in `PROVISIONED_ANNOTATION`.
 */
export function newVolumes(guest: Guest): ReadonlySet<string> {
  return new Set(volumesOf(guest).flatMap(({ name }) => (isNewVolume(guest, name) ? name : [])));
}

/** Whether the volume never had a disk. See `newVolumes`. */
export function isNewVolume(guest: Guest, volume: string): boolean {
  if (!hadDisks(guest)) return true;
  const known = guest.status?.volumes ?? [];
  const had = known.length > 0 ? known.map(({ name }) => name) : volumesInAnnotation(guest);
  return had?.includes(volume) === false;
}

/** Whether the guest has not run with the volume so far. */
export function wasNeverUsed(guest: Guest, volume: string): boolean {
  return isNewVolume(guest, volume) || unusedVolumes(guest).has(volume);
}

/**
 * Whether the volume has yet to be filled from its `source` on the guest's node. One that the guest has had is never
 * filled again.
 */
export function awaitsSource(guest: Guest, { name, source }: GuestVolume): boolean {
  if (source === undefined || !wasNeverUsed(guest, name)) return false;
  const fill = guest.status?.volumeSources?.find((each) => each.name === name);
  return fill?.state !== "Filled" || fill.nodeName !== guest.status?.nodeName;
}

export function unfilledVolumes(guest: Guest): GuestVolume[] {
  return (guest.spec.volumes ?? []).filter((volume) => awaitsSource(guest, volume));
}

/** Removes each volume's `source`, for a new guest that gets all its data from `spec.source`. */
export function withoutSources(volumes: readonly GuestVolume[]): GuestVolume[] {
  return volumes.map(({ source: _, ...volume }) => volume);
}

/** The names of the volumes that have a disk, but were not given to the guest yet. No start depends on them. */
export function unusedVolumes({ status }: Guest): ReadonlySet<string> {
  return new Set(status?.volumes?.flatMap(({ name, unused }) => (unused === true ? name : [])));
}

/** The volumes that are attached to a running machine only once replicated. Until then, failovers ignore them. */
export function pendingVolumes(guest: Guest): ReadonlySet<string> {
  const names = guest.status?.volumes?.map(({ name }) => name) ?? [];
  return new Set([...unusedVolumes(guest), ...names.filter((name) => detachedOn(guest, name) !== undefined)]);
}

/** The node with the disk of a volume that was hot-unplugged and has not been attached again. */
export function detachedOn({ spec, status }: Guest, volume: string): string | undefined {
  if (spec.machine?.hotPlug !== "Enabled") return undefined;
  return status?.volumes?.find(({ name, detached }) => name === volume && detached === true)?.lastNodeName;
}

export function isDetachedElsewhere(guest: Guest, volume: string): boolean {
  const node = detachedOn(guest, volume);
  return node !== undefined && node !== guest.status?.nodeName;
}

/** The volume names in `PROVISIONED_ANNOTATION`. Undefined if it names none of the guest's volumes. */
function volumesInAnnotation({ metadata, spec }: Guest): string[] | undefined {
  const names = metadata.annotations?.[PROVISIONED_ANNOTATION]?.split(",").map((name) => name.trim()) ?? [];
  return spec.volumes?.some(({ name }) => names.includes(name)) === true ? names : undefined;
}

/** The node where the guest last ran with this volume. Undefined if it never ran. */
export function nodeOfDisk({ status }: Guest, volume: string): string | undefined {
  return status?.volumes?.find(({ name }) => name === volume)?.lastNodeName ?? status?.lastNodeName;
}

/** Whether this node has the newest data of the volume, as far as is known. */
export function isNewestOn(node: string, guest: Guest, volume: string): boolean {
  return (nodeOfDisk(guest, volume) ?? node) === node;
}

export function isOnSharedStorage({ spec }: Pick<Cluster, "spec">, { storageName }: GuestVolume): boolean {
  return spec.storages?.find(({ name }) => name === storageName)?.shared === true;
}

/** The volumes of which a node needs a disk or a copy before it can start the guest. */
export function requiredVolumes(cluster: Pick<Cluster, "spec">, guest: Guest): GuestVolume[] {
  const pending = pendingVolumes(guest);
  return volumesOf(guest).filter(
    (volume) => !isOnSharedStorage(cluster, volume) && !pending.has(volume.name) && volume.ifMissing !== "CreateEmpty",
  );
}
