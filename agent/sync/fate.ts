/** What a target does with the data of a session that has ended there (docs/internals/sync-protocol.md). Pure. */
import { type DiskInventory, type Guest, volumesOf } from "../../crds/index.ts";
import { isOwnerId, type Version, type VolumeState } from "../storage/index.ts";
import type { SyncCopy } from "./copies.ts";

/** `AskSource`: they stay until the source has shown that it holds their writes. */
export type Fate = "Discard" | "SetAside" | "Wait" | "AskSource";

/** @param volumes the session's volumes on this node */
export function fateOf(copy: SyncCopy, guest: Guest | undefined, node: string, volumes: readonly VolumeState[]): Fate {
  const { nodeName, lastNodeName = copy.source, run } = guest?.status ?? {};
  if (guest === undefined || lastNodeName === node || !copy.wasInSync) return "Discard";
  if (copy.use === "RecoveryPoint") return "SetAside";
  const laterRuns = (run?.number ?? 0) - copy.run;
  // Until the guest has started elsewhere, these disks may be its newest.
  if (copy.isPromoted && laterRuns <= 0) return nodeName === copy.source ? "AskSource" : "Wait";
  if (copy.isPromoted) return nodeName === node ? "Wait" : "SetAside";
  // A migration has brought newer disks.
  if (volumes.some(({ exists, replicaOf }) => exists && replicaOf === undefined)) return "Discard";
  if (haveAllOfRun(volumes, copy.run)) return "Discard";
  // After two starts, the guest may have returned to its source by way of an older copy.
  return lastNodeName === copy.source && laterRuns <= 1 ? "AskSource" : "SetAside";
}

export function haveAllOfRun(volumes: readonly VolumeState[], run: number): boolean {
  return volumes.every(({ versions }) => versions.some(({ stamp }) => stamp?.final === true && stamp.run === run));
}

/** Whether the source reports the disks with which the guest ran in this session. */
export function holdsWrites(inventory: DiskInventory | undefined, guest: Guest, copy: SyncCopy): boolean {
  const { disks = [], storages = [] } = inventory?.status ?? {};
  const isWell = (storage: string) =>
    storages.some(({ name, state, failureTime }) => name === storage && state === "Available" && !failureTime);
  const held = disks.filter(
    ({ vmid, role, storageName }) => vmid === copy.volumes[0]?.vmid && role === "Own" && isWell(storageName),
  );
  return volumesOf(guest)
    .filter(({ name }) => copy.volumes.some(({ volume }) => volume === name))
    .every(({ name }) => held.some(({ volume }) => volume === name));
}

/**
 * The last snapshot that a promoted volume has received. Undefined if it is an ordinary copy, or has a later run. A
 * start that was interrupted may have added a snapshot of no job, and made the volume a copy of that.
 */
export function lastReceived(volume: VolumeState, run: number): Version | undefined {
  const { id, replicaOf, versions } = volume;
  const noJob = `${id.vmid}-0`;
  const { stamp } = replicaOf === undefined ? volume : (versions.at(-1) ?? {});
  if ((replicaOf ?? noJob) !== noJob || (stamp?.run ?? 0) > run) return undefined;
  return versions.findLast(({ job = noJob }) => job !== noJob && !isOwnerId(job));
}
