/**
 * Until a volume that was added again is replicated, the snapshot that all volumes share predates its removal. A
 * failover to it would set the other volumes back too, and so needs consent. Pure.
 */
import {
  type DataSources,
  type Guest,
  isOnSharedStorage,
  newVolumes,
  type ReplicationJob,
  requiredVolumes,
  volumesOf,
} from "../../crds/index.ts";
import type { LocatedData } from "./located-data.ts";

/** How far the time in a node's report may lag behind that in the job's status. */
const REPORT_LAG_MS = 60_000;

/** The oldest data that are as new as the copies without such a volume. Undefined if no copy lacks one. */
export function limitByReturn(
  guest: Guest,
  jobs: readonly ReplicationJob[],
  data: LocatedData,
  cluster: DataSources["cluster"],
): { readonly returnedVolume: string; readonly oldestData: number } | undefined {
  const { id, targetNodeName } = guest.status?.synchronous ?? {};
  const isUsed = (volume: string) =>
    !newVolumes(guest).has(volume) && requiredVolumes(cluster, guest).some(({ name }) => name === volume);
  const limits = jobs
    .flatMap(({ status }) => status?.copies ?? [])
    .flatMap(({ nodeName, volumeNames, creationTime }) => {
      const returned = volumesOf(guest).find(
        ({ name, replicate }) => replicate && volumeNames?.includes(name) === false && isUsed(name),
      );
      if (returned === undefined) return [];
      const oldestData =
        id !== undefined && nodeName === targetNodeName
          ? timeOfSession(id, data)
          : Date.parse(creationTime) - REPORT_LAG_MS;
      return { returnedVolume: returned.name, oldestData };
    });
  // The storage of a volume without data can bar the synchronous target, which then offers no copy either.
  const target = data[targetNodeName ?? ""];
  const barring = target?.is === "NoStorage" || target?.is === "StorageFailed" ? target.volume : undefined;
  const hasData = (storage: string) =>
    volumesOf(guest).some(({ name, storageName }) => storageName === storage && isUsed(name));
  if (
    id !== undefined &&
    barring !== undefined &&
    !isOnSharedStorage(cluster, barring) &&
    !hasData(barring.storageName)
  )
    limits.push({ returnedVolume: barring.name, oldestData: timeOfSession(id, data) });
  return limits.sort((a, b) => b.oldestData - a.oldestData)[0];
}

/** The time of the oldest copy with all writes of a synchronous session. Infinity if there is none. */
function timeOfSession(id: string, data: LocatedData): number {
  const times = Object.values(data).flatMap((copy) =>
    copy.is === "Older" && copy.includedSessionIds?.includes(id) ? copy.time : [],
  );
  return Math.min(...times);
}
