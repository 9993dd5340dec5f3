import type { VolumeState } from "./driver.ts";
import { isRetainedId } from "./names.ts";
import type { Snapshot } from "./snapshot.ts";
import { hasSessions } from "./stamp.ts";

interface WholeSet {
  readonly name: string;
  readonly createdAt: number;
  readonly volumes: VolumeState[];
}

/**
 * The newest snapshot that arrived for every volume sent with it, even if an earlier run had more volumes.
 * @param wanted the guest's current number of volumes, which may be lower than in an earlier run
 */
export function latestSet(states: readonly VolumeState[], wanted = states.length): WholeSet | undefined {
  const sets = wholeSets(states, wanted);
  // Clocks can step back, so compare snapshots by their order on a common volume. Creation times are the fallback.
  const isSuperseded = ({ name, volumes }: WholeSet) =>
    volumes.some(
      ({ versions }) => versions.findLast((each) => sets.some((set) => set.name === each.name))?.name !== name,
    );
  return sets
    .filter((set) => !isSuperseded(set))
    .sort((a, b) => b.createdAt - a.createdAt || b.volumes.length - a.volumes.length)[0];
}

/** Each volume's newest complete snapshot. A snapshot is complete if it arrived for every volume sent with it. */
function wholeSets(states: readonly VolumeState[], wanted: number): WholeSet[] {
  const having = Map.groupBy(
    states.flatMap((state) => state.versions.map(({ name }) => ({ name, state }))),
    ({ name }) => name,
  );
  const volumesOf = (name: string) => having.get(name)?.map(({ state }) => state) ?? [];
  // The number of volumes that a snapshot is assumed to cover if its stamp has no count, as just after it was received.
  const unstamped = (job: string) => (isRetainedId(job) ? wanted : states.length);
  // Only a mirror counts disks. A storage move sends two disks for each volume that its run counts.
  const countOf = (stamp: Snapshot["stamp"]) => (hasSessions(stamp) && !stamp?.epoch ? undefined : stamp?.volumes);
  const isWhole = ({ name, job, stamp }: Snapshot) =>
    job !== undefined && volumesOf(name).length >= Math.min(countOf(stamp) ?? unstamped(job), wanted);
  const sets = states.flatMap(({ versions }) => versions.findLast(isWhole) ?? []);
  return sets.map(({ name, createdAt }) => ({ name, createdAt, volumes: volumesOf(name) }));
}
