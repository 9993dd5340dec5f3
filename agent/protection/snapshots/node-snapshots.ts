import type { Collaborators, ContextOf } from "../../context.ts";
import { GuestSnapshots } from "./guest-snapshots.ts";
import type { SnapshotParts } from "./parts.ts";
import { GuestSources, type GuestSourcesOptions } from "./sources.ts";
import { VolumeSources, type VolumeSourcesOptions } from "./volume-sources.ts";

type Options = SnapshotParts & GuestSourcesOptions & VolumeSourcesOptions;

/** Creates a node's reconcilers that take GuestSnapshots, and fill new guests and volumes from their `source`. */
export function nodeSnapshots(context: ContextOf<Options>, collaborators: Collaborators<Options>) {
  const options = { ...context, ...collaborators };
  const sources = new GuestSources(options);
  const volumes = new VolumeSources(options);
  const snapshots = new GuestSnapshots(options);
  const run = async (signal: AbortSignal, ofSources = signal) => {
    await Promise.all([snapshots.run(signal), sources.run(ofSources), volumes.run(ofSources)]);
  };
  return { sources, run };
}
