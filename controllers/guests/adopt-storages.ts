/** Chooses among a volume's disks when a storage move has left it on several storages. Pure. */
import {
  compare,
  exportedUidOf,
  type FoundDisk,
  type Guest,
  hadDisks,
  isFurther,
  isNewVolume,
  isSealed,
  rankOf,
  volumesOf,
} from "../../crds/index.ts";
import type { FoundOnNode } from "./adopt-home.ts";

export interface UsedDisk extends FoundOnNode<FoundDisk> {
  /** Another storage of the node that also has this volume, after an interrupted move. Either disk may be current. */
  readonly rival?: string;
}

/** Picks one disk for each node and volume, where a move between storages has left several. */
export function usedDisks(guest: Guest, disks: readonly FoundOnNode<FoundDisk>[]): UsedDisk[] {
  const named = new Map(volumesOf(guest).map(({ name, storageName }) => [name, storageName]));
  return [...Map.groupBy(disks, ({ node, what }) => `${node}/${what.volume}`).values()].flatMap((found) => {
    const isNamed = ({ what }: FoundOnNode<FoundDisk>) => Number(what.storageName === named.get(what.volume));
    const local = disks.flatMap(({ node, what }) => (node === found[0]?.node && named.has(what.volume) ? what : []));
    const [used, other] = withoutStaleCopies(plausible(found), local).sort((a, b) => isNamed(b) - isNamed(a));
    return used === undefined ? [] : { ...used, ...(other && { rival: other.what.storageName }) };
  });
}

/**
 * Selects, by their stamps, which of a volume's disks may hold its newest data. This rules out the half-copied disk of
 * a storage move. Disks on shared storage have no stamp, and so are always selected.
 */
function plausible(disks: readonly FoundOnNode<FoundDisk>[]): FoundOnNode<FoundDisk>[] {
  const lastRun = Math.max(...disks.map(({ what }) => what.run ?? 0));
  const isWritten = ({ run, sequence, replicaOf }: FoundDisk) =>
    run === lastRun && (sequence ?? replicaOf) === undefined;
  const isOfLastRun = ({ run }: FoundDisk) => run === lastRun;
  // A copy is outdated if it lacks the last synchronous session that another one includes.
  const ranked = disks
    .map(({ what }) => what)
    .filter(isOfLastRun)
    .sort((a, b) => rankOf(b) - rankOf(a));
  const session = (ranked.find(isSealed) ?? ranked[0])?.includedSessionIds?.at(-1) ?? "";
  const hasSession = (disk: FoundDisk) => isOfLastRun(disk) && disk.includedSessionIds?.includes(session) === true;
  const best = [isWritten, hasSession, isOfLastRun].find((test) => disks.some(({ what }) => test(what)));
  return disks.filter(({ what }) => what.shared === true || best === undefined || best(what));
}

/** Drops a volume's copy if the node has a later one, with the copies of the guest's other volumes to match. */
function withoutStaleCopies(found: FoundOnNode<FoundDisk>[], onNode: readonly FoundDisk[]): FoundOnNode<FoundDisk>[] {
  const copies = onNode.filter(({ replicaOf }) => replicaOf !== undefined);
  const isComplete = (disk: FoundDisk) =>
    copies.every(({ volume }) => copies.some((other) => other.volume === volume && compare(other, disk) === "Same"));
  const complete = found.map(({ what }) => what).filter((disk) => copies.includes(disk) && isComplete(disk));
  return found.filter(({ what }) => !copies.includes(what) || !complete.some((other) => isFurther(other, what)));
}

/**
 * Rebuilds a Guest's lost `status.volumes` from the disks that hosts report, so that replication resumes before the
 * guest's next start. Undefined unless a volume has changed storage, or the guest has run on these disks.
 */
export function volumesOnDisks(guest: Guest, disks: readonly UsedDisk[]) {
  if ((guest.status?.volumes ?? []).length > 0) return undefined;
  const storageOf = (volume: string) => disks.find(({ what }) => what.volume === volume)?.what.storageName;
  // List a volume in `status.volumes` even if its disk was not found, or the agent would recreate it empty.
  const had = volumesOf(guest).filter(({ name }) => storageOf(name) || !hadDisks(guest) || !isNewVolume(guest, name));
  const hasMoved = had.some(({ name, storageName }) => (storageOf(name) ?? storageName) !== storageName);
  const areOwn = disks.every(({ what }) => what.replicaOf === undefined) && disks.some(({ what }) => what.run);
  if (!hasMoved && !(areOwn && had.every(({ name }) => storageOf(name)))) return undefined;
  const storages = new Map(had.map(({ name, storageName }) => [name, storageName]));
  // List every disk found, even if the Guest's spec lacks its volume: a user may add that volume again.
  for (const { what } of disks) storages.set(what.volume, what.storageName);
  return [...storages].map(([name, storageName]) => ({ name, storageName }));
}

/**
 * The message that asks the user to choose a disk, if an unfinished move has left a volume on two storages. Undefined
 * if the storage is known, because the Guest has `status.volumes` or was applied from an export.
 */
export function whichStorage(guest: Guest, disks: readonly UsedDisk[]): string | undefined {
  const disk = disks.find(({ what, rival }) => rival && volumesOf(guest).some(({ name }) => name === what.volume));
  if (disk === undefined || exportedUidOf(guest) !== undefined || (guest.status?.volumes ?? []).length > 0)
    return undefined;
  const { node, what, rival } = disk;
  return `${node} has volume "${what.volume}" on the storages "${what.storageName}" and "${rival}", from an unfinished move. The target's disk may be incomplete, and "${what.storageName}" would be used; for the other, recreate the Guest with that storageName`;
}
