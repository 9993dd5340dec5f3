/** Which volumes of a guest have disks, and how new the data is that each node has of them. */
import { PROVISIONED_ANNOTATION } from "./names.ts";
import type { Cluster, Guest, GuestMachine, GuestVolume, ReplicationJob } from "./types.ts";
import { isInFuture } from "./wrong-clock.ts";

/** The names of the volumes that hold a machine's UEFI variables and the state of its TPM. As volumes, they are in each snapshot, copy and move. */
export function stateVolumes(machine: Partial<GuestMachine> = {}): { uefi?: string; tpm?: string } {
  const { firmware, secureBoot, tpm, stateGeneration = 1 } = machine;
  const suffix = stateGeneration === 1 ? "" : `-${stateGeneration}`;
  return {
    ...(firmware === "UEFI" && { uefi: `${secureBoot === "Enabled" ? "uefi-secure-vars" : "uefi-vars"}${suffix}` }),
    ...(tpm === "Enabled" && { tpm: `tpm-state${suffix}` }),
  };
}

/** All volumes of the guest: those of its spec, then its `stateVolumes`. These stay on the storage where they were made. */
export function volumesOf({ spec: { volumes = [], machine }, status }: Guest): readonly GuestVolume[] {
  const [first] = volumes;
  const names = Object.values(stateVolumes(machine));
  if (first === undefined || names.length === 0) return volumes;
  const state = names.map((name) => ({
    name,
    storageName: status?.volumes?.find((known) => known.name === name)?.storageName ?? first.storageName,
    size: "4Mi",
    replicate: volumes.some(({ replicate }) => replicate),
  }));
  return [...volumes, ...state];
}

/** Whether the guest has had disks before. Its status says so, or, if that was lost, its annotation. */
export function hadDisks({ metadata, status }: Guest): boolean {
  return metadata.annotations?.[PROVISIONED_ANNOTATION] !== undefined || (status?.volumes ?? []).length > 0;
}

/**
 * The names of the volumes that never had a disk. The next start makes empty ones for them. For any other volume, a missing disk is a loss.
 *
 * An agent writes all volumes into the status before the guest runs with them. If that was lost, nobody knows which volumes are new, so none is.
 * A person who knows it can write the names of the others into the annotation.
 */
export function newVolumes(guest: Guest): ReadonlySet<string> {
  const names = volumesOf(guest).map(({ name }) => name);
  if (!hadDisks(guest)) return new Set(names);
  const known = guest.status?.volumes ?? [];
  const had = known.length > 0 ? known.map(({ name }) => name) : namedByPerson(guest);
  return new Set(had === undefined ? [] : names.filter((name) => !had.includes(name)));
}

/** Without the name of any volume, the annotation says only that the guest had disks. */
function namedByPerson({ metadata, spec }: Guest): string[] | undefined {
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

/** The time of a copy that was stamped by a clock that was ahead. It can be used, but it is older than any other, and than any limit. */
export const UNKNOWN_TIME = 1;

/**
 * The nodes with a copy of a guest, and the time of the newest one there, in milliseconds since the epoch. A job's lastSyncTime would not do: it is
 * about the node that the job copies to now.
 * @param jobs those of the guest
 * @param volume only copies with this volume count. It may have been added after the last run
 */
export function copyTimes(
  jobs: readonly ReplicationJob[],
  wallMs: number,
  volume?: string,
): ReadonlyMap<string, number> {
  const times = new Map<string, number>();
  for (const { nodeName, creationTime, volumeNames } of jobs.flatMap(({ status }) => status?.copies ?? [])) {
    if (volume !== undefined && volumeNames?.includes(volume) === false) continue;
    const time = isInFuture(creationTime, wallMs) ? UNKNOWN_TIME : Date.parse(creationTime);
    times.set(nodeName, Math.max(times.get(nodeName) ?? 0, time));
  }
  return times;
}

/**
 * Tells for a node the time of the data with which the guest would start there, in milliseconds since the epoch. `Infinity`: nobody has newer data. 0: a
 * disk is not there, and has to be sent first. Undefined: the node lacks a storage that the guest needs.
 * @param jobs those of the guest
 */
export function dataTimesOf(
  guest: Guest,
  { spec }: Pick<Cluster, "spec">,
  jobs: readonly ReplicationJob[],
  wallMs: number,
): (node: string) => number | undefined {
  const fresh = newVolumes(guest);
  const volumes = volumesOf(guest).map(({ name, storageName, replicate }) => {
    const storage = spec.storages?.find((each) => each.name === storageName);
    const isEverywhere = storage?.shared === true || fresh.has(name);
    const copies = copyTimes(replicate && storage?.type !== "Directory" ? jobs : [], wallMs, name);
    return { name, nodes: storage?.nodeNames, isEverywhere, copies };
  });
  return (node) => {
    if (volumes.some(({ nodes }) => nodes?.includes(node) === false)) return undefined;
    const times = volumes.map(({ name, isEverywhere, copies }) =>
      isEverywhere || isNewestOn(node, guest, name) ? Infinity : (copies.get(node) ?? 0),
    );
    return Math.min(...times);
  };
}
