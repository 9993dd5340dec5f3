import { GuestSnapshots } from "./guest-snapshots.ts";
import type { SnapshotParts } from "./parts.ts";
import { ConsistentSets, type ConsistentSetsOptions } from "./sets.ts";
import { GuestSources, type GuestSourcesOptions } from "./sources.ts";

type Options = Omit<SnapshotParts & GuestSourcesOptions, "sets"> & Pick<ConsistentSetsOptions, "turns">;

/** The snapshots of one node, and the disks that it makes from them. */
export function nodeSnapshots(options: Options) {
  const sets = new ConsistentSets({ ...options, storage: (name) => options.storages.of(name) });
  const sources = new GuestSources({ ...options, sets });
  const snapshots = new GuestSnapshots({ ...options, sets });
  const run = async (signal: AbortSignal) => {
    await Promise.all([snapshots.run(signal), sources.run(signal)]);
  };
  return { sets, sources, run };
}
