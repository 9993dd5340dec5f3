/** What a target does with the data of a session that has ended there (docs/internals/sync-protocol.md). Pure. */
import { type DiskInventory, type Guest, volumesOf } from "../../../crds/index.ts";
import { isRetainedId, type VolumeState } from "../../storage/drivers/index.ts";
import type { Base, SyncCopy } from "./copies.ts";

/** `SetAside` makes recovery points. `AskSource` keeps the clones until the source reports having their writes. */
export type Disposition = "Discard" | "SetAside" | "Wait" | "AskSource";

/** @param volumes the session's volumes on this node */
export function dispositionOf(
  copy: SyncCopy,
  guest: Guest | undefined,
  node: string,
  volumes: readonly VolumeState[],
): Disposition {
  const { nodeName, lastNodeName = copy.source, run } = guest?.status ?? {};
  if (!copy.wasInSync) return "Discard";
  if (copy.use === "RecoveryPoint") return "SetAside";
  // The volumes keep the content.
  if (copy.isPromoted && (guest === undefined || lastNodeName === node)) return "Discard";
  const laterRuns = (run?.number ?? 0) - copy.run;
  // Until the guest has started elsewhere, these disks may be its newest.
  if (copy.isPromoted && laterRuns <= 0) return nodeName === copy.source ? "AskSource" : "Wait";
  if (copy.isPromoted) return nodeName === node ? "Wait" : "SetAside";
  // A migration has brought newer disks. A mirror saves the clones before it activates the copies.
  if (volumes.some(({ exists, replicaOf }) => exists && replicaOf === undefined)) return "Discard";
  if (haveAllOfRun(volumes, copy.run)) return "Discard";
  // A live migration may be writing to the copies. After an adoption, the start sets the clones aside.
  if (lastNodeName === node) return "Wait";
  // After two starts, the guest may have returned to its source by way of an older copy.
  return lastNodeName === copy.source && laterRuns <= 1 ? "AskSource" : "SetAside";
}

/** A clone becomes a disk or a recovery point only by way of its copy. */
export function areCopies(volumes: readonly VolumeState[], copy: SyncCopy): boolean {
  const copies = volumes.filter(({ replicaOf, versions }) => replicaOf !== undefined && versions.length > 0);
  return copies.length === copy.volumes.length;
}

export function haveAllOfRun(volumes: readonly VolumeState[], run: number): boolean {
  return volumes.every(({ versions }) => versions.some(({ stamp }) => stamp?.final === true && stamp.run === run));
}

/** Whether the source reports the disks with which the guest ran in this session. */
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
 * Whether the disks on the source can only have continued from the session. In a later run, a stopped guest may have
 * restored disks, or have returned from an older copy. Its next start would be a second run.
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

/** Infers the base snapshot if the promoting agent stored no `bases`. */
function lastReceived(volume: VolumeState): Base[] {
  const noJob = `${volume.id.vmid}-0`;
  const last = volume.versions.findLast(({ job = noJob }) => job !== noJob && !isRetainedId(job));
  return last?.job === undefined ? [] : [{ ...last, volume: volume.id.volume, job: last.job }];
}

/** The snapshot to roll a promoted volume back to. Undefined if it is an ordinary copy, or has a later run. */
export function baseToRestore(volume: VolumeState, { run, bases }: SyncCopy): Base | undefined {
  const { id, replicaOf, versions } = volume;
  const base = (bases ?? lastReceived(volume)).find(
    (each) => each.volume === id.volume && versions.some((snapshot) => snapshot.id === each.id),
  );
  const newest = versions.at(-1);
  // A start that was interrupted may have added a snapshot of no job, and made the volume a copy of that.
  if (replicaOf !== undefined && (replicaOf !== `${id.vmid}-0` || newest?.id === base?.id)) return undefined;
  return ((replicaOf === undefined ? volume : newest)?.stamp?.run ?? 0) > run ? undefined : base;
}
