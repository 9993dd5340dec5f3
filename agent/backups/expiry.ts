/** Which snapshots of a repository are removed. Pure. */
import { type Backup, type BackupPolicy, hasEnded, retained } from "../../crds/index.ts";
import type { ObjectMeta } from "../../kube/index.ts";
import { FILES_FORMAT, FORMAT, type StoredBackup } from "./format.ts";

/** A cluster of an older release with this namespace may be in the middle of a backup. */
const ABANDONED_MS = 7 * 86_400_000;
const CLOCK_SLACK_MS = 300_000;

export interface StoreContent {
  /** All of these are of one cluster and one store. */
  readonly stored: readonly StoredBackup[];
  readonly objects: readonly Backup[];
  readonly policies: readonly BackupPolicy[];
  /**
   * The uids of the present Guests. The backups of an earlier guest, or of another cluster's, may be the last of its
   * data.
   */
  readonly guests: ReadonlySet<string | undefined>;
  /** In a store that may be damaged, nobody knows which backup is the last good one. Only discards apply. */
  readonly isPaused: boolean;
  readonly wallMs: number;
}

export function expired({ stored, objects, policies, guests, isPaused, wallMs }: StoreContent): StoredBackup[] {
  const discarded = new Set(objects.flatMap(({ spec, status }) => (spec.state === "Discarded" ? [status?.id] : [])));
  const ended = new Set(objects.filter(hasEnded).map(({ metadata }) => metadata.name));
  const known = stored.filter(({ format }) => format === FORMAT || format === FILES_FORMAT);
  const untouched = known.filter(({ isRewritten }) => !isRewritten);
  // One from a clock that was ahead would push out all that follow it.
  const good = untouched.filter(
    ({ id, isComplete, timeMs }) => isComplete && !discarded.has(id) && timeMs < wallMs + CLOCK_SLACK_MS,
  );
  const old = (isPaused ? [] : policies).flatMap(({ metadata, spec: { retention, timeZone } }) => {
    const own = good.filter(({ policy, uid }) => policy === metadata.name && guests.has(uid));
    return [...Map.groupBy(own, ({ guest, uid }) => `${guest} ${uid}`).values()].flatMap((those) => {
      const kept = retention && retained(those, ({ timeMs }) => timeMs, retention, timeZone);
      return those.filter((each) => kept?.has(each) === false);
    });
  });
  const isLeftOver = ({ isComplete, name, timeMs }: StoredBackup) =>
    !isComplete && (ended.has(name) || wallMs - timeMs > ABANDONED_MS);
  const unwanted = known.filter(({ id }) => discarded.has(id));
  // The batches of a damaged backup would keep the store damaged after it is discarded.
  return [...old, ...unwanted, ...(isPaused && unwanted.length === 0 ? [] : untouched.filter(isLeftOver))];
}

/**
 * Of the snapshots with this cluster's identity, those that it may expire. It inherits what was there before it, unless
 * another Cluster with that identity has written since. Then each expires only its own.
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
