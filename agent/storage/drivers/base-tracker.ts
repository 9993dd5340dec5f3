import type { VolumeState } from "./driver.ts";
import { type JobId, jobOfSnapshot, type VolumeId } from "./names.ts";
import type { ReplicationStorage, SendStep } from "./replication-storage.ts";
import { ANY_NODE, type CopyMark, type Snapshot } from "./snapshot.ts";

/**
 * Decides which snapshots of a volume each node must keep. Replication runs report their progress here, and the drivers
 * store the result.
 *
 * The guarantee: any two copies of a volume have a common snapshot. So whichever copy the guest fails over to, the
 * others can be updated incrementally. Three mechanisms provide this:
 *
 * - A **mark** on a snapshot lists the nodes whose copy ends with it. Every node stores marks, and the source sends
 *   them with each run. A marked snapshot is never pruned, and is sent to the nodes that lack it.
 * - A **hold** protects a snapshot from deletion while a job needs it.
 * - A **cursor** (ZFS bookmark) on the source serves as a job's base if the snapshot was destroyed anyway.
 */

/** The nodes, other than a replication run's source and target, that may need an incremental base later. */
export interface OtherNodes {
  /** Whether incremental bases must be kept for `node`. False for a node that has left the cluster. */
  readonly counts: (node: string) => boolean;
  /** The nodes that may have a copy of the volume. If absent, any node may. */
  readonly mayHave?: readonly string[];
}

/**
 * The snapshots that other nodes need, or may need, as incremental bases, oldest first. Every copy receives and keeps
 * them, so that any node can become the replication source.
 */
export function neededBy(volume: VolumeState, others: OtherNodes): Snapshot[] {
  return volume.versions
    .toSorted((a, b) => a.order - b.order)
    .filter((snapshot) => snapshot.job !== undefined && isNeeded(snapshot, volume, others));
}

/** Whether another node needs, or may need, this snapshot as its incremental base. */
export function isNeeded(
  { newestOn = [], order }: Snapshot,
  { versions }: VolumeState,
  { counts, mayHave }: OtherNodes,
): boolean {
  if (newestOn.some((node) => node !== ANY_NODE && counts(node))) return true;
  if (!newestOn.includes(ANY_NODE)) return false;
  // Whether `node` is recorded as having a newer snapshot than this one. Records that include ANY_NODE do not count:
  // they were written while this volume was still a copy, and may be outdated.
  const isSettled = (node: string) =>
    versions.some(
      (other) => other.order > order && other.newestOn?.includes(node) === true && !other.newestOn.includes(ANY_NODE),
    );
  const markedNodes = versions.flatMap((other) => other.newestOn ?? []).filter((node) => node !== ANY_NODE);
  return mayHave === undefined || [...mayHave, ...markedNodes].some((node) => counts(node) && !isSettled(node));
}

/**
 * Protects all snapshots from pruning, as possible incremental bases of any node. Used when a guest starts from a copy,
 * because that copy's record of which snapshots the other nodes have may be outdated.
 */
export function marksOfTakeOver(snapshots: readonly Snapshot[]): CopyMark[] {
  return snapshots.map(({ id }) => ({ node: ANY_NODE, id }));
}

/** An update of a snapshot's `newestOn`, the list of nodes whose copy ends with that snapshot. */
export interface Marking {
  readonly version: Snapshot;
  readonly newestOn: readonly string[];
}

/**
 * Computes the updates that record which snapshot each node's copy ends with (`marks`), ignoring unknown snapshots.
 * Store them in the returned order, which protects new bases from pruning before it releases old ones.
 */
export function markUpdates(snapshots: readonly Snapshot[], marks: readonly CopyMark[]): Marking[] {
  const here = new Set(snapshots.map(({ id }) => id));
  const isMore = ({ node, also }: CopyMark) => also === true || node === ANY_NODE;
  const moved = new Map(
    marks
      .filter((mark) => !isMore(mark) && (mark.id === undefined || here.has(mark.id)))
      .map(({ node, id }) => [node, id] as const),
  );
  const belongs = (node: string, to: string) =>
    moved.get(node) === to || marks.some((mark) => isMore(mark) && mark.node === node && mark.id === to);
  const nodes = [...new Set(marks.map(({ node }) => node))];
  const added: Marking[] = [];
  const removed: Marking[] = [];
  for (const version of snapshots) {
    const before = version.newestOn ?? [];
    const stay = before.filter((node) => !moved.has(node) || belongs(node, version.id));
    const come = nodes.filter((node) => !before.includes(node) && belongs(node, version.id));
    if (stay.length === before.length && come.length === 0) continue;
    (come.length > 0 ? added : removed).push({ version, newestOn: [...stay, ...come].toSorted() });
  }
  return [...added, ...removed];
}

export interface RunOfVolume {
  readonly storage: ReplicationStorage;
  readonly volume: VolumeId;
  readonly job: JobId;
  /** The name of this node, which sends the volume. */
  readonly source: string;
  readonly target: string;
  readonly others: OtherNodes;
}

/**
 * Protects one volume's incremental bases from pruning during a replication run, so that source and target keep a
 * common snapshot wherever the transfer is interrupted.
 */
export class BaseTracker {
  readonly #run: RunOfVolume;

  constructor(run: RunOfVolume) {
    this.#run = run;
  }

  /** Protects a snapshot that the replication job sends or uses as its base from deletion, as with `zfs hold`. */
  async holdBase(name: string): Promise<void> {
    const { storage, volume, job } = this.#run;
    await storage.hold(volume, job, [name]);
  }

  /**
   * Protects from pruning every snapshot that the target's copy may end with after this transfer, even an interrupted
   * one. This replaces the target's earlier protections. Call it before sending: an acknowledgement may be lost.
   * @param whole the name of the newest snapshot that the target has for all of the guest's volumes
   */
  async begins(
    { versions }: VolumeState,
    base: Snapshot | undefined,
    steps: readonly SendStep[],
    whole: string | undefined,
  ): Promise<void> {
    const { storage, volume, job, target: node } = this.#run;
    const had = versions.filter(
      ({ order, newestOn }) => base !== undefined && order <= base.order && newestOn?.includes(node),
    );
    const own = steps.filter(({ isForeign }) => !isForeign).map(({ to }) => to);
    // The snapshots that the target node may need as its base if this transfer is interrupted. They must not be pruned.
    const mayHave = [
      ...had.filter(({ name }, i) => i === 0 || name === whole),
      ...(base?.job === undefined ? [] : [base]),
      // The first snapshot to send is needed to resume the stream. If the transfer stops after any snapshot that this
      // job took, the target keeps that snapshot as its next incremental base.
      ...own.filter(({ name }, i) => i === 0 || i === own.length - 1 || jobOfSnapshot(volume, name) === job),
    ];
    await storage.mark(volume, [{ node }, ...mayHave.map(({ id }) => ({ node, id, also: true as const }))], versions);
  }

  /**
   * Lists the snapshot that each node's copy ends with, using `newest` for this node. The replication target gets this
   * list, and keeps those snapshots as incremental bases.
   */
  marksFor({ versions }: VolumeState, newest: Snapshot): CopyMark[] {
    const { source, others } = this.#run;
    const marked = new Set<string>();
    const marks: CopyMark[] = [];
    for (const { id, newestOn = [] } of versions) {
      for (const node of newestOn) {
        if (node !== ANY_NODE && !others.counts(node)) continue;
        marks.push({ node, id, ...(marked.has(node) ? { also: true } : {}) });
        marked.add(node);
      }
    }
    return [...marks, { node: source, id: newest.id }];
  }

  /** Returns `source` with the given snapshot recorded as the replication target's newest. Writes nothing to disk. */
  afterArrival(source: VolumeState, { id }: Snapshot): VolumeState {
    const changes = markUpdates(source.versions, [{ node: this.#run.target, id }]);
    const next = new Map(changes.map(({ version, newestOn }) => [version, { ...version, newestOn }]));
    return { ...source, versions: source.versions.map((snapshot) => next.get(snapshot) ?? snapshot) };
  }

  /**
   * Records that the target's copy ends with the given snapshot, and removes that node from `newestOn` of all others.
   * Call it after pruning, which leaves fewer snapshots to update.
   * @param snapshots the snapshots that remain after pruning
   */
  async arrived(snapshots: readonly Snapshot[], { id }: Snapshot): Promise<void> {
    const { storage, volume, target } = this.#run;
    await storage.mark(volume, [{ node: target, id }], snapshots);
  }

  /**
   * Removes the deletion protection (hold) that this job put on other jobs' snapshots to use them as incremental bases.
   * Call it once the replication run is complete and recorded.
   */
  async release({ versions }: VolumeState, base: Snapshot | undefined): Promise<void> {
    const { storage, volume, job } = this.#run;
    const borrowed = versions.filter(
      (snapshot) =>
        snapshot.job !== job && (snapshot.id === base?.id || (snapshot.job !== undefined && snapshot.holds > 1)),
    );
    if (borrowed.length > 0)
      await storage.release(
        volume,
        job,
        borrowed.map(({ name }) => name),
      );
  }

  /**
   * Releases stale deletion locks (holds) on the named snapshots. A hold is stale if its job was deleted, or if this
   * job put it on another job's snapshot. @param jobs the guest's existing replication jobs, if known
   */
  async releaseStale(names: readonly string[], jobs: readonly JobId[] | undefined): Promise<void> {
    const { storage, volume, job: own } = this.#run;
    if (names.length === 0) return;
    for (const { name, job } of (await storage.holdsOn?.(volume, names)) ?? [])
      if (job === own ? jobOfSnapshot(volume, name) !== own : jobs?.includes(job) === false)
        await storage.release(volume, job, [name]);
  }

  /** Moves the job's cursor (bookmark) to the snapshot just delivered, and removes the cursors of deleted jobs. */
  async moveCursor(
    { abilities, cursors = [] }: VolumeState,
    to: Snapshot,
    jobs: readonly JobId[] | undefined,
  ): Promise<void> {
    const { storage, volume, job: own } = this.#run;
    if (!abilities?.includes("Cursors")) return;
    await storage.moveCursor?.(
      volume,
      to,
      cursors.filter(({ job = "" }) => job === own || jobs?.includes(job) === false),
    );
  }
}
