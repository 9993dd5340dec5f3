/** Which snapshots of a repository are removed. Pure. */
import { type Backup, type BackupPolicy, hasEnded, retained } from "../../../crds/index.ts";
import type { ObjectMeta } from "../../../lib/kube/index.ts";
import { FILES_FORMAT, FORMAT, type StoredBackup } from "./format.ts";

/** When an incomplete backup counts as abandoned. Until then, a cluster of an older release may still be writing it. */
const ABANDONED_MS = 7 * 86_400_000;
const CLOCK_SLACK_MS = 300_000;

export interface StoreContent {
  /** The backups of one cluster in one store. */
  readonly stored: readonly StoredBackup[];
  readonly objects: readonly Backup[];
  readonly policies: readonly BackupPolicy[];
  /** The uids of existing Guests. Other guests' backups never expire, as they may be all that is left of them. */
  readonly guests: ReadonlySet<string | undefined>;
  /** Suspends retention, because the last good backup of a damaged store is unknown. Discards still apply. */
  readonly isPaused: boolean;
  readonly wallMs: number;
}

export function expired({ stored, objects, policies, guests, isPaused, wallMs }: StoreContent): StoredBackup[] {
  const discarded = new Set(objects.flatMap(({ spec, status }) => (spec.state === "Discarded" ? [status?.id] : [])));
  const ended = new Set(objects.filter(hasEnded).map(({ metadata }) => metadata.name));
  const known = stored.filter(({ format }) => format === FORMAT || format === FILES_FORMAT);
  const untouched = known.filter(({ isRewritten }) => !isRewritten);
  // Ignore backups dated in the future, which would displace all later ones from the retention.
  const good = untouched.filter(
    ({ id, isComplete, timeMs }) => isComplete && !discarded.has(id) && timeMs < wallMs + CLOCK_SLACK_MS,
  );
  const old = (isPaused ? [] : policies).flatMap(({ metadata, spec: { retention, timeZone } }) => {
    const own = good.filter(({ policy, uid }) => policy === metadata.name && guests.has(uid));
    return [...Map.groupBy(own, ({ guest, uid }) => `${guest} ${uid}`).values()].flatMap((guestBackups) => {
      const kept = retention && retained(guestBackups, ({ timeMs }) => timeMs, retention, timeZone);
      return guestBackups.filter((each) => kept?.has(each) === false);
    });
  });
  const isLeftOver = ({ isComplete, name, timeMs }: StoredBackup) =>
    !isComplete && (ended.has(name) || wallMs - timeMs > ABANDONED_MS);
  const unwanted = known.filter(({ id }) => discarded.has(id));
  // Remove intermediate snapshots along with a discarded backup, or they would keep the store damaged.
  return [...old, ...unwanted, ...(isPaused && unwanted.length === 0 ? [] : untouched.filter(isLeftOver))];
}

/**
 * Selects the snapshots with this cluster's identity that it may expire. That includes its predecessor's, unless
 * another Cluster with the same identity has written since this one was created. Then each expires only its own.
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
