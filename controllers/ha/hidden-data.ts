/**
 * One volume can hide a node's newer data of all the others, because a guest starts only from a complete set. A failover
 * to older data then needs consent. Pure.
 */
import {
  type DataSources,
  disksOf,
  type Guest,
  type GuestVolume,
  isFurther,
  newVolumes,
  type ReplicationJob,
  requiredVolumes,
  stateOn,
  UNKNOWN_TIME,
  type UsableData,
  volumesOf,
} from "../../crds/index.ts";
import { Memo } from "../../lib/memo.ts";
import { includesSession, limitTo } from "./limit-to.ts";
import type { LocatedData } from "./located-data.ts";

type Sources = DataSources & { readonly jobs: readonly ReplicationJob[] };

/** How far the time in a node's report may lag behind that in the job's status. */
const REPORT_LAG_MS = 60_000;

interface Requirement {
  readonly hidingVolume: string;
  /** Whether the copy is as new as the hidden data. */
  readonly accepts: (copy: UsableData) => boolean;
}

type Limit = ReturnType<typeof limitTo> & { readonly hidingVolume: string };

const limits = new Memo<Limit | undefined>();

/** @param data the result of `dataLocator`, whose identity changes with the Cluster and the inventories */
export function limitByHiddenData(guest: Guest, data: LocatedData, sources: Sources): Limit | undefined {
  const copies = sources.jobs.flatMap(({ status }) => status?.copies ?? []);
  return limits.get(guest, [data, ...copies], () => limitOf(guest, data, sources));
}

function limitOf(guest: Guest, data: LocatedData, sources: Sources): Limit | undefined {
  const older = Object.values(data).filter((copy): copy is UsableData => copy.is === "Older");
  const all = [...ofReturnedVolumes(guest, sources), ...ofUnusableNodes(guest, data, sources)];
  // Without any usable copy, the limit still names the volume for the condition `Fresh`.
  const unmet = all.filter(({ accepts }) => older.length === 0 || !older.every(accepts));
  if (unmet[0] === undefined) return undefined;
  const lowest = Math.min(...older.flatMap((copy) => (unmet.every(({ accepts }) => accepts(copy)) ? copy.rank : [])));
  return { ...limitTo(data, ({ rank }) => rank >= lowest), hidingVolume: unmet[0].hidingVolume };
}

/** Until a volume that was added again is replicated, a copy may show a snapshot from before its removal. */
function ofReturnedVolumes(guest: Guest, { cluster, jobs }: Sources): Requirement[] {
  const { lastInSyncId: id, targetNodeName } = guest.status?.synchronous ?? {};
  return jobs
    .flatMap(({ status }) => status?.copies ?? [])
    .flatMap(({ nodeName, volumeNames, creationTime }) => {
      const returned = volumesOf(guest).find(
        ({ name, replicate }) =>
          replicate &&
          volumeNames?.includes(name) === false &&
          withData(guest, cluster).some((each) => each.name === name),
      );
      if (returned === undefined) return [];
      if (id !== undefined && nodeName === targetNodeName)
        return { hidingVolume: returned.name, accepts: (copy: UsableData) => includesSession(copy, id) };
      // A snapshot's time and the job's are uncorrected readings of the source's clock.
      const accepts = ({ chosen, time }: UsableData) =>
        time !== UNKNOWN_TIME && Date.parse(chosen.dataTime ?? "") >= Date.parse(creationTime) - REPORT_LAG_MS;
      return { hidingVolume: returned.name, accepts };
    });
}

/** A node reports synchronous writes on a working storage, but lacks another volume or its storage. */
function ofUnusableNodes(guest: Guest, data: LocatedData, { cluster, inventories }: DataSources): Requirement[] {
  return inventories.flatMap(({ metadata, status }) => {
    const found = data[metadata.name];
    if (found === undefined || "rank" in found) return [];
    // If a storage with a part of the data has failed, the rest is of no use.
    const isOnIt = ({ storageName }: GuestVolume) => storageName === found.volume.storageName;
    if (found.is === "StorageFailed" && withData(guest, cluster).some(isOnIt)) return [];
    return disksOf(guest, status?.disks ?? []).flatMap((disk) => {
      const id = disk.includedSessionIds?.at(-1);
      const { state } = status?.storages?.find(({ name }) => name === disk.storageName) ?? {};
      if (id === undefined || state !== "Available" || disk.role === "Incomplete") return [];
      // Stamps name only the last few sessions.
      const isLater = (copy: UsableData) =>
        isFurther({ ...copy, ...copy.chosen }, disk, stateOn(guest, guest.status?.lastNodeName, inventories));
      return {
        hidingVolume: found.volume.name,
        accepts: (copy) => includesSession(copy, id) || isLater(copy),
      };
    });
  });
}

function withData(guest: Guest, cluster: DataSources["cluster"]): GuestVolume[] {
  return requiredVolumes(cluster, guest).filter(({ name }) => !newVolumes(guest).has(name));
}
