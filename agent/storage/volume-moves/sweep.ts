/** Removes the local disks and copies that completed or abandoned volume moves have left on other storages. */
import { GUESTS, type Guest, hadMoves, rankOf, volumeMoves, volumesOf } from "../../../crds/index.ts";
import type { Stamp, VolumeState } from "../drivers/index.ts";
import { areOnePlace } from "./obstacles.ts";
import { adoptLeftover, type MoveParts, retire, storageInStatus } from "./parts.ts";

/** Changes whenever a sweep may have new work. Undefined for a guest that never had a move. */
export function sweepFingerprint({ node, inventory }: MoveParts, guest: Guest): string | undefined {
  const { volumes = [], nodeName, adoptedFrom } = guest.status ?? {};
  if (!hadMoves(guest)) return undefined;
  const [disks, moves] = [inventory.disksOf(guest), possibleMoves(guest)];
  const isStray = (volume: string, storage: string) =>
    storage !== storageInStatus(guest, volume) &&
    !moves.some((it) => it.name === volume && it.targetStorageName === storage);
  const hasStrays = disks.some(({ volume, storageName }) => isStray(volume, storageName));
  const places = volumes.map(({ storageName }) => storageName);
  return JSON.stringify([places, moves, adoptedFrom, nodeName === node, hasStrays && disks]);
}

export async function sweep(parts: MoveParts, { metadata: { name, uid } }: Guest): Promise<void> {
  const { client, namespace, node, caches, memory, storages, log } = parts;
  const read = await client.get(GUESTS, { namespace, name });
  const [vmid, cluster] = [read?.status?.vmid, caches.cluster()];
  if (read === undefined || read.metadata.uid !== uid || uid === undefined || vmid === undefined || !cluster) return;
  // Merge the host's record, because after an etcd restore the status may name the old storage.
  const [guest, isOwner] = [await memory.complete(read, false), read.status?.nodeName === node];
  const moves = possibleMoves(guest);
  // Update the uid of leftovers on the target storages. Otherwise the move could not set them aside.
  for (const { name: volume, targetStorageName: storage } of moves)
    if (!storages.of(storage)?.shared) await adoptLeftover(parts, guest, { vmid, volume, storage });
  for (const { name: volume, storageName } of volumesOf(guest)) {
    if (storageInStatus(read, volume) !== storageName) continue;
    const [valid] = (await storages.of(storageName)?.inspect([{ vmid, volume }])) ?? [];
    if (valid?.exists !== true) continue;
    for (const { name: storage } of cluster.spec.storages ?? []) {
      const driver = storages.of(storage);
      const ref = { vmid, volume, storage, guest: uid };
      const wanted = [storageName, ...moves.flatMap((move) => (move.name === volume ? move.targetStorageName : []))];
      const isWanted = wanted.some((other) => areOnePlace(cluster, storage, other));
      if (driver === undefined || isWanted || (driver.shared && !isOwner)) continue;
      // A pool that is being replaced may be gone already.
      const [stray] = await driver.inspect([ref]).catch(() => []);
      if (stray?.partial !== undefined && !stray.exists) await driver.replication?.remove(ref, `${vmid}-0`);
      if (stray?.exists !== true || isNewer(stray, valid)) continue;
      // A shared disk records no run number, so it may be newer than the adopted disk. Leave its uid alone.
      if (!driver.shared) await adoptLeftover(parts, guest, ref);
      if ((await driver.list()).find(({ id }) => id.vmid === vmid && id.volume === volume)?.guest !== uid) continue;
      // After an adoption, always keep a recovery point: run numbers can repeat, and the uid may have been updated.
      if (!guest.status?.adoptedFrom?.length && stray.replicaOf !== undefined && addsNothing(stray, valid))
        await driver.replication?.remove(ref, stray.replicaOf);
      else await retire(parts, ref);
      log.info({ guest: name, volume, storage }, "the volume was removed from a storage that it does not use");
    }
  }
}

/** The moves in the spec or the status. A reverted move may still complete, until the guest's node withdraws it. */
function possibleMoves(guest: Guest): { name: string; targetStorageName: string }[] {
  const moves = [...volumeMoves(guest), ...(guest.status?.volumeMoves ?? [])];
  return moves.map(({ name, targetStorageName }) => ({ name, targetStorageName }));
}

/** Whether `stray` has newer data than `valid`. False if either records no run number, as on shared storage. */
function isNewer(stray: VolumeState, valid: VolumeState): boolean {
  const [one, other] = [stray, valid].map(lineageOf);
  return one !== undefined && other !== undefined && rankOf(one) > rankOf(other);
}

function lineageOf({ replicaOf, stamp, versions }: VolumeState): Pick<Stamp, "run" | "final"> | undefined {
  return replicaOf === undefined ? stamp && { run: stamp.run, final: true } : versions.at(-1)?.stamp;
}

/**
 * Whether the leftover copy is redundant: `valid` has all its snapshots. The last may be missing if `valid` is at least
 * as far in the same run of the guest. Another run may have started from older data.
 */
export function addsNothing(stray: VolumeState, valid: VolumeState): boolean {
  const run = lineageOf(stray)?.run;
  const isContinued = run !== undefined && run === lineageOf(valid)?.run && !isNewer(stray, valid);
  const isKept = (name: string) => valid.versions.some((snapshot) => snapshot.name === name);
  return stray.versions.every(
    ({ job, name }, i, { length }) => job !== undefined && (isKept(name) || (isContinued && i === length - 1)),
  );
}
