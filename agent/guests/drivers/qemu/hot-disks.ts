/**
 * Hot-plugs disks. To make an interrupted change repeatable, a volume is saved in the machine's definition before QEMU
 * opens it, and deleted from the definition only after QEMU has closed it.
 */
import type { GuestDevice } from "../../../../crds/index.ts";
import { classify } from "../../../../lib/errors.ts";
import type { Disk, VolumeChanges, VolumeDefinition } from "../driver.ts";
import { bootVolumes, diskVolumes, type Machine, nodeName, presentNodes, viewOf } from "../machine/index.ts";
import { invalid } from "../names.ts";
import { addressOf, diskOf, idOf } from "./device-args.ts";
import { withHotDevices } from "./hardware.ts";
import { presentDevices, type Running, unlessRefused } from "./hot-cards.ts";

/**
 * The volumes to hot-add and hot-remove, and the reason for each add that is refused. Pure.
 * @param attached the volumes that QEMU has
 */
export function planVolumes(
  record: Machine,
  guest: Machine,
  attached: readonly string[],
): { changes: VolumeChanges; refusals: string[] } {
  const [add, refusals]: [string[], string[]] = [[], []];
  let next = record;
  for (const wanted of diskVolumes(guest).filter(({ volume }) => !attached.includes(volume))) {
    if (wanted.bus === "SATA" || bootVolumes(guest).includes(wanted)) continue;
    try {
      next = withVolume(next, guest, wanted);
      add.push(wanted.volume);
    } catch (error) {
      refusals.push(`volume "${wanted.volume}" is not added: ${classify(error).message}`);
    }
  }
  const remove = diskVolumes(record)
    .filter((had) => !bootVolumes(record).includes(had) && isPluggable(deviceOf(record, had.volume)))
    .map(({ volume }) => volume)
    .filter((volume) => !guest.volumes.some((wanted) => wanted.volume === volume));
  return { changes: { attached, add, remove }, refusals };
}

/** Hot-adds a disk, or completes an interrupted add. Rolls back on failure. */
export async function attachDisk(machine: Running, guest: Machine, disk: Disk): Promise<void> {
  const { qmp, record } = machine;
  const wanted = guest.volumes.find(({ volume }) => volume === disk.volume);
  if (wanted === undefined || (await presentDevices(qmp, "volume")).includes(disk.volume)) return;
  const next = withVolume(record, guest, wanted);
  const [device, { hardware }] = [deviceOf(next, disk.volume), next.spec];
  if (device === undefined || hardware === undefined) throw invalid("it is not on record");
  const backends = { ...(await machine.process()), hardware };
  const { readOnly } = next.volumes.find(({ volume }) => volume === disk.volume) ?? {};
  const describe = (path: string) => diskOf(device, { ...disk, path }, backends, readOnly);
  const { view, settings } = describe(disk.path);
  await machine.save(next);
  try {
    await closeNodes(machine, device);
    await machine.addNode(disk, (path) => describe(path).node);
    if (view !== undefined) await qmp("blockdev-add", view);
    await qmp("device_add", { ...settings, id: idOf(device), ...addressOf(device) });
  } catch (error) {
    // Clean up after the failed hot-plug, unless it timed out: QEMU may then have added the disk after all.
    if (classify(error).reason !== "NoAnswer") await dropDisk(machine, device, disk.volume);
    throw error;
  }
}

/** Asks the guest to release a virtio disk. A SCSI disk is removed at once. @returns whether QEMU has closed it */
export async function detachDisk(machine: Running, volume: string): Promise<boolean> {
  const { qmp, record } = machine;
  const device = deviceOf(record, volume);
  if (device === undefined) return true;
  const isPresent = async () => (await presentDevices(qmp, "volume")).includes(volume);
  // Ignore QEMU's refusal: an earlier request to unplug this disk may still be waiting for the guest.
  if (await isPresent()) await unlessRefused(qmp("device_del", { id: idOf(device) }));
  return !(await isPresent()) && (await dropDisk(machine, device, volume));
}

/** Closes an unplugged disk in QEMU, and removes it from the saved definition. False while QEMU still uses it. */
async function dropDisk(machine: Running, device: GuestDevice, volume: string): Promise<boolean> {
  const { qmp, record } = machine;
  await closeNodes(machine, device);
  if ((await presentNodes(qmp, { definition: record })).has(device.name)) return false;
  await machine.save(withHotDevices({ ...record, volumes: record.volumes.filter((each) => each.volume !== volume) }));
  return true;
}

async function closeNodes({ qmp }: Running, device: GuestDevice): Promise<void> {
  for (const name of [viewOf(nodeName(device)), nodeName(device)])
    await unlessRefused(qmp("blockdev-del", { "node-name": name }));
}

/** Adds a volume to a running machine's definition in spec order, but never first, which is the default boot disk. */
function withVolume(record: Machine, guest: Machine, wanted: VolumeDefinition): Machine {
  if (deviceOf(record, wanted.volume) !== undefined) return record;
  const earlier = guest.volumes.slice(0, guest.volumes.indexOf(wanted)).map(({ volume }) => volume);
  const place = record.volumes.findLastIndex(({ volume }) => earlier.includes(volume)) + 1 || 1;
  const next = withHotDevices({ ...record, volumes: record.volumes.toSpliced(place, 0, wanted) });
  const device = deviceOf(next, wanted.volume);
  if (!isPluggable(device)) throw invalid("the machine's PCI bridge has no free slot");
  if (device?.bus === "SCSI" && !next.spec.hardware?.devices.some(({ name }) => name === "scsi"))
    throw invalid("the machine has no SCSI controller");
  return next;
}

function deviceOf({ spec }: Machine, volume: string): GuestDevice | undefined {
  return spec.hardware?.devices.find(({ name }) => name === `volume/${volume}`);
}

function isPluggable(device: GuestDevice | undefined): boolean {
  return device?.bus === "PCIBridge" || device?.bus === "SCSI";
}
