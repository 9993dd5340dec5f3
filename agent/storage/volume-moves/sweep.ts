/** Removes what this host has of a guest's volumes on storages that they have left, or were going to move to. */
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
  // After a restore of etcd, the status may name the storage that was left.
  const [guest, isOwner] = [await memory.complete(read, false), read.status?.nodeName === node];
  const moves = possibleMoves(guest);
  // The move sets these aside, which is refused under an earlier uid.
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
      // A shared disk has no lineage, so it may be newer than the adopted one.
      if (!driver.shared) await adoptLeftover(parts, guest, ref);
      if ((await driver.list()).find(({ id }) => id.vmid === vmid && id.volume === volume)?.guest !== uid) continue;
      // Run numbers can repeat after an adoption, and an earlier sweep may have renewed the uid.
      if (!guest.status?.adoptedFrom?.length && stray.replicaOf !== undefined && addsNothing(stray, valid))
        await driver.replication?.remove(ref, stray.replicaOf);
      else await retire(parts, ref);
      log.info({ guest: name, volume, storage }, "the volume was removed from a storage that it does not use");
    }
  }
}

/**
 * An edit that is reverted during the switch cannot stop it, so a move counts until the guest's node has withdrawn it.
 */
function possibleMoves(guest: Guest): { name: string; targetStorageName: string }[] {
  const moves = [...volumeMoves(guest), ...(guest.status?.volumeMoves ?? [])];
  return moves.map(({ name, targetStorageName }) => ({ name, targetStorageName }));
}

/** A disk without a lineage, such as a shared one, is neither newer nor older than another. */
function isNewer(stray: VolumeState, valid: VolumeState): boolean {
  const [one, other] = [stray, valid].map(lineageOf);
  return one !== undefined && other !== undefined && rankOf(one) > rankOf(other);
}

function lineageOf({ replicaOf, stamp, versions }: VolumeState): Pick<Stamp, "run" | "final"> | undefined {
  return replicaOf === undefined ? stamp && { run: stamp.run, final: true } : versions.at(-1)?.stamp;
}

/**
 * The valid disk has the copy's history, and its last state or a later one of that run. Another run may have begun with
 * older data.
 */
export function addsNothing(stray: VolumeState, valid: VolumeState): boolean {
  const run = lineageOf(stray)?.run;
  const isContinued = run !== undefined && run === lineageOf(valid)?.run && !isNewer(stray, valid);
  const isKept = (name: string) => valid.versions.some((snapshot) => snapshot.name === name);
  return stray.versions.every(
    ({ job, name }, i, { length }) => job !== undefined && (isKept(name) || (isContinued && i === length - 1)),
  );
}
