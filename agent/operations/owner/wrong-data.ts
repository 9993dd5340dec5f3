/** Verifies before a start that the local disks hold the data that the CRM chose. */
import { type ChosenData, type Guest, isChosenData, type NodeData, volumesOf } from "../../../crds/index.ts";
import { QuorateError } from "../../../lib/errors.ts";
import type { Inventory } from "../../disks/inventory/index.ts";
import { StartRefused } from "../../guests/drivers/index.ts";
import type { Storages } from "../../storage/drivers/index.ts";

export type LocalInventory = Pick<Inventory, "dataOf" | "disksOf" | "flush">;

/**
 * Whether this node has the guest's newest data, older data, or no usable disks.
 * @throws StartRefused while a storage is unavailable but may still recover
 */
export async function dataHere(guest: Guest, inventory: LocalInventory): Promise<NodeData> {
  const names = volumesOf(guest).map(({ storageName }) => storageName);
  const data = await inventory.dataOf(guest, names);
  if (data !== undefined) return data;
  throw new StartRefused(
    "StorageNotReady",
    `Guest "${guest.metadata.name}" waits up to a minute for its storage on this node`,
  );
}

/** Checks that the local disks have the data from which the CRM chose to start the guest. @throws WrongData */
export async function requireChosen(
  guest: Guest,
  chosen: ChosenData,
  inventory: LocalInventory,
  storages: Pick<Storages, "of" | "localVolumes">,
): Promise<void> {
  let data = await dataHere(guest, inventory);
  if (data.is === "NoCopy") {
    // Creating a recovery point renames a ZFS volume temporarily. If the agent crashed meanwhile, finish that work.
    for (const volume of storages.localVolumes(guest))
      await storages
        .of(volume.storage)
        ?.replication?.finishRecoveryPoint(volume)
        .catch(() => false);
    data = await dataHere(guest, inventory);
  }
  if (isChosenData(data, chosen)) return;
  await inventory.flush();
  throw new QuorateError(
    "WrongData",
    `Guest "${guest.metadata.name}" is not started here: ${describeMissingData(data, guest)}`,
  );
}

function describeMissingData(data: NodeData, { metadata: { name: guest, namespace }, status }: Guest): string {
  if (!("volume" in data))
    return `its data here are of ${data.chosen.dataTime}, and it ran last on ${status?.lastNodeName}. If that host is off, bring it back; to continue with older data, see kubectl quorate why ${guest} -n ${namespace}`;
  const { name, storageName } = data.volume;
  return data.is === "NoCopy"
    ? `volume "${name}" has no disk or complete copy`
    : `storage "${storageName}" cannot be used; check that storage, and the storageName of volume "${name}"`;
}
