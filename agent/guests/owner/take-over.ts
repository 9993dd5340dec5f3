import type { Guest } from "../../../crds/index.ts";
import type { Host } from "../../host/index.ts";
import { list, PATHS, record, StateFile, text } from "../../runtime/index.ts";
import type { VolumeState } from "../../storage/drivers/index.ts";

/**
 * A marker file that a node keeps from taking over a guest's copies until the guest has started. It distinguishes these
 * disks from stale ones that the guest left here, and is valid only for these disks and this failover.
 */
export interface TakeOver {
  readonly guest: string;
  readonly uid: string;
  /** The node on which the guest last ran, and the start of that run. Any later run makes this mark void. */
  readonly lastOn: string;
  readonly startedAt?: string;
  /** The snapshot from which all volumes continue. */
  readonly set: string;
  /** Set when writes from before a live migration are recovered into the disks, which changes a zvol's guid. */
  readonly isReplaced?: true;
  readonly volumes: readonly {
    readonly volume: string;
    /** The volume's identity, which changes when the copy is sent again in full. */
    readonly guid: string;
    /** The id of the common snapshot. */
    readonly snapshot: string;
  }[];
}

/** Without the record, the disks do not count as taken over, which only makes the checks before a start stricter. */
const TAKEOVER = new StateFile<TakeOver>(
  record({ guest: text, volumes: list(record({ volume: text, guid: text, snapshot: text })) }),
  { use: undefined },
);

/** Builds the takeover marker. Volumes without a known identity are omitted, so they never match. */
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
 * Whether all these volumes are the ones that were taken over after the guest's last run. Each is already this node's
 * own, or still an unchanged replica.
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

/** Whether the Guest's status shows no start since the takeover. */
export function isAfterLastRun({ uid, lastOn, startedAt }: TakeOver, { metadata, status }: Guest): boolean {
  return uid === metadata.uid && lastOn === status?.lastNodeName && startedAt === status.startTime;
}

/** The names of the guests with a takeover marker on this host. */
export async function takenOver(host: Host, namespace: string): Promise<string[]> {
  const files = await host.folders.list(PATHS.takeovers);
  const prefix = `${namespace}.`;
  return files.filter((file) => file.startsWith(prefix)).map((file) => file.slice(prefix.length));
}

/** @returns undefined if the marker is missing or unreadable, such as one of an earlier release */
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
