import type { VolumeState } from "./driver.ts";
import { isOwnerId } from "./names.ts";
import type { Version } from "./version.ts";

interface WholeSet {
  readonly name: string;
  readonly createdAt: number;
  readonly volumes: VolumeState[];
}

/**
 * The newest snapshot from which the guest can start, with its volumes. All volumes of its run must have it. So one
 * that was added later counts only when a run has completed with it.
 * @param wanted how many volumes the guest has. One of an earlier run may have been taken from it
 */
export function usableSet(states: readonly VolumeState[], wanted: number): WholeSet | undefined {
  return wholeSets(states, wanted).sort((a, b) => b.volumes.length - a.volumes.length)[0];
}

/** For one who does not know the guest's volumes: the copy of a removed volume stays behind at an older snapshot. */
export function latestSet(states: readonly VolumeState[]): WholeSet | undefined {
  return wholeSets(states, states.length).sort(
    (a, b) => b.createdAt - a.createdAt || b.volumes.length - a.volumes.length,
  )[0];
}

/** The newest whole snapshot of each volume. */
function wholeSets(states: readonly VolumeState[], wanted: number): WholeSet[] {
  const having = Map.groupBy(
    states.flatMap((state) => state.versions.map(({ name }) => ({ name, state }))),
    ({ name }) => name,
  );
  const volumesOf = (name: string) => having.get(name)?.map(({ state }) => state) ?? [];
  // A snapshot gets its stamp a moment after it has arrived. Those of jobs are of the volumes that were here.
  const unstamped = (job: string) => (isOwnerId(job) ? wanted : states.length);
  const isWhole = ({ name, job, stamp }: Version) =>
    job !== undefined && volumesOf(name).length >= Math.min(stamp?.volumes ?? unstamped(job), wanted);
  const sets = states.flatMap(({ versions }) => versions.findLast(isWhole) ?? []);
  return sets.map(({ name, createdAt }) => ({ name, createdAt, volumes: volumesOf(name) }));
}
