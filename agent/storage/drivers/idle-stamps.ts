/**
 * An idle run stamps only its target. The source remembers the highest such stamp until it reboots, which ends the
 * guest's run, so that later snapshots outrank that copy even if the clock is set back.
 */
import type { Host } from "../../host/index.ts";
import { number, PATHS, record, StateFile } from "../../runtime/index.ts";
import type { Stamp } from "./stamp.ts";

const FILE = new StateFile<Stamp>(record({ run: number, sequence: number }), { use: undefined });

const pathOf = (vmid: number): string => `${PATHS.idleStamps}/${vmid}`;

export function idleStamp(host: Host, vmid: number): Promise<Stamp | undefined> {
  return FILE.read(host, pathOf(vmid));
}

/** The caller holds the guest's SnapshotMutex. */
export async function rememberIdleStamp(host: Host, vmid: number, stamp: Stamp): Promise<void> {
  const last = await idleStamp(host, vmid);
  if (stamp.run !== last?.run || stamp.sequence > last.sequence) await FILE.write(host, pathOf(vmid), stamp);
}

export function forgetIdleStamp(host: Host, vmid: number): Promise<void> {
  return host.removeFile(pathOf(vmid));
}
