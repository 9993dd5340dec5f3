import type { Guest } from "../../../crds/index.ts";
import type { Host } from "../../host/index.ts";
import { list, PATHS, record, StateFile, text } from "../../runtime/index.ts";
import type { VolumeState } from "../../storage/drivers/index.ts";

/**
 * A marker file that exists from when a failover prepares a guest's copies as its disks until the guest has started. It
 * lets a retried start distinguish these disks from stale ones that the guest left here.
 */
export interface TakeOver {
  readonly guest: string;
  readonly uid: string;
  /** The node on which the guest ran before this failover. If it runs again anywhere, the prepared disks are stale. */
  readonly lastOn: string;
  readonly startedAt?: string;
  /** The name of the newest snapshot that all the guest's copies have, from which it starts after the failover. */
  readonly set: string;
  /** `recoverHandover` replaced the disks to recover writes from before a live migration, so `guid` may be stale. */
  readonly isReplaced?: true;
  readonly volumes: readonly {
    readonly volume: string;
    /** The volume's identity, which changes when the copy is sent again in full. */
    readonly guid: string;
    /** This volume's id of the snapshot from which the guest starts. */
    readonly snapshot: string;
  }[];
}

/** The file that lists the copies prepared for a failover. If damaged, it is ignored, and a start rechecks them. */
const TAKEOVER = new StateFile<TakeOver>(
  record({ guest: text, volumes: list(record({ volume: text, guid: text, snapshot: text })) }),
  { use: undefined },
);

/** Describes the copies that a failover has prepared at snapshot `set`. Omits any that it cannot identify. */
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
 * Whether an earlier attempt of this failover (`mark`) prepared exactly these volumes. Each must be writable already,
 * or still an unchanged copy.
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
