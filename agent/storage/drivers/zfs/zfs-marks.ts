import { markUpdates } from "../base-tracker.ts";
import type { CopyMark, Snapshot } from "../snapshot.ts";
import type { Stamp } from "../stamp.ts";
import { NEWEST_ON_PROPERTY, type Properties, type Settings, STAMP_PROPERTY } from "./zfs-cli.ts";
import type { Label } from "./zfs-labels.ts";

/** The nodes whose copy ends with this snapshot, read from its properties. */
export function markedNodes(properties: Properties): string[] {
  const mark = properties.get(NEWEST_ON_PROPERTY);
  return mark?.local === true ? mark.value.split(",").filter((node) => node !== "") : [];
}

export function stampSetting(stamp: Stamp | undefined): Settings {
  return stamp === undefined ? {} : { [STAMP_PROPERTY]: JSON.stringify(stamp) };
}

export function markSetting(nodes: readonly string[]): Settings {
  return nodes.length === 0 ? {} : { [NEWEST_ON_PROPERTY]: nodes.join(",") };
}

export function stampLabel(snapshot: string, stamp: Stamp | undefined): Label {
  return { snapshot, property: STAMP_PROPERTY, value: stampSetting(stamp)[STAMP_PROPERTY] };
}

/** The snapshot properties to set, in order, to record which snapshot each node's copy ends with. */
export function markLabels(dataset: string, snapshots: readonly Snapshot[], marks: readonly CopyMark[]): Label[] {
  return markUpdates(snapshots, marks).map(({ version: { name }, newestOn }) => ({
    snapshot: `${dataset}@${name}`,
    property: NEWEST_ON_PROPERTY,
    value: markSetting(newestOn)[NEWEST_ON_PROPERTY],
  }));
}
