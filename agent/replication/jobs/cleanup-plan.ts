import {
  isNeeded,
  isRetainedId,
  isUserId,
  type JobId,
  neededBy,
  type OtherNodes,
  type Snapshot,
  type SnapshotRef,
  type VolumeState,
} from "../../storage/drivers/index.ts";
import { keptByGrid } from "./grid.ts";
import { ALL_NODES, baseOf, inOrder, isAnotherJobs, newestCommon, ref, snapshotsOfJob } from "./planner.ts";

/** How many of a job's snapshots to keep on source and target. At least 1, since the incremental base counts. */
export interface Retention {
  readonly source: number;
  readonly target: number;
  /** A grid such as `24x1h|7x1d` (24 hourly and 7 daily snapshots), kept in addition to the newest ones. */
  readonly sourceGrid?: string | undefined;
  readonly targetGrid?: string | undefined;
}

/**
 * Lists the snapshots that this job's failed replication runs left on the source, where they would fill the pool.
 * As many as `retention.source` allows are kept: if the target's copy is gone, they may be from successful runs.
 * Lists none if the target has the volume, but no snapshot in common with the source.
 * @param lastSent a snapshot that is known to have arrived, although this target may lack it
 */
export function leftovers(
  job: JobId,
  source: VolumeState,
  target: VolumeState,
  retention: Retention,
  others: OtherNodes = ALL_NODES,
  lastSent?: string,
): SnapshotRef[] {
  const base = baseOf(source, target);
  if (base === undefined && target.exists) return [];
  const newer = inOrder(source.versions).filter(({ order }) => base === undefined || order > base.order);
  const own = newer.filter((snapshot) => snapshot.job === job && !isTakenOver(snapshot, source));
  // The incremental base counts as one of the retained snapshots.
  const spared = Math.max(1, retention.source) - (base === undefined ? 0 : 1);
  const inGrid = keptByGrid(snapshotsOfJob(source, job), retention.sourceGrid);
  return own
    .slice(0, Math.max(0, own.length - spared))
    .filter((snapshot) => snapshot.name !== lastSent && !inGrid.has(snapshot) && !isNeeded(snapshot, source, others))
    .map(ref);
}

/** Whether the snapshot dates from when the volume was still a copy, before the guest moved to this node. */
function isTakenOver({ order }: Snapshot, { tookOverAt }: VolumeState): boolean {
  return tookOverAt !== undefined && order <= tookOverAt;
}

/**
 * Lists the snapshots to prune after a successful replication run. These are kept regardless of the retention:
 * - the newest common snapshot and all newer ones, users' snapshots, and other nodes' incremental bases;
 * - other jobs' snapshots: on the source while that job exists, and on the target while the source has them;
 * - after the job reverses its direction, the new source's old snapshots, until the new target has enough of its own.
 * @param jobs the guest's jobs; if unknown, no snapshot of another job is removed
 * @param deleted the snapshot names of deleted GuestSnapshots, which a target that was unreachable may still have
 */
export function planCleanup(
  job: JobId,
  source: VolumeState,
  target: VolumeState,
  retention: Retention,
  others: OtherNodes = ALL_NODES,
  jobs?: readonly JobId[],
  deleted: readonly string[] = [],
): { source: SnapshotRef[]; target: SnapshotRef[] } {
  const base = newestCommon(source.versions, target.versions);
  if (base === undefined) return { source: [], target: [] };
  const onSource = new Set(source.versions.map((snapshot) => snapshot.id));
  const own = (snapshot: Snapshot) => snapshot.job === job;
  const orphan = (snapshot: Snapshot) =>
    isAnotherJobs(snapshot, job) && !isRetainedId(snapshot.job) && jobs?.includes(snapshot.job ?? "") === false;
  const stale = (snapshot: Snapshot) =>
    (!isUserId(snapshot.job) || deleted.includes(snapshot.name)) &&
    (jobs !== undefined || isRetainedId(snapshot.job)) &&
    isAnotherJobs(snapshot, job) &&
    !onSource.has(snapshot.id);
  const olderOnSource = before(source.versions, base);
  const olderOnTarget = before(target.versions, base);
  const inGrid = keptByGrids(job, source, target, retention);
  // On source and target, keep the bases for replicating to other nodes. Only the source knows the current ones.
  const bases = new Set(neededBy(source, others).map(({ id }) => id));
  // The removal of a copy clears its node's mark only on the source, so a target's mark may be obsolete.
  const mayHaveCopy = (node: string) =>
    others.mayHave?.includes(node) !== false || source.versions.some(({ newestOn }) => newestOn?.includes(node));
  const holders = jobs ? { ...others, counts: (node: string) => others.counts(node) && mayHaveCopy(node) } : others;
  const removed = (volume: VolumeState, ...old: readonly Snapshot[][]) =>
    old
      .flat()
      .filter((snapshot) => !inGrid.has(snapshot) && !bases.has(snapshot.id) && !isNeeded(snapshot, volume, holders))
      .map(ref);
  const takenOver = olderOnSource.filter((snapshot) => own(snapshot) && isTakenOver(snapshot, source));
  // After a failover reverses the job's direction, the target has fewer snapshots than `retention.target`. To make up
  // for that, the source keeps this many of the snapshots that it received earlier, counting the incremental base.
  const stillNeeded = retention.target - olderOnTarget.filter(own).length;
  const onlyHere = takenOver.filter(({ id }) => !target.versions.some((there) => there.id === id));
  const recoveryPoints = new Set(onlyHere.slice(beyond(onlyHere, stillNeeded).length));
  return {
    source: removed(
      source,
      beyond(olderOnSource.filter(own), retention.source).filter((snapshot) => !recoveryPoints.has(snapshot)),
      olderOnSource.filter(orphan),
    ),
    target: removed(
      target,
      beyond(olderOnTarget.filter(own), retention.target),
      olderOnTarget.filter((snapshot) => stale(snapshot) || orphan(snapshot)),
    ),
  };
}

/**
 * Lists the snapshots to prune after a mirror run. For each other node with a copy, both sites keep the newest mirror
 * snapshot that the node has, so that the mirror can continue incrementally after a failover to that node.
 * @param target the standby copy; its `newestOn` fields name the other nodes of the standby site
 */
export function planMirrorCleanup(
  job: JobId,
  source: VolumeState,
  target: VolumeState,
  retention: Retention,
  others: OtherNodes,
): ReturnType<typeof planCleanup> {
  const bases = (side: VolumeState, other: VolumeState, ends: readonly Snapshot[]) =>
    ends.map((end) => newestCommon([...before(side.versions, end), end], other.versions)?.id);
  const marked = target.versions.filter(({ newestOn = [] }) => newestOn.length > 0);
  const kept = new Set([...bases(source, target, neededBy(source, others)), ...bases(target, source, marked)]);
  const own = new Set([...snapshotsOfJob(source, job), ...snapshotsOfJob(target, job)].map(({ id }) => id));
  const goes = ({ id }: SnapshotRef) => own.has(id) && !kept.has(id);
  const old = planCleanup(job, source, target, retention, others);
  return { source: old.source.filter(goes), target: old.target.filter(goes) };
}

/**
 * The snapshots that retention grids such as `7x1d` (7 daily) keep on source and target.
 * A node's grid can also keep snapshots on the other node. After a job reverses its direction, old snapshots exist only
 * on the former target, and cannot be sent to a node that has newer ones.
 */
function keptByGrids(
  job: JobId,
  source: VolumeState,
  target: VolumeState,
  { sourceGrid, targetGrid }: Retention,
): ReadonlySet<Snapshot> {
  const [here, there] = [snapshotsOfJob(source, job), snapshotsOfJob(target, job)];
  const kept = (own: Snapshot[], other: Snapshot[], grid: string | undefined) => [
    ...keptByGrid(own, grid),
    ...keptByGrid(
      [...own, ...other].sort((a, b) => a.createdAt - b.createdAt),
      grid,
    ),
  ];
  return new Set([...kept(here, there, sourceGrid), ...kept(there, here, targetGrid)]);
}

function before(snapshots: readonly Snapshot[], base: Snapshot): Snapshot[] {
  const here = snapshots.find((snapshot) => snapshot.id === base.id);
  return here === undefined ? [] : inOrder(snapshots).filter((snapshot) => snapshot.order < here.order);
}

/** The snapshots to prune: all of `older` but the newest `keep - 1`, because the incremental base is kept too. */
function beyond(older: readonly Snapshot[], keep: number): Snapshot[] {
  return older.slice(0, Math.max(0, older.length - Math.max(0, keep - 1)));
}
