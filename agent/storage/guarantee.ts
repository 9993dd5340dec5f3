import type { VolumeState } from "./driver.ts";
import { type JobId, makerOf, type VolumeId } from "./names.ts";
import type { ReplicationStorage, Step } from "./replication-storage.ts";
import { ANY_NODE, type CopyMark, type Version } from "./version.ts";

/**
 * Decides which versions of a volume are kept, where, and for which node. Runs report their steps here, and drivers
 * store the result.
 *
 * The guarantee: any two copies of a volume have a common version. So from whichever copy the guest continues, the
 * others can be updated with a difference. There are three means:
 *
 * - a **mark** on a version names the nodes whose newest copy it is. Every node stores marks, and the source tells them
 *   with each run. A marked version is removed nowhere, and is sent to those that lack it.
 * - a **hold** of a job protects a version while the job needs it.
 * - a **cursor** of a job on the source is the base when somebody has destroyed the version all the same.
 */

/** Other nodes that may become targets later. */
export interface Others {
  /** Whether a node's mark still counts. The marks of nodes that have left the cluster do not. */
  readonly counts: (node: string) => boolean;
  /** The nodes that may have a copy; absent: not known, so any may. */
  readonly mayHave?: readonly string[];
}

/**
 * The bases of other nodes, oldest first. Every copy gets them and keeps them. So any node can become the source and
 * still has a common base with each of the others. There is at most one for each node. In addition, each time the guest
 * changes its node, the last version of each job is kept until all other nodes have been sent to.
 */
export function neededBy(volume: VolumeState, others: Others): Version[] {
  return volume.versions
    .toSorted((a, b) => a.order - b.order)
    .filter((version) => version.job !== undefined && isNeeded(version, volume, others));
}

/** Whether this version is, or may be, the base of another node. */
export function isNeeded(
  { newestOn = [], order }: Version,
  { versions }: VolumeState,
  { counts, mayHave }: Others,
): boolean {
  if (newestOn.some((node) => node !== ANY_NODE && counts(node))) return true;
  if (!newestOn.includes(ANY_NODE)) return false;
  // A node that has a newer version uses that as its base. Marks from before the take-over are not reliable.
  const isSettled = (node: string) =>
    versions.some(
      (other) => other.order > order && other.newestOn?.includes(node) === true && !other.newestOn.includes(ANY_NODE),
    );
  const heardOf = versions.flatMap((other) => other.newestOn ?? []).filter((node) => node !== ANY_NODE);
  return mayHave === undefined || [...mayHave, ...heardOf].some((node) => counts(node) && !isSettled(node));
}

/**
 * The marks for a volume when its guest continues here. Each version may now be any node's newest copy, because this
 * node's knowledge of the others is from before the take-over.
 */
export function marksOfTakeOver(versions: readonly Version[]): CopyMark[] {
  return versions.map(({ id }) => ({ node: ANY_NODE, id }));
}

/** A version and the nodes in its new mark. Without nodes, the mark is removed. */
export interface Marking {
  readonly version: Version;
  readonly newestOn: readonly string[];
}

/**
 * The changes of marks on the versions of a volume. Store them in this order: a node's new mark is set before its old
 * one is removed, so that its base is always marked. Marks for versions that are not here change nothing.
 */
export function marked(versions: readonly Version[], marks: readonly CopyMark[]): Marking[] {
  const here = new Set(versions.map(({ id }) => id));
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
  for (const version of versions) {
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
  /** This node, and the target. */
  readonly source: string;
  readonly target: string;
  readonly others: Others;
}

/**
 * Keeps the versions that the target of a run needs. The run reports each of its steps. So the next run finds a base,
 * wherever this one ends.
 */
export class Guarantee {
  readonly #run: RunOfVolume;

  constructor(run: RunOfVolume) {
    this.#run = run;
  }

  /** The run needs the version with this name: the base, or a version that it sends. */
  async restsOn(name: string): Promise<void> {
    const { storage, volume, job } = this.#run;
    await storage.hold(volume, job, [name]);
  }

  /**
   * The run has made its version. From now on the target may get it at any time, and the answer may get lost. So it is
   * marked at once: a run of another job that begins meanwhile then takes it along. Marks of failed runs on versions
   * after the base end here, as those never arrived.
   * @param whole the name of the newest version that the target has of all volumes. Runs that fail at a later volume
   * bring this one further
   */
  async begins(
    { versions }: VolumeState,
    base: Version | undefined,
    steps: readonly Step[],
    whole: string | undefined,
  ): Promise<void> {
    const { storage, volume, job, target: node } = this.#run;
    const had = versions.filter(
      ({ order, newestOn }) => base !== undefined && order <= base.order && newestOn?.includes(node),
    );
    const own = steps.filter(({ isForeign }) => !isForeign).map(({ to }) => to);
    // The first stream stays possible, so that it can be resumed.
    const mayHave = [
      ...had.filter(({ name }, i) => i === 0 || name === whole),
      ...(base?.job === undefined ? [] : [base]),
      // A copy that ends with a version of its own job looks like the result of a whole run, and is never taken back.
      ...own.filter(({ name }, i) => i === 0 || i === own.length - 1 || makerOf(volume, name) === job),
    ];
    await storage.mark(volume, [{ node }, ...mayHave.map(({ id }) => ({ node, id, also: true as const }))], versions);
  }

  /** The marks for the target: the base of each other node, and the new version for this node. */
  marksFor({ versions }: VolumeState, newest: Version): CopyMark[] {
    const { source, others } = this.#run;
    const told = new Set<string>();
    const marks: CopyMark[] = [];
    for (const { id, newestOn = [] } of versions) {
      for (const node of newestOn) {
        if (node !== ANY_NODE && !others.counts(node)) continue;
        marks.push({ node, id, ...(told.has(node) ? { also: true } : {}) });
        told.add(node);
      }
    }
    return [...marks, { node: source, id: newest.id }];
  }

  /** The source as it will be after `arrived`. */
  afterArrival(source: VolumeState, { id }: Version): VolumeState {
    const changes = marked(source.versions, [{ node: this.#run.target, id }]);
    const next = new Map(changes.map(({ version, newestOn }) => [version, { ...version, newestOn }]));
    return { ...source, versions: source.versions.map((version) => next.get(version) ?? version) };
  }

  /**
   * The target's own list contains the version, so its other marks end. Call this after old versions are removed: most
   * of those marks go with them.
   * @param versions those that are left
   */
  async arrived(versions: readonly Version[], { id }: Version): Promise<void> {
    const { storage, volume, target } = this.#run;
    await storage.mark(volume, [{ node: target, id }], versions);
  }

  /**
   * The run is complete and recorded. Our hold on versions of other jobs is released. It was only there because the
   * version was the base of this run, or of a failed one.
   */
  async release({ versions }: VolumeState, base: Version | undefined): Promise<void> {
    const { storage, volume, job } = this.#run;
    const borrowed = versions.filter(
      (version) => version.job !== job && (version.id === base?.id || (version.job !== undefined && version.holds > 1)),
    );
    if (borrowed.length > 0)
      await storage.release(
        volume,
        job,
        borrowed.map(({ name }) => name),
      );
  }

  /**
   * Releases the holds of jobs that are gone on these versions, and ours on those of others.
   * @param jobs those of the guest; absent: not known
   */
  async releaseStale(names: readonly string[], jobs: readonly JobId[] | undefined): Promise<void> {
    const { storage, volume, job: own } = this.#run;
    if (names.length === 0) return;
    for (const { name, job } of (await storage.holdsOn?.(volume, names)) ?? [])
      if (job === own ? makerOf(volume, name) !== own : jobs?.includes(job) === false)
        await storage.release(volume, job, [name]);
  }

  /** The job's only cursor is at the version that has arrived. Those of jobs that are gone are removed. */
  async moveCursor(
    { abilities, cursors = [] }: VolumeState,
    to: Version,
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
