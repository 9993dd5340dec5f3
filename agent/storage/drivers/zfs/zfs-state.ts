import { QuorateError } from "../../../../lib/errors.ts";
import type { VolumeState } from "../driver.ts";
import { jobOfSnapshot, timeInName, type VolumeId } from "../names.ts";
import type { Snapshot } from "../snapshot.ts";
import { asStamp, type Stamp } from "../stamp.ts";
import { GUEST_PROPERTY, type Properties, REPLICA_PROPERTY, STAMP_PROPERTY, TOOK_OVER_PROPERTY } from "./zfs-cli.ts";
import { isFileSystem } from "./zfs-file-system.ts";
import { markedNodes } from "./zfs-marks.ts";
import { partialOf } from "./zfs-resume.ts";

/** Derives the state of a volume from the properties of its dataset and snapshots. */
export function stateOf(id: VolumeId, dataset: string, known: ReadonlyMap<string, Properties>): VolumeState {
  const own = known.get(dataset);
  if (own === undefined) return { id, exists: false, versions: [] };
  const job = localOf(own, REPLICA_PROPERTY);
  const written = own.get("written");
  const tookOver = localOf(own, TOOK_OVER_PROPERTY);
  const guid = own.get("guid")?.value ?? "";
  const guest = localOf(own, GUEST_PROPERTY);
  const encryption = own.get("encryption")?.value ?? "off";
  const cursors = snapshotsOf(id, dataset, known, "#").flatMap((cursor) =>
    cursor.job === undefined ? [] : [{ ...cursor, holds: 0, isCursor: true as const }],
  );
  const partial = partialOf(own);
  return {
    id,
    exists: true,
    versions: snapshotsOf(id, dataset, known),
    referencedBytes: Number(own.get("referenced")?.value ?? 0),
    ...(/^[0-9]+$/.test(guid) ? { incarnation: guid } : {}),
    ...(guest === undefined ? {} : { guest }),
    ...(isFileSystem(own) && { isFileSystem: true as const }),
    ...(job === undefined ? stampIn(own) : { replicaOf: job }),
    ...(tookOver === undefined ? {} : { tookOverAt: Number(tookOver) }),
    ...(encryption === "off" || encryption === "-" ? {} : { encrypted: true as const }),
    ...(written === undefined ? {} : { writtenBytes: Number(written.value) }),
    ...(cursors.length === 0 ? {} : { cursors }),
    ...(partial === undefined ? {} : { partial }),
  };
}

/** The snapshots (@) or bookmarks (#) of a dataset, in creation order. */
export function snapshotsOf(
  id: VolumeId,
  dataset: string,
  known: ReadonlyMap<string, Properties>,
  sign: "@" | "#" = "@",
): Snapshot[] {
  return [...known]
    .filter(([name]) => name.startsWith(`${dataset}${sign}`))
    .map(([name, properties]) => toSnapshot(id, name.slice(dataset.length + 1), properties))
    .toSorted((a, b) => a.order - b.order);
}

function toSnapshot(id: VolumeId, name: string, properties: Properties): Snapshot {
  const value = (property: string) => properties.get(property)?.value ?? "";
  const guid = value("guid");
  if (!/^[0-9]+$/.test(guid))
    throw new QuorateError("UnreadableGuid", `snapshot ${name} has GUID ${JSON.stringify(guid)}`);
  const newestOn = markedNodes(properties);
  const job = jobOfSnapshot(id, name);
  return {
    name,
    id: guid,
    order: Number(value("createtxg")),
    // Prefer the time in the snapshot's name, which follows the API server's clock. ZFS's `creation` follows a host's.
    createdAt: (job !== undefined && timeInName(name) / 1000) || Number(value("creation")),
    holds: Number(value("userrefs")),
    ...(/^[0-9]+$/.test(value("written")) ? { writtenBytes: Number(value("written")) } : {}),
    ...(job === undefined ? {} : { job }),
    ...(newestOn.length === 0 ? {} : { newestOn }),
    ...stampIn(properties),
  };
}

function stampIn(properties: Properties): { stamp?: Stamp } {
  try {
    const stamp = asStamp(JSON.parse(localOf(properties, STAMP_PROPERTY) ?? "null"));
    return stamp === undefined ? {} : { stamp };
  } catch {
    return {};
  }
}

/** Only values that are set on the dataset itself count. Inherited values do not describe the volume. */
export function localOf(properties: Properties, property: string): string | undefined {
  const mark = properties.get(property);
  return mark?.local === true ? mark.value : undefined;
}
