import { marked } from "../guarantee.ts";
import type { Stamp } from "../stamp.ts";
import type { CopyMark, Version } from "../version.ts";
import { NEWEST_ON_PROPERTY, type Properties, type Settings, STAMP_PROPERTY } from "./zfs-cli.ts";

/** The nodes whose newest copy the snapshot with these properties is. */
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

/** The commands, in their order, that make the marks true on the snapshots of a dataset. */
export function markCommands(dataset: string, versions: readonly Version[], marks: readonly CopyMark[]): string[][] {
  return marked(versions, marks).map(({ version: { name }, newestOn }) =>
    newestOn.length === 0
      ? ["inherit", NEWEST_ON_PROPERTY, `${dataset}@${name}`]
      : ["set", `${NEWEST_ON_PROPERTY}=${newestOn.join(",")}`, `${dataset}@${name}`],
  );
}
