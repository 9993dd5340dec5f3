/** Removes the local disks and copies that completed or abandoned storage moves have left on other storages. */
import {
  type DataState,
  type DiskReport,
  GUEST_MIRRORS,
  GUESTS,
  type Guest,
  hadMoves,
  isContainedIn,
  isFurther,
  MIRROR_ANNOTATION,
  type MirroredVolume,
  volumeMoves,
  volumesOf,
} from "../../../crds/index.ts";
import { onceForEach } from "../../../lib/memo.ts";
import type { VolumeState } from "../../storage/drivers/index.ts";
import { areOnePlace } from "./obstacles.ts";
import { adoptLeftover, type MoveParts, retire, storageInStatus } from "./parts.ts";

/** The vmids with a volume on two storages. If the Guest's status is outdated, that is the only trace of a storage move. */
const doubledVmids = onceForEach((disks: readonly DiskReport[]): ReadonlySet<number | undefined> => {
  const held = disks.filter(({ role }) => role !== "Branch" && role !== "Missing");
  const volumes = Map.groupBy(held, ({ vmid, volume }) => `${vmid} ${volume}`);
  return new Set([...volumes.values()].flatMap(([, second]) => second?.vmid ?? []));
});

/** A value that changes whenever storage moves may have left disks to clean up. Undefined if the guest had no move. */
export function sweepFingerprint({ node, inventory }: MoveParts, guest: Guest): string | undefined {
  const { volumes = [], nodeName, adoptedFrom, vmid } = guest.status ?? {};
  if (!hadMoves(guest) && !doubledVmids(inventory.disks).has(vmid)) return undefined;
  const [disks, moves] = [inventory.disksOf(guest), possibleMoves(guest)];
  const isStray = (volume: string, storage: string) =>
    storage !== storageInStatus(guest, volume) &&
    !moves.some((it) => it.name === volume && it.targetStorageName === storage);
  const hasStrays = disks.some(({ volume, storageName }) => isStray(volume, storageName));
  const places = volumes.map(({ storageName }) => storageName);
  return JSON.stringify([places, moves, adoptedFrom, nodeName === node, hasStrays && disks]);
}

export async function sweep(parts: MoveParts, { metadata: { name, uid } }: Guest): Promise<void> {
  const { client, namespace, caches, guestRecords, storages } = parts;
  const read = await client.get(GUESTS, { namespace, name });
  const [vmid, cluster] = [read?.status?.vmid, caches.cluster()];
  if (read === undefined || read.metadata.uid !== uid || uid === undefined || vmid === undefined || !cluster) return;
  // This host's state file may have a storage move that the Guest's status lacks.
  const guest = await guestRecords.complete(read, false);
  const moves = possibleMoves(guest);
  // A recreated Guest has a new uid, so a disk that it left at a storage move's destination would count as another
  // guest's, and block the move. Label such disks with the new uid.
  for (const { name: volume, targetStorageName: storage } of moves)
    if (!storages.of(storage)?.shared) await adoptLeftover(parts, guest, { vmid, volume, storage });
  const received = await receivedVolumes(parts, read);
  for (const { name: volume, storageName } of volumesOf(guest)) {
    if (storageInStatus(read, volume) !== storageName) continue;
    const [valid] = (await storages.of(storageName)?.inspect([{ vmid, volume }])) ?? [];
    if (valid?.exists !== true) continue;
    const wanted = [
      storageName,
      ...moves.flatMap((move) => (move.name === volume ? move.targetStorageName : [])),
      ...received.flatMap((copy) => (copy.name === volume ? copy.storageName : [])),
    ];
    const others = (cluster.spec.storages ?? []).filter(
      ({ name: storage }) => !wanted.some((other) => areOnePlace(cluster, storage, other)),
    );
    for (const { name: storage } of others)
      await sweepStorage(parts, guest, { vmid, volume, storage, guest: uid }, valid);
  }
}

/** Removes a volume from a storage that it does not use, unless it is newer there than the volume in use (`valid`). */
async function sweepStorage(
  parts: MoveParts,
  guest: Guest,
  ref: { readonly vmid: number; readonly volume: string; readonly storage: string; readonly guest: string },
  valid: VolumeState,
): Promise<void> {
  const { node, storages, log } = parts;
  const { vmid, volume, storage } = ref;
  const driver = storages.of(storage);
  if (driver === undefined || (driver.shared && guest.status?.nodeName !== node)) return;
  // Skip a storage that cannot be read: its pool may have been removed after the volume moved off it.
  const [stray] = await driver.inspect([ref]).catch(() => []);
  if (stray?.partial !== undefined && !stray.exists) await driver.replication?.remove(ref, `${vmid}-0`);
  if (stray?.exists !== true || isNewer(stray, valid)) return;
  // Let a recreated Guest adopt the leftover disk, because only its own disks are cleaned up. Do not adopt on
  // shared storage, which has no stamps to prove that the leftover is older than the disk in use.
  if (!driver.shared) await adoptLeftover(parts, guest, ref);
  if ((await driver.list()).find(({ id }) => id.vmid === vmid && id.volume === volume)?.guest !== ref.guest) return;
  // Delete the leftover volume if it is a copy whose stamp shows that it is redundant. Otherwise keep it as a
  // recovery point. Stamps prove nothing for a recreated Guest (`adoptedFrom`), which can repeat run numbers.
  if (!guest.status?.adoptedFrom?.length && stray.replicaOf !== undefined && addsNothing(stray, valid))
    await driver.replication?.remove(ref, stray.replicaOf);
  else await retire(parts, ref);
  log.info(
    { guest: guest.metadata.name, volume, storage },
    "the volume was removed from a storage that it does not use",
  );
}

/** The volumes that this site receives as a standby. Its Guest names their former storages until the next promotion. */
async function receivedVolumes({ client }: MoveParts, { metadata }: Guest): Promise<readonly MirroredVolume[]> {
  if (metadata.annotations?.[MIRROR_ANNOTATION] === undefined) return [];
  const { role, volumes = [] } = (await client.get(GUEST_MIRRORS, metadata))?.status ?? {};
  return role === "Standby" ? volumes : [];
}

/** The storage moves in a Guest's spec or status. A move that was removed from the spec may still complete. */
function possibleMoves(guest: Guest): { name: string; targetStorageName: string }[] {
  const moves = [...volumeMoves(guest), ...(guest.status?.volumeMoves ?? [])];
  return moves.map(({ name, targetStorageName }) => ({ name, targetStorageName }));
}

/** Whether the stamps prove that a storage move's leftover (`stray`) is newer than the volume in use (`valid`). */
function isNewer(stray: VolumeState, valid: VolumeState): boolean {
  const [one, other] = [stateOf(stray), stateOf(valid)];
  return other.run !== undefined && isFurther(one, other, other);
}

function stateOf({ replicaOf, stamp, versions }: VolumeState): DataState {
  return (replicaOf === undefined ? stamp && { ...stamp, final: true } : versions.at(-1)?.stamp) ?? {};
}

/**
 * Whether a copy that a storage move left behind (`stray`) can be deleted without losing data. The volume in use
 * (`valid`) must have each of the copy's snapshots. For the last snapshot, a descendant suffices.
 */
export function addsNothing(stray: VolumeState, valid: VolumeState): boolean {
  const isContinued = isContainedIn(stateOf(stray), stateOf(valid));
  const isKept = (name: string) => valid.versions.some((snapshot) => snapshot.name === name);
  return stray.versions.every(
    ({ job, name }, i, { length }) => job !== undefined && (isKept(name) || (isContinued && i === length - 1)),
  );
}
