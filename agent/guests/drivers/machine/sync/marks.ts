/** Files on the host that show which machines are attached to a synchronous copy, or paused while waiting for one. */

import { QuorateError } from "../../../../../lib/errors.ts";
import type { Host } from "../../../../host/index.ts";
import type { NbdEndpoint } from "../../../../peer/index.ts";
import { count, list, PATHS, record, StateFile, text } from "../../../../runtime/index.ts";
import type { GuestKey } from "../../driver.ts";
import { guestId, unitOf } from "../../names.ts";
import { HostUnits } from "../../units.ts";
import type { DiskNode } from "../migration/running.ts";

export interface SyncDisk extends DiskNode {
  readonly volume: string;
}

export interface SyncMark extends GuestKey {
  readonly id: string;
  /** The pid of the QEMU attached to the synchronous copy. A different pid means that this record is obsolete. */
  readonly pid: number;
  readonly disks: readonly SyncDisk[];
  /** Volumes of the spec that the machine runs without. */
  readonly detached?: readonly string[];
  readonly phase: "Joining" | "Joined" | "Leaving";
  readonly endpoint?: NbdEndpoint;
  /** Whether the agent paused the machine to attach or detach its synchronous copy, and so must resume it. */
  readonly resumes?: boolean;
}

export const SYNC_MARK = new StateFile<SyncMark>(
  record({ id: text, pid: count, phase: text, disks: list(record({ volume: text, node: text })) }),
  { remedy: "Stop the guest, then remove the file" },
);

export function syncMarkFile(key: GuestKey): string {
  return `${PATHS.syncSources}/${guestId(key)}.json`;
}

/** Records a QEMU process that must stay paused until its synchronous copy is in sync. */
export const SYNC_PAUSE = new StateFile<GuestKey & { readonly pid: number }>(record({ name: text, pid: count }), {
  remedy: "Stop the guest, then remove the file",
});

export function syncPauseFile(key: GuestKey): string {
  return `${PATHS.syncPauses}/${guestId(key)}.json`;
}

/** Stands for the pid of a process that is about to start. The machine's cleanup removes the record. */
const NEXT_PID = 0;

/** Records, before its launch, that a machine starts paused. An agent that dies meanwhile can then still resume it. */
export function holdFromStart(host: Host, { namespace, name }: GuestKey): Promise<void> {
  return SYNC_PAUSE.write(host, syncPauseFile({ namespace, name }), { namespace, name, pid: NEXT_PID });
}

/** Whether the machine is at least partly attached to a synchronous copy. Its disks must not be reconfigured then. */
export async function hasSyncSession(host: Host, key: GuestKey): Promise<boolean> {
  return (await host.readFile(syncMarkFile(key))) !== undefined;
}

/** @throws QuorateError Locked while the machine is attached to a synchronous copy */
export async function requireNoSyncSession(host: Host, key: GuestKey): Promise<void> {
  if (await hasSyncSession(host, key))
    throw new QuorateError("Locked", `guest "${key.name}" is still joined to its synchronous copy; try again`);
}

/** Refuses a migration or disk move while the machine is attached to a synchronous copy, or paused to await one. */
export async function requireFreeOfSync(host: Host, key: GuestKey): Promise<void> {
  await requireNoSyncSession(host, key);
  if (await isHeldForSync(host, key))
    throw new QuorateError("Locked", `guest "${key.name}" is paused until its synchronous copy is in sync`);
}

export async function isHeldForSync(host: Host, key: GuestKey): Promise<boolean> {
  const pause = await SYNC_PAUSE.read(host, syncPauseFile(key));
  if (pause === undefined) return false;
  const { mainPid } = await new HostUnits(host).status(unitOf(key));
  return mainPid > 0 && [mainPid, NEXT_PID].includes(pause.pid);
}
