/** Which volumes of a guest are to move to another storage, and what forbids that. Pure. */
import type { Cluster, ClusterStorage, Guest, ReplicationJob } from "../types.ts";
import { volumesOf } from "./guest-disks.ts";

export const VOLUMES_MOVED = "VolumesMoved";

export interface VolumeMove {
  readonly name: string;
  readonly sourceStorageName: string;
  readonly targetStorageName: string;
}

/**
 * The guest's pending moves of volumes between storages. UEFI and TPM state move to the storage of the spec's first
 * volume when no volume of the spec is left on theirs.
 */
export function volumeMoves(guest: Guest): VolumeMove[] {
  const { volumes: wanted = [] } = guest.spec;
  const placed = volumesOf(guest);
  const moves = (targetOf: (name: string, storageName: string) => string | undefined) =>
    placed.flatMap(({ name, storageName: sourceStorageName }) => {
      const targetStorageName = targetOf(name, sourceStorageName) ?? sourceStorageName;
      return targetStorageName === sourceStorageName ? [] : { name, sourceStorageName, targetStorageName };
    });
  const inSpec = (name: string) => wanted.find((volume) => volume.name === name)?.storageName;
  const hasMoves = moves(inSpec).length > 0 || guest.status?.volumes?.some(({ moveCount }) => moveCount) === true;
  if (!hasMoves) return [];
  const ofState = (present: string) =>
    wanted.some(({ storageName }) => storageName === present) ? present : wanted[0]?.storageName;
  return moves((name, present) => inSpec(name) ?? ofState(present));
}

/** Whether any volume of the guest ever began to move to another storage, even if that was reverted. */
export function hadMoves({ status }: Guest): boolean {
  return status?.volumeMoves !== undefined || status?.volumes?.some(({ moveCount }) => moveCount) === true;
}

/**
 * Whether a volume keeps its snapshots when it moves between these storages. That takes a ZFS or btrfs send stream,
 * which requires the same storage type, volume format and encryption key.
 */
export function keepsSnapshots(source: ClusterStorage, target: ClusterStorage): boolean {
  const kindOf = ({ type, volumeFormat = "File", keyFile }: ClusterStorage) => [type, volumeFormat, keyFile].join();
  return source.type !== "Directory" && kindOf(source) === kindOf(target);
}

interface VolumeMoveContext {
  readonly cluster: Pick<Cluster, "spec">;
  /** The guest's ReplicationJobs. */
  readonly jobs: readonly ReplicationJob[];
  readonly isMirrored: boolean;
}

/** Why the volume cannot move to another storage, with the remedy. Checks only the API objects, not the host. */
export function whyNotMovable(
  guest: Guest,
  { name, targetStorageName }: VolumeMove,
  { cluster, jobs, isMirrored }: VolumeMoveContext,
): { reason: string; message: string } | undefined {
  const refusal = (reason: string, why: string) => ({
    reason,
    message: `volume "${name}" cannot move to storage "${targetStorageName}": ${why}`,
  });
  const target = cluster.spec.storages?.find((storage) => storage.name === targetStorageName);
  if (target === undefined)
    return refusal(
      "StorageNotFound",
      "there is no such storage; add it to Cluster.spec.storages, or revert storageName",
    );
  if (isMirrored)
    return refusal("Mirrored", "the guest is mirrored to another site; remove it from its Mirror for the move");
  if (target.type === "Directory" && guest.spec.container !== undefined)
    return refusal("NotSupported", "a container needs a storage of type ZFS or Btrfs; choose another");
  const isCopied = !target.shared && volumesOf(guest).some((volume) => volume.name === name && volume.replicate);
  const copying = isCopied ? jobs.filter(({ metadata }) => metadata.deletionTimestamp === undefined) : [];
  if (target.type === "Directory" && copying.length > 0)
    return refusal("StorageNotReplicable", "a Directory cannot replicate; choose another, or set replicate: false");
  const nodes = copying.map(({ spec, status }) => status?.targetNodeName ?? spec.targetNodeName);
  const lacking = [guest.status?.nodeName ?? [], nodes]
    .flat()
    .find((node) => target.nodeNames?.includes(node) === false);
  if (lacking === undefined) return undefined;
  const role = lacking === guest.status?.nodeName ? "the guest's node" : "which has a copy of the guest";
  return refusal("StorageNotOnNode", `it is not on ${lacking}, ${role}; add that node to the storage's nodeNames`);
}
