import { type Guest, volumesOf } from "../../../crds/index.ts";
import type { StorageDriver } from "../../storage/drivers/index.ts";

/**
 * Labels the local disks and copies of a recreated Guest with its new uid, if they carry one of its earlier uids
 * (`status.adoptedFrom`). Disks with any other uid are left alone, and a start refuses them.
 * @returns the names of the reassigned volumes
 */
export async function reassignAdoptedDisks(
  guest: Guest,
  storage: (name: string) => StorageDriver | undefined,
): Promise<string[]> {
  const { adoptedFrom = [], vmid } = guest.status ?? {};
  const { uid } = guest.metadata;
  if (adoptedFrom.length === 0 || vmid === undefined || uid === undefined) return [];
  const given: string[] = [];
  for (const volume of volumesOf(guest)) {
    const id = { vmid, volume: volume.name };
    if ((await storage(volume.storageName)?.changeOwner(id, adoptedFrom, uid)) === true) given.push(volume.name);
  }
  return given;
}

/**
 * A value that changes whenever `reassignAdoptedDisks` must run again for a recreated Guest. It includes the volume
 * list, because the Guest may come from an outdated manifest that is corrected later.
 */
export function adoptionFingerprint(guest: Guest): string {
  const places = volumesOf(guest).map(({ name, storageName }) => [name, storageName]);
  return JSON.stringify([guest.metadata.uid, guest.status?.adoptedFrom, places]);
}
