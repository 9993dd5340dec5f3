/**
 * Finds the state from which a guest's copies can start. Each replication run lists its volumes in the stamps of its
 * snapshots, so a run is complete on a node when none of them lacks the snapshot (manifest.pml). Pure.
 */
import { compare } from "../../../crds/index.ts";
import { isRetainedId } from "./names.ts";
import type { Snapshot } from "./snapshot.ts";
import type { Stamp } from "./stamp.ts";
import type { VolumeState } from "./volume-state.ts";

/** Snapshots of the same name were taken at the same moment, whichever job sent them. */
export interface CompleteRun {
  readonly name: string;
  readonly createdAt: number;
  readonly stamp: Stamp | undefined;
  /** The volumes that have the snapshot. */
  readonly volumes: readonly VolumeState[];
  /** Those of them with later data, as after an interrupted run. A guest must never start from such a mixture. */
  readonly ahead: readonly VolumeState[];
}

/** The stamp's fields for a run of these volumes. Agents of 0.3.0 read only their number. */
export function manifestOf(names: readonly string[]): Required<Pick<Stamp, "volumeNames" | "volumes">> {
  const volumeNames = [...new Set(names)].sort();
  return { volumeNames, volumes: volumeNames.length };
}

/**
 * The newest complete run, which may have fewer volumes than `states`.
 * @param states the volumes that matter, including those that do not exist here. A run's other volumes are ignored
 */
export function newestRun(states: readonly VolumeState[]): CompleteRun | undefined {
  // A GuestSnapshot arrives before the run that carries it, so it must not make a returned volume look current.
  const run = newest(states, ({ job, stamp }) => !isRetainedId(job) || stamp?.volumes !== undefined);
  if (run === undefined || run.volumes.length === states.length) return newest(states, () => true);
  // A job can follow a move of a stopped guest, which also sent its unreplicated volumes.
  const whole = newest(states, ({ name }) => having(name, states).length === states.length);
  return hasSameWrites(whole?.stamp, run.stamp) ? whole : run;
}

/** Whether the guest has not run between two snapshots of one disk. */
export function hasSameWrites(a: Stamp | undefined, b: Stamp | undefined): boolean {
  return a !== undefined && b !== undefined && compare(a, b) === "Same";
}

/** The newest complete run, if it has all these volumes. An earlier one would undo that run's writes. */
export function newestCompleteSet(states: readonly VolumeState[]): CompleteRun | undefined {
  const run = newestRun(states);
  return run?.volumes.length === states.length ? run : undefined;
}

function newest(states: readonly VolumeState[], counts: (snapshot: Snapshot) => boolean): CompleteRun | undefined {
  const isStamped = ({ name }: Snapshot) =>
    states.every(({ versions }) => versions.every((each) => each.name !== name || each.stamp));
  // An interrupted transfer can leave a ZFS snapshot without its stamp. It cannot be ranked against synchronous clones,
  // so only a run with all its stamps supersedes one from within their session.
  const hasClones = states.some(({ replicaOf }) => replicaOf !== undefined && !isRetainedId(replicaOf));
  const stamped = hasClones ? latest(states, (each) => counts(each) && !!each.stamp && isStamped(each)) : undefined;
  return stamped?.stamp?.sessionId ? stamped : latest(states, counts);
}

function latest(states: readonly VolumeState[], counts: (snapshot: Snapshot) => boolean): CompleteRun | undefined {
  const ends = states.flatMap(({ versions }) => versions.findLast((it) => counts(it) && isComplete(it, states)) ?? []);
  const runs = ends.map(({ name, createdAt, stamp }) => {
    const volumes = having(name, states);
    const ahead = volumes.filter(({ versions, writtenBytes = 0 }) => versions.at(-1)?.name !== name || writtenBytes);
    return { name, createdAt, stamp, volumes, ahead };
  });
  // Clocks can step back, so the order on a common volume decides. Only runs without one are compared by time.
  const isLast = ({ name, volumes }: CompleteRun) =>
    volumes.every(({ versions }) => versions.findLast((it) => ends.some((end) => end.name === it.name))?.name === name);
  return runs.filter(isLast).sort((a, b) => b.createdAt - a.createdAt || b.volumes.length - a.volumes.length)[0];
}

function isComplete({ name, job, stamp }: Snapshot, states: readonly VolumeState[]): boolean {
  if (job === undefined) return false;
  const arrived = namesOf(having(name, states));
  const wanted = namesOf(states);
  if (stamp?.volumeNames) return stamp.volumeNames.every((volume) => arrived.has(volume) || !wanted.has(volume));
  // Without a manifest, the stamp's count applies, or else all volumes. A job's or a former primary's snapshot need not
  // cover one that is absent, which may have been added since.
  const all = isRetainedId(job) ? wanted : namesOf(states.filter(({ exists }) => exists));
  return arrived.size >= Math.min(stamp?.volumes ?? all.size, wanted.size);
}

function having(name: string, states: readonly VolumeState[]): VolumeState[] {
  return states.filter(({ versions }) => versions.findLast((each) => each.name === name));
}

/** During a storage move, a volume has two disks. */
function namesOf(states: readonly VolumeState[]): Set<string> {
  return new Set(states.map(({ id }) => id.volume));
}
