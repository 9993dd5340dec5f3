/** Decides what a target does with the writes it received, once synchronous replication has ended. Pure. */
import { type DiskInventory, type Guest, volumesOf } from "../../../crds/index.ts";
import { isRetainedId, type VolumeState } from "../../storage/drivers/index.ts";
import type { Base, SyncCopy } from "./copies.ts";

/**
 * What to do with a synchronous copy that gets no more writes (docs/internals/sync-protocol.md). `SetAside`: keep it as
 * recovery points. `AskSource`: keep it until the source node's DiskInventory shows the guest's disks.
 */
export type Disposition = "Discard" | "SetAside" | "Wait" | "AskSource";

/** Decides whether a synchronous copy that gets no more writes must be kept. @param volumes its volumes on `node` */
export function dispositionOf(
  copy: SyncCopy,
  guest: Guest | undefined,
  node: string,
  volumes: readonly VolumeState[],
): Disposition {
  const { nodeName, lastNodeName = copy.source, run } = guest?.status ?? {};
  if (!copy.wasInSync) return "Discard";
  if (copy.use === "RecoveryPoint") return "SetAside";
  // `isPromoted`: the synchronous writes are already in this node's volumes, so discarding their clones loses nothing.
  if (copy.isPromoted && (guest === undefined || lastNodeName === node)) return "Discard";
  const laterRuns = (run?.number ?? 0) - copy.run;
  // The synchronous writes were applied here, but the guest has not started since, so they may be its newest data.
  if (copy.isPromoted && laterRuns <= 0) return nodeName === copy.source ? "AskSource" : "Wait";
  if (copy.isPromoted) return nodeName === node ? "Wait" : "SetAside";
  // If a volume here has become the guest's disk, the synchronous copy is obsolete. Either a migration brought newer
  // data, or the synchronous writes were saved before a mirror's promotion.
  if (volumes.some(({ exists, replicaOf }) => exists && replicaOf === undefined)) return "Discard";
  if (haveAllOfRun(volumes, copy.run)) return "Discard";
  // Saving the synchronous copy would roll back this node's volumes, to which a live migration may be writing.
  if (lastNodeName === node) return "Wait";
  // Save the synchronous writes as recovery points (`SetAside`) if the guest may have run without them: it last ran on
  // another node than the replication source, or has started twice since, and so may have been away and back.
  return lastNodeName === copy.source && laterRuns <= 1 ? "AskSource" : "SetAside";
}

/** Whether every volume is still a copy with a snapshot. Synchronous writes can be applied only to such a copy. */
export function areCopies(volumes: readonly VolumeState[], copy: SyncCopy): boolean {
  const copies = volumes.filter(({ replicaOf, versions }) => replicaOf !== undefined && versions.length > 0);
  return copies.length === copy.volumes.length;
}

export function haveAllOfRun(volumes: readonly VolumeState[], run: number): boolean {
  return volumes.every(({ versions }) => versions.some(({ stamp }) => stamp?.final === true && stamp.run === run));
}

/** Whether the source node's DiskInventory lists all synchronously replicated disks, on healthy storages. */
export function holdsWrites(inventory: DiskInventory | undefined, guest: Guest | undefined, copy: SyncCopy): boolean {
  const { disks = [], storages = [] } = inventory?.status ?? {};
  const isWell = (storage: string) =>
    storages.some(({ name, state, failureTime }) => name === storage && state === "Available" && !failureTime);
  const held = disks.filter(
    ({ vmid, role, storageName }) => vmid === copy.volumes[0]?.vmid && role === "Own" && isWell(storageName),
  );
  return copy.volumes
    .filter(({ volume }) => guest === undefined || volumesOf(guest).some(({ name }) => name === volume))
    .every(({ volume }) => held.some((disk) => disk.volume === volume));
}

/**
 * Whether the source node's disks are certain to include all writes of the synchronous copy. A stopped guest with a
 * later run number gives no such certainty: its disks may have been replaced from a snapshot, backup or older copy.
 */
export function continuesSession(guest: Guest | undefined, copy: SyncCopy): boolean {
  const { run, state } = guest?.status ?? {};
  return (run?.number ?? 0) <= copy.run || state === "Running";
}

export function basesOf(volumes: readonly VolumeState[]): Base[] {
  return volumes.flatMap(({ id: { volume }, replicaOf: job, versions }) =>
    job === undefined ? [] : versions.slice(-1).map(({ id, name }) => ({ volume, job, id, name })),
  );
}

/** The volume's last snapshot from a ReplicationJob. It is the rollback target if `SyncCopy.bases` is absent. */
function lastReceived(volume: VolumeState): Base[] {
  const noJob = `${volume.id.vmid}-0`;
  const last = volume.versions.findLast(({ job = noJob }) => job !== noJob && !isRetainedId(job));
  return last?.job === undefined ? [] : [{ ...last, volume: volume.id.volume, job: last.job }];
}

/**
 * The volume's last snapshot from before the synchronous copy was applied to it, as a rollback target. Undefined if
 * there is nothing to undo, or the volume has data from a later guest run.
 */
export function baseToRestore(volume: VolumeState, { run, bases }: SyncCopy): Base | undefined {
  const { id, replicaOf, versions } = volume;
  const base = (bases ?? lastReceived(volume)).find(
    (each) => each.volume === id.volume && versions.some((snapshot) => snapshot.id === each.id),
  );
  const newest = versions.at(-1);
  // Leave a copy alone unless an interrupted guest start applied the synchronous writes to it. That leaves two signs:
  // `replicaOf` is the placeholder `<vmid>-0`, and there is a snapshot newer than `base`.
  if (replicaOf !== undefined && (replicaOf !== `${id.vmid}-0` || newest?.id === base?.id)) return undefined;
  return ((replicaOf === undefined ? volume : newest)?.stamp?.run ?? 0) > run ? undefined : base;
}
