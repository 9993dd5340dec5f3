/** Selects the expired, discarded and abandoned backups to remove from a restic repository. Pure. */
import {
  type Backup,
  type BackupPolicy,
  backupMadeMs,
  backupUidsOf,
  type Cluster,
  type Guest,
  guestsByName,
  hasEnded,
  isKeptAfterChange,
  retained,
  stableUid,
} from "../../../crds/index.ts";
import type { ObjectMeta } from "../../../lib/kube/index.ts";
import { FILES_FORMAT, FORMAT, type StoredBackup } from "./format.ts";

/** The age at which an incomplete backup is removed. Before that, another cluster may still be writing it. */
const ABANDONED_MS = 7 * 86_400_000;

export interface StoreContent {
  /** The backups of one cluster in one store. */
  readonly stored: readonly StoredBackup[];
  readonly cluster: Cluster | undefined;
  readonly objects: readonly Backup[];
  readonly policies: readonly BackupPolicy[];
  /** A deleted guest's backups never expire, as they may be its only remaining data. */
  readonly guests: readonly Guest[];
  /** Suspends retention, as for a damaged store. Backups with `spec.state: Discarded` are still removed. */
  readonly isPaused: boolean;
  readonly wallMs: number;
}

export function expired({
  stored,
  cluster,
  objects,
  policies,
  guests,
  isPaused,
  wallMs,
}: StoreContent): StoredBackup[] {
  const discarded = new Set(objects.flatMap(({ spec, status }) => (spec.state === "Discarded" ? [status?.id] : [])));
  const ended = new Set(objects.filter(hasEnded).map(({ metadata }) => metadata.name));
  const known = stored.filter(({ format }) => format === FORMAT || format === FILES_FORMAT);
  const untouched = known.filter(({ isRewritten }) => !isRewritten);
  const good = untouched.filter(({ id, isComplete }) => isComplete && !discarded.has(id));
  const present = new Set<string | undefined>(guests.map(stableUid));
  // The backups of an earlier Guest whose disks a guest has adopted form one series with its own. That requires
  // this cluster's uid in them, because disks also come from clusters that still rely on their backups.
  const uidOf = ({ guest: name, uid, cluster: maker }: StoredBackup) => {
    const guest = cluster !== undefined && maker === stableUid(cluster) ? guestsByName(guests).get(name) : undefined;
    return guest !== undefined && backupUidsOf(guest).includes(uid ?? "") ? stableUid(guest) : uid;
  };
  const old = (isPaused ? [] : policies).flatMap((policy) => {
    const { retention, timeZone } = policy.spec;
    const own = good.filter((each) => each.policy === policy.metadata.name && present.has(uidOf(each)));
    return [...Map.groupBy(own, (each) => `${each.guest} ${uidOf(each)}`).values()].flatMap((guestBackups) => {
      const kept = retention && retained(guestBackups, ({ timeMs }) => timeMs, retention, timeZone, wallMs);
      return guestBackups.filter(
        (each) => kept?.has(each) === false && !isKeptAfterChange(policy, backupMadeMs(each.name, each.timeMs), wallMs),
      );
    });
  });
  const isLeftOver = ({ isComplete, name, timeMs }: StoredBackup) =>
    !isComplete && (ended.has(name) || wallMs - timeMs > ABANDONED_MS);
  const unwanted = known.filter(({ id }) => discarded.has(id));
  // In a damaged store, remove incomplete backups only together with a Backup that has `spec.state: Discarded`. They
  // may share its corrupt data, and would keep `restic check` failing.
  return [...old, ...unwanted, ...(isPaused && unwanted.length === 0 ? [] : untouched.filter(isLeftOver))];
}

/**
 * Keeps two live Clusters with one identity (one was recovered from an export) from expiring each other's backups.
 * @returns all of `stored`, or only this Cluster's snapshots if another has added one since this Cluster's creation
 */
export function expirable<T extends Pick<StoredBackup, "instance" | "timeMs">>(
  stored: readonly T[],
  { uid, creationTimestamp = "" }: Pick<ObjectMeta, "uid" | "creationTimestamp"> = {},
): readonly T[] {
  const isLater = ({ timeMs }: T) => timeMs > Date.parse(creationTimestamp);
  const hasTwin = stored.some((each) => isLater(each) && (each.instance ?? uid) !== uid);
  return hasTwin
    ? stored.filter((each) => (each.instance === undefined ? isLater(each) : each.instance === uid))
    : stored;
}
