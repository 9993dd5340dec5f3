/** The snapshot transfers that synchronous replication needs, and the source's checks before it detaches a target. */
import { addAbortListener } from "node:events";
import {
  bytesOf,
  type Cluster,
  type Guest,
  isRemovedVolume,
  isSealed,
  type ReplicationJob,
  syncInForce,
  syncJobOf,
} from "../../../crds/index.ts";
import type { GuestLock } from "../../runtime/index.ts";
import { afterSession, restamp, type Stamp, type VolumeRef } from "../../storage/drivers/index.ts";
import { targetOf } from "../jobs/index.ts";
import { type SyncParts, syncVolumes } from "./parts.ts";

/** @param endsWait aborts the wait for the lock, but not the run */
export async function lockForRun(
  { locks }: SyncParts,
  job: ReplicationJob,
  signal: AbortSignal,
  endsWait = signal,
): Promise<GuestLock> {
  const request = { operation: "Replication", name: job.metadata.name, target: targetOf(job) } as const;
  const wait = new AbortController();
  using _listener = addAbortListener(endsWait, () => wait.abort(endsWait.reason));
  return await locks.acquire(
    job.spec.guestName,
    request,
    endsWait === signal ? signal : AbortSignal.any([signal, wait.signal]),
  );
}

/** @param isAwaited the guest or a move waits for this run, so the job's bandwidth limit does not apply */
export function sendRun(
  parts: SyncParts,
  guest: Guest,
  job: ReplicationJob,
  signal: AbortSignal,
  isAwaited: boolean,
): Promise<void> {
  const { bandwidth } = job.spec;
  const limit = bandwidth === undefined || isAwaited ? {} : { bytesPerSecond: bytesOf(bandwidth) };
  const { volumes } = syncVolumes(parts, guest);
  return parts.replication.sendRunning(guest, targetOf(job), signal, { way: {}, onBytes() {}, volumes, ...limit });
}

/**
 * Moving a guest ends its session, so this first proves with a run that the source's disks and the target work. Skipped
 * if the guest is stopped and its disks are intact. @throws if the transfer fails
 */
export async function runBeforeMove(parts: SyncParts, name: string, signal: AbortSignal): Promise<void> {
  const { node, caches, guests } = parts;
  const [guest, job] = [caches.guest(name), syncJobOf(name, caches.jobs())];
  const record = syncInForce(guest);
  if (!guest || !job || record?.state !== "InSync" || record.sourceNodeName !== node) return;
  if (guests.running(name) === false && (await hasOwnDisks(parts, guest))) return;
  using turn = await lockForRun(parts, job, signal);
  await sendRun(parts, guest, job, turn.signal, true);
}

/**
 * Stamps the open session on the guest's disks, from which their snapshots inherit it. Any earlier session has ended,
 * and counts as included.
 * @param abandoned a session whose clones were never complete. It takes no place among the included ones
 */
export async function stampSession(
  { storages }: SyncParts,
  { guest, cluster }: { readonly guest: Guest; readonly cluster?: Cluster },
  id: string | undefined,
  abandoned?: string,
): Promise<void> {
  const change = (stamp: Stamp | undefined) => {
    if (stamp?.sequence !== 0 || stamp.sessionId === id || isSealed(stamp)) return undefined;
    if (id !== undefined && stamp.run !== guest.status?.run?.number) return undefined;
    const { sessionId, ...rest } = stamp;
    return { ...rest, ...(sessionId !== abandoned && afterSession(stamp)), ...(id && { sessionId: id }) };
  };
  // A volume that takes no part in the session must not block it.
  const replicated = storages.replicatedVolumes(guest).map(({ volume }) => volume);
  const isDue = ({ volume, storage }: VolumeRef) => replicated.includes(volume) || storages.of(storage, cluster);
  await restamp(storages, storages.localVolumes(guest).filter(isDue), change, cluster);
  // A removed volume can return within this run, and must not bring back an old session. Its pool may be gone.
  const { vmid = 0, volumes = [] } = guest.status ?? {};
  const removed = volumes.flatMap(({ name: volume, storageName: storage }) =>
    storage && isRemovedVolume(guest, volume) ? { vmid, volume, storage } : [],
  );
  await restamp(storages, removed, change, cluster).catch(() => undefined);
}

/** Whether the named volumes (default: all replicated ones) are readable, or writable, on this node. */
export async function hasOwnDisks(
  { storages }: SyncParts,
  guest: Guest,
  names?: readonly string[],
  access: "Read" | "Write" = "Read",
): Promise<boolean> {
  try {
    for (const ref of storages.replicatedVolumes(guest).filter(({ volume }) => names?.includes(volume) !== false)) {
      const storage = storages.of(ref.storage);
      const health = (await storage?.health?.()) ?? "Available";
      if (access === "Write" && health !== "Available") return false;
      if (health === "Missing" || health === "Suspended" || !(await storage?.inspect([ref]))?.[0]?.exists) return false;
    }
    return true;
  } catch {
    return false;
  }
}
