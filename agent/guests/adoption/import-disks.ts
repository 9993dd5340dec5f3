import { decidedOf, type Guest } from "../../../crds/index.ts";
import { QuorateError } from "../../../lib/errors.ts";
import { type Storages, volumeName } from "../../storage/drivers/index.ts";
import { type Guests, guestDefinition } from "../drivers/index.ts";

export interface ImportParts {
  readonly node: string;
  readonly namespace: string;
  readonly storages: Pick<Storages, "of">;
  readonly drivers: Pick<Guests, "provision">;
}

/**
 * Prepares the disks of a guest imported from another hypervisor: creates the volumes that have an image, and marks the
 * existing disks as this Guest's, without changing their data. Checks all disks first. Safe to interrupt and repeat.
 * @returns the names of the volumes
 * @throws NothingToAdopt, NotSupported, DataMissing, OtherGuest, Locked, InvalidSize, and `Guests.provision`'s errors
 */
export async function importDisks(
  guest: Guest,
  { node, namespace, storages, drivers }: ImportParts,
): Promise<string[]> {
  const { name, uid } = guest.metadata;
  // A user must confirm that the guest is stopped on its old hypervisor. The agent checks this too, because an
  // earlier release may have stored the Guest as bound without that confirmation.
  if (decidedOf(guest) !== "Adopt")
    throw new QuorateError(
      "NothingToAdopt",
      `nobody has confirmed that "${name}" is off elsewhere; delete the Guest, apply it again, and see its condition Ready`,
    );
  const definition = guestDefinition(guest, namespace);
  const volumes = definition.volumes.filter(({ isState }) => isState !== true);
  const existing = volumes.filter(({ image }) => image === undefined);
  const requireAdoptable = async (ref: (typeof volumes)[number]) => {
    const storage = storages.of(ref.storage);
    if (storage?.examine === undefined)
      throw new QuorateError(
        "NotSupported",
        `storage "${ref.storage}" is no ZFS on ${node}, so volume "${ref.volume}" cannot be adopted; give it an image`,
      );
    if (guest.spec.initialNodeName !== node)
      throw new QuorateError(
        "NothingToAdopt",
        `disks are adopted only on spec.initialNodeName, and the guest is on ${node}; set it back, or delete the Guest and apply it again`,
      );
    await storage.requireGuest(ref, uid);
    const { sizeBytes, pids } = await storage.examine(ref, ref.fileSystem);
    if (pids.length > 0)
      throw new QuorateError(
        "Locked",
        `${volumeName(ref)} is open in process ${pids.slice(0, 5).join(", ")} of ${node}; shut down the guest that uses it`,
      );
    // The volume's `size` must cover the existing disk, because backups, clones and moves create disks of that size.
    if (sizeBytes > ref.sizeBytes)
      throw new QuorateError(
        "InvalidSize",
        `${volumeName(ref)} has ${sizeBytes} bytes; raise the size of volume "${ref.volume}" to ${Math.ceil(sizeBytes / 2 ** 20)}Mi`,
      );
  };
  for (const ref of existing) await requireAdoptable(ref);
  const fromImages = volumes.flatMap(({ volume, image }) => (image === undefined ? [] : volume));
  await drivers.provision(definition, new Set(fromImages));
  // Check the existing disks again: creating the other volumes from images may have taken hours.
  if (fromImages.length > 0) for (const ref of existing) await requireAdoptable(ref);
  for (const ref of existing) await storages.of(ref.storage)?.activate(ref, uid, ref.fileSystem);
  return volumes.map(({ volume }) => volume);
}
