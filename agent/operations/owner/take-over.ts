import type { Guest } from "../../../crds/index.ts";
import type { Host } from "../../host/index.ts";
import { list, PATHS, record, StateFile, text } from "../../runtime/index.ts";
import type { VolumeState } from "../../storage/drivers/index.ts";

/**
 * Records that a failover has turned a guest's copies into its disks, until the guest has started. Without this file, a
 * retried start would mistake them for stale disks from an earlier run on this node.
 */
export interface TakeOver {
  readonly guest: string;
  readonly uid: string;
  /** The node on which the guest last ran before this failover. */
  readonly lastOn: string;
  readonly startedAt?: string;
  /** The name of the newest snapshot that all the guest's copies have, from which it starts after the failover. */
  readonly set: string;
  /** Set if the disks were since replaced by ones kept from a live migration, so `volumes[].guid` may be outdated. */
  readonly isReplaced?: true;
  readonly volumes: readonly {
    readonly volume: string;
    /** The id of the local disk (`VolumeState.incarnation`). It changes when the volume is replicated in full. */
    readonly guid: string;
    /** The id that the snapshot from which the guest starts (`TakeOver.set`) has on this volume. */
    readonly snapshot: string;
  }[];
}

/** The state file for a `TakeOver`. If it is damaged, the guest's next start checks the disks as if it were absent. */
const TAKEOVER = new StateFile<TakeOver>(
  record({ guest: text, volumes: list(record({ volume: text, guid: text, snapshot: text })) }),
  { use: undefined },
);

/** Builds the record of the copies prepared for a failover. @param set the snapshot from which the guest starts */
export function takeOverOf(guest: Guest, set: string, volumes: readonly VolumeState[]): TakeOver {
  const { metadata, status } = guest;
  return {
    guest: metadata.name,
    uid: metadata.uid ?? "",
    lastOn: status?.lastNodeName ?? "",
    ...(status?.startTime === undefined ? {} : { startedAt: status.startTime }),
    set,
    volumes: volumes.flatMap(({ id, incarnation, versions }) => {
      const newest = versions.at(-1);
      if (incarnation === undefined || newest?.name !== set) return [];
      return [{ volume: id.volume, guid: incarnation, snapshot: newest.id }];
    }),
  };
}

/**
 * Whether `mark` shows that an earlier start attempt already prepared all these disks for the guest's failover. False
 * if the guest has run since, or a disk has received another snapshot by replication.
 */
export function isTakenOver(mark: TakeOver | undefined, guest: Guest, volumes: readonly VolumeState[]): boolean {
  if (mark === undefined || !isAfterLastRun(mark, guest)) return false;
  return volumes.every(({ id, incarnation, replicaOf, versions }) => {
    const taken = mark.volumes.find(({ volume }) => volume === id.volume);
    const isSame = taken?.guid === incarnation || (mark.isReplaced && replicaOf === undefined);
    if (taken === undefined || !isSame) return false;
    return replicaOf === undefined
      ? versions.some((snapshot) => snapshot.id === taken.snapshot)
      : versions.at(-1)?.id === taken.snapshot;
  });
}

/** Whether the Guest's status shows no start since this node prepared its copies for a failover. */
export function isAfterLastRun({ uid, lastOn, startedAt }: TakeOver, { metadata, status }: Guest): boolean {
  return uid === metadata.uid && lastOn === status?.lastNodeName && startedAt === status.startTime;
}

/** The guests whose copies this host has prepared for a failover, without having started them yet. */
export async function takenOver(host: Host, namespace: string): Promise<string[]> {
  const files = await host.folders.list(PATHS.takeovers);
  const prefix = `${namespace}.`;
  return files.filter((file) => file.startsWith(prefix)).map((file) => file.slice(prefix.length));
}

/** Reads which copies were prepared for the guest's failover. Undefined if the file is missing or unreadable. */
export async function readTakeOver(host: Host, namespace: string, guest: string): Promise<TakeOver | undefined> {
  const mark = await TAKEOVER.read(host, fileOf(namespace, guest));
  return mark?.guest === guest ? mark : undefined;
}

export async function writeTakeOver(host: Host, namespace: string, mark: TakeOver): Promise<void> {
  await TAKEOVER.write(host, fileOf(namespace, mark.guest), mark);
}

export async function markReplaced(host: Host, namespace: string, guest: string): Promise<void> {
  const mark = await readTakeOver(host, namespace, guest);
  if (mark !== undefined) await writeTakeOver(host, namespace, { ...mark, isReplaced: true });
}

export async function removeTakeOver(host: Host, namespace: string, guest: string): Promise<void> {
  await host.removeFile(fileOf(namespace, guest));
}

function fileOf(namespace: string, guest: string): string {
  return `${PATHS.takeovers}/${namespace}.${guest}`;
}
