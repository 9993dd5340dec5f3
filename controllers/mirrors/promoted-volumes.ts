/** Lists the volumes of a guest that is being promoted. Pure. */
import type { Guest, GuestMirror, MirroredVolume } from "../../crds/index.ts";
import { acceptedVolumes, volumesToSend } from "./definition.ts";
import { mirroredDisks } from "./disks.ts";
import { peerOf, type Site } from "./site.ts";

/**
 * The list of a recreated GuestMirror is empty, and that of a restored one is outdated. Disks that were already
 * promoted in this epoch therefore decide which further volumes exist, and on which storage each is.
 */
export function promotedVolumes(site: Site, record: GuestMirror, guest: Guest | undefined): MirroredVolume[] {
  const { volumes = [], nodeNames: [node] = [], epoch } = record.status ?? {};
  const lists = [volumes, guest === undefined ? [] : volumesToSend(guest), volumesAtPeer(site, record)];
  const required = lists.find((list) => list.length > 0) ?? [];
  const known = lists.flat().filter(({ name }, i, all) => all.findIndex((other) => other.name === name) === i);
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
