/**
 * Pairs a standby's copies with the peer's definitions. A copy reports the volumes of its newest complete run, and
 * those identify the definition. Pure.
 */
import type { GuestMirror, MirroredDefinition, MirrorVolumes } from "../../crds/index.ts";
import { heldOf } from "./site.ts";

/** How many definitions are kept for runs that may still be on their way. */
const AWAITED = 3;

type Listing = Pick<MirroredDefinition, "volumes">;

/** The peer's acceptable definitions, newest first. Releases up to 0.3.0 stored them in two fields. */
export function storedDefinitions({ status = {} }: GuestMirror): string[] {
  return status.definitions ?? [status.copiedDefinition, status.laggingDefinition].flatMap((text) => text ?? []);
}

/**
 * The definitions to store: one for each set of volumes that a copy has, or that a later run may bring. The receiver
 * takes only volumes that they list, so a run's definition is here before its data.
 * @param arrived the peer's new definition, if it is acceptable
 */
export function keptDefinitions(record: GuestMirror, arrived: string | undefined): string[] {
  const texts = [arrived ?? [], storedDefinitions(record)].flat();
  if (texts.length < 2) return texts;
  const all = texts.map((text) => ({ text, volumes: (JSON.parse(text) as Listing).volumes }));
  const distinct = all.filter((each) => all.find((other) => listsExactly(other, namesOf(each))) === each);
  const { nodes = [], nodeNames = [] } = record.status ?? {};
  const copies = [promotedCopy(record), ...nodes.filter(({ name }) => nodeNames.includes(name))];
  const used = copies.flatMap((copy) => definitionOfRun(distinct, copy) ?? []);
  const oldest = used.length === 0 ? AWAITED : distinct.findLastIndex((each) => used.includes(each));
  return distinct.flatMap((each, i) => (used.includes(each) || i < Math.min(oldest, AWAITED) ? each.text : []));
}

/** The first definition with exactly the copy's volumes. The standby may have missed it, and have one with more. */
export function definitionOfRun<T extends Listing>(
  known: readonly T[],
  copy: MirrorVolumes | undefined,
): T | undefined {
  const { volumeNames: names = [] } = copy ?? {};
  if (names.length === 0) return undefined;
  return known.find((each) => listsExactly(each, names)) ?? known.find((each) => listsAll(each, names));
}

/** Omits the volumes that were added after the copy's run. Only a mirror's run shows that they are not lost ones. */
export function limitedToRun(definition: MirroredDefinition, copy: MirrorVolumes | undefined): MirroredDefinition {
  const { volumeNames = [], volumeCount = Infinity } = copy ?? {};
  if (volumeNames.length < volumeCount) return definition;
  const { spec, volumes } = definition;
  // UEFI variables and TPM state are not among the spec's volumes, and cannot be left out.
  const later = spec.volumes?.filter(({ name }) => namesOf(definition).includes(name) && !volumeNames.includes(name));
  const isKept = ({ name }: { name: string }) => !later?.some((volume) => volume.name === name);
  return {
    ...definition,
    spec: { ...spec, volumes: spec.volumes?.filter(isKept) ?? [] },
    volumes: volumes.filter(isKept),
  };
}

/** The first node's copy. Until a new first node has one, a promotion would wait for the newest other copy. */
export function promotedCopy(record: GuestMirror): MirrorVolumes | undefined {
  const held = heldOf(record);
  if (held?.volumeNames?.length) return held;
  return record.status?.nodes?.toSorted((a, b) => (b.dataTime ?? "").localeCompare(a.dataTime ?? ""))[0];
}

export function listsExactly(definition: Listing, names: readonly string[] = []): boolean {
  return definition.volumes.length === names.length && listsAll(definition, names);
}

function listsAll(definition: Listing, names: readonly string[]): boolean {
  return names.every((name) => namesOf(definition).includes(name));
}

function namesOf({ volumes }: Listing): string[] {
  return volumes.map(({ name }) => name);
}
