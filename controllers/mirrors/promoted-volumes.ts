/** Lists the volumes of a guest that is being promoted. Pure. */
import type { Guest, GuestMirror, MirroredDefinition, MirroredVolume, MirrorVolumes } from "../../crds/index.ts";
import { acceptedVolumes, volumesToSend } from "./definition.ts";
import { type MirroredDisk, mirroredDisks } from "./disks.ts";
import { heldOf, peerOf, type Site } from "./site.ts";

/**
 * The volumes that the node with the copy must consider. It promotes those of the newest complete run and sets the
 * others aside, so an added volume stays listed until then, whether or not its first copy has arrived.
 */
export function promotedVolumes(
  site: Site,
  record: GuestMirror,
  guest: Guest | undefined,
  { definition, isPrepared }: { readonly definition?: MirroredDefinition; readonly isPrepared?: true },
  erased: readonly MirroredVolume[] = [],
): MirroredVolume[] {
  const isRefused = !record.status?.volumes?.length && definition !== undefined;
  const listed = distinct([
    ...(isRefused ? [] : knownVolumes(site, record, guest)),
    ...(definition === undefined
      ? []
      : [...definition.volumes, ...addedVolumes(definition, mirroredDisks(site, record))]),
    ...erased,
  ]);
  const promoted = isPrepared && heldOf(record)?.volumeNames;
  return promoted ? listed.filter(({ name }) => promoted.includes(name)) : listed;
}

/** Whether the definition lists every volume of `copy`, by default the one that is promoted. */
export function coversCopy(record: GuestMirror, { volumes }: MirroredDefinition, copy = bestCopy(record)): boolean {
  return (copy?.volumeNames ?? []).every((held) => volumes.some(({ name }) => name === held));
}

/** The volumes of the definition that the promoted copy lacks. */
export function missingFromCopy(record: GuestMirror, { volumes }: MirroredDefinition): string[] {
  const { volumeNames = [] } = bestCopy(record) ?? {};
  return volumes.flatMap(({ name }) => (volumeNames.includes(name) ? [] : name));
}

/** The first node's copy. Until a new first node has one, a promotion would wait for the newest other copy. */
function bestCopy(record: GuestMirror): MirrorVolumes | undefined {
  const held = heldOf(record);
  if (held?.volumeNames?.length) return held;
  return record.status?.nodes?.toSorted((a, b) => (b.dataTime ?? "").localeCompare(a.dataTime ?? ""))[0];
}

/** Omits the volumes that were added to the spec after the run of the copy that is promoted. */
export function withoutLaterVolumes(record: GuestMirror, definition: MirroredDefinition): MirroredDefinition {
  const { volumeNames = [], volumeCount = Infinity } = heldOf(record) ?? {};
  // Otherwise a missing volume may be a lost one, or may have replaced one of the run.
  if (volumeNames.length < volumeCount || !coversCopy(record, definition)) return definition;
  const { spec, volumes } = definition;
  const isIn = (list: readonly { name: string }[] | undefined, name: string) =>
    list?.some((volume) => volume.name === name);
  const isKept = ({ name }: { name: string }) =>
    volumeNames.includes(name) || !isIn(volumes, name) || !isIn(spec.volumes, name);
  return {
    ...definition,
    spec: { ...spec, volumes: spec.volumes?.filter(isKept) ?? [] },
    volumes: volumes.filter(isKept),
  };
}

/** Adds the copy's volumes that the spec lacks, such as those removed after its run, from the `others`. */
export function withRemovedVolumes(
  record: GuestMirror,
  definition: MirroredDefinition,
  others: readonly MirroredDefinition[],
): MirroredDefinition {
  const { volumeNames = [] } = heldOf(record) ?? {};
  const [declared, volumes] = [[...(definition.spec.volumes ?? [])], [...definition.volumes]];
  // Keep each at its position, which can decide the boot disk and the device name.
  for (const [i, volume] of others.flatMap(({ spec }) => [...(spec.volumes ?? []).entries()])) {
    const { name, storageName, size } = volume;
    if (!volumeNames.includes(name) || declared.some((other) => other.name === name)) continue;
    declared.splice(i, 0, volume);
    volumes.push({ name, storageName, size });
  }
  return { ...definition, spec: { ...definition.spec, volumes: declared }, volumes };
}

/** The volumes of a definition's spec that have one of these disks. They may have had none when it was sent. */
export function addedVolumes({ spec }: MirroredDefinition, disks: readonly MirroredDisk[]): MirroredVolume[] {
  const copies = disks.filter(({ role }) => role !== "Branch");
  const added = (spec.volumes ?? []).filter(
    ({ name, storageName, ifMissing }) =>
      ifMissing !== "CreateEmpty" && copies.some((copy) => copy.volume === name && copy.storageName === storageName),
  );
  return added.map(({ name, storageName, size }) => ({ name, storageName, size }));
}

/**
 * The list of a recreated GuestMirror is empty, and that of a restored one is outdated. Disks that were already
 * promoted in this epoch therefore decide which further volumes exist, and on which storage each is.
 */
function knownVolumes(site: Site, record: GuestMirror, guest: Guest | undefined): MirroredVolume[] {
  const { volumes = [], nodeNames: [node] = [], epoch } = record.status ?? {};
  const lists = [volumes, guest === undefined ? [] : volumesToSend(guest), volumesAtPeer(site, record)];
  const required = lists.find((list) => list.length > 0) ?? [];
  const known = distinct(lists.flat());
  const onNode = mirroredDisks(site, record).filter(({ nodeName, role }) => nodeName === node && role === "Own");
  return known.flatMap((volume) => {
    const disks = onNode.filter((disk) => disk.volume === volume.name);
    const promoted = disks.find(({ mirrorEpoch }) => mirrorEpoch === epoch);
    if (promoted === undefined) return required.includes(volume) ? volume : [];
    // An interrupted storage move leaves the volume on two storages.
    const isInPlace = disks.some(
      ({ storageName, run = 0 }) => storageName === volume.storageName && run >= (promoted.run ?? 0),
    );
    return isInPlace ? volume : { ...volume, storageName: promoted.storageName };
  });
}

function volumesAtPeer(site: Site, record: GuestMirror): MirroredVolume[] {
  const [peer, definition] = [peerOf(site, record), record.status?.peer?.definition];
  try {
    return peer === undefined || definition === undefined ? [] : acceptedVolumes(definition, peer);
  } catch {
    // The Promotion reports why the definition is not accepted.
    return [];
  }
}

/** The first volume of each name. */
export function distinct(volumes: readonly MirroredVolume[]): MirroredVolume[] {
  return volumes.filter(({ name }, i) => volumes.findIndex((other) => other.name === name) === i);
}
