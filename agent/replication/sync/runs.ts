/** The snapshot transfers that synchronous replication needs, and the source's checks before it detaches a target. */
import { bytesOf, type Guest, type ReplicationJob, syncInForce, syncJobOf } from "../../../crds/index.ts";
import type { GuestLock } from "../../runtime/index.ts";
import { targetOf } from "../jobs/index.ts";
import { type SyncParts, syncVolumes } from "./parts.ts";

export function lockForRun({ locks }: SyncParts, job: ReplicationJob, signal: AbortSignal): Promise<GuestLock> {
  const request = { operation: "Replication", name: job.metadata.name, target: targetOf(job) } as const;
  return locks.acquire(job.spec.guestName, request, signal);
}

export function sendRun(parts: SyncParts, guest: Guest, job: ReplicationJob, signal: AbortSignal): Promise<void> {
  const { bandwidth } = job.spec;
  const limit = bandwidth === undefined ? {} : { bytesPerSecond: bytesOf(bandwidth) };
  const { volumes } = syncVolumes(parts, guest);
  return parts.replication.sendRunning(guest, targetOf(job), signal, { way: {}, onBytes() {}, volumes, ...limit });
}

/**
 * Moving a guest invalidates its synchronous copy, so this first sends the latest writes there as a snapshot. Skipped
 * if the guest is stopped and its disks are intact. @throws if the transfer fails
 */
export async function runBeforeMove(parts: SyncParts, name: string, signal: AbortSignal): Promise<void> {
  const { node, caches, guests } = parts;
  const [guest, job] = [caches.guest(name), syncJobOf(name, caches.jobs())];
  const record = syncInForce(guest);
  if (!guest || !job || record?.state !== "InSync" || record.sourceNodeName !== node) return;
  if (guests.running(name) === false && (await hasOwnDisks(parts, guest))) return;
  using turn = await lockForRun(parts, job, signal);
  const { bandwidth: _, ...spec } = job.spec;
  await sendRun(parts, guest, { ...job, spec }, turn.signal);
}

/** Whether the named volumes (default: all replicated ones) are readable on this node. */
export async function hasOwnDisks({ storages }: SyncParts, guest: Guest, names?: readonly string[]): Promise<boolean> {
  try {
    for (const ref of storages.replicatedVolumes(guest).filter(({ volume }) => names?.includes(volume) !== false)) {
      const storage = storages.of(ref.storage);
      const health = await storage?.health?.();
      if (health === "Missing" || health === "Suspended" || !(await storage?.inspect([ref]))?.[0]?.exists) return false;
    }
    return true;
  } catch {
    return false;
  }
}
