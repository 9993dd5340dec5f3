/**
 * An idle run stamps only its target. The source remembers the highest such stamp, so that its later snapshots outrank
 * that copy even if the clock is set back, and its disks do not appear older than that copy after a power failure.
 */
import type { Host } from "../../host/index.ts";
import { number, PATHS, record, StateFile } from "../../runtime/index.ts";
import type { Stamp } from "./stamp.ts";

const FILE = new StateFile<Stamp>(record({ run: number, sequence: number }), { use: undefined });

const pathOf = (vmid: number): string => `${PATHS.idleStamps}/${vmid}`;

export async function idleStamp(host: Host, vmid: number): Promise<Stamp | undefined> {
  return (await FILE.read(host, pathOf(vmid))) ?? FILE.read(host, `${PATHS.formerIdleStamps}/${vmid}`);
}

/** The caller holds the guest's SnapshotMutex. */
export async function rememberIdleStamp(host: Host, vmid: number, stamp: Stamp): Promise<void> {
  const last = await idleStamp(host, vmid);
  if (stamp.run !== last?.run || stamp.sequence > last.sequence) await FILE.write(host, pathOf(vmid), stamp);
}

export async function forgetIdleStamp(host: Host, vmid: number): Promise<void> {
  for (const folder of [PATHS.formerIdleStamps, PATHS.idleStamps]) await host.removeFile(`${folder}/${vmid}`);
}
