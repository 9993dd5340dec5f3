/** Lists the volumes of a guest that is being promoted. Pure. */
import type { Guest, GuestMirror, MirroredDefinition, MirroredVolume } from "../../crds/index.ts";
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
