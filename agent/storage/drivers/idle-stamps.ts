/**
 * An idle run stamps only its target. The source remembers the highest such stamp, so that its later snapshots outrank
 * that copy even if the clock is set back, and its disks do not appear older than that copy after a power failure.
 */
import type { Host } from "../../host/index.ts";
import { number, PATHS, record, StateFile } from "../../runtime/index.ts";
import type { Stamp } from "./stamp.ts";

const FILE = new StateFile<Stamp>(record({ run: number, sequence: number }), { use: undefined });

const inMemory = (vmid: number): string => `${PATHS.idleStamps}/${vmid}`;
const onDisk = (vmid: number): string => `${PATHS.idleStampsOnDisk}/${vmid}`;

export async function idleStamp(host: Host, vmid: number): Promise<Stamp | undefined> {
  return (await FILE.read(host, inMemory(vmid))) ?? FILE.read(host, onDisk(vmid));
}

/**
 * The caller holds the guest's SnapshotMutex.
 * @param warn reports that the stamp will not survive a reboot. A full system disk must not stop replication
 */
export async function rememberIdleStamp(
  host: Host,
  vmid: number,
  stamp: Stamp,
  warn: (message: string) => void,
): Promise<void> {
  const last = await idleStamp(host, vmid);
  if (stamp.run === last?.run && stamp.sequence <= last.sequence) return;
  await FILE.write(host, inMemory(vmid), stamp);
  await FILE.write(host, onDisk(vmid), stamp).catch(({ message }: Error) =>
    warn(`the time of this run is not saved on the source: ${message}`),
  );
}

export async function forgetIdleStamp(host: Host, vmid: number): Promise<void> {
  for (const pathOf of [onDisk, inMemory]) await host.removeFile(pathOf(vmid));
}
