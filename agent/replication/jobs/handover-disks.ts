import { classify, QuorateError } from "../../../lib/errors.ts";
import type { NodeContext } from "../../context.ts";
import type { Host } from "../../host/index.ts";
import { count, list, PATHS, record, StateFile, text } from "../../runtime/index.ts";
import type { Storages, VolumeRef } from "../../storage/drivers/index.ts";

/** The recovery points that hold a guest's disks as they were when it migrated live from this node. */
export interface HandoverRecord {
  /** The guest's run number on the migration's target. */
  readonly run: number;
  /** For each volume: the id of the live migration's snapshot, and the recovery point with the writes after it. */
  readonly volumes: readonly { readonly ref: VolumeRef; readonly version: string; readonly branch: string }[];
  /** When the guest migrated away from this node. Absent in files written by earlier releases. */
  readonly dataTime?: string;
  /** `recoverHandover` has begun replacing the disks. It must finish, or they would be from different moments. */
  readonly isBegun?: true;
}

interface Parts extends Pick<NodeContext, "host" | "clock" | "log"> {
  readonly storages: Pick<Storages, "of">;
}

const VOLUME = record({ ref: record({ vmid: count, volume: text, storage: text }), version: text, branch: text });
export const FILE = new StateFile<HandoverRecord>(record({ run: count, volumes: list(VOLUME) }), {
  remedy: "Remove it, and check the guest's recovery points",
});

const pathOf = (vmid: number) => `${PATHS.handovers}/${vmid}.json`;

export function rememberHandover(host: Host, vmid: number, handover: HandoverRecord): Promise<void> {
  return FILE.write(host, pathOf(vmid), handover);
}

export function readHandover(host: Host, vmid: number): Promise<HandoverRecord | undefined> {
  return FILE.read(host, pathOf(vmid));
}

export function forgetHandover(host: Host, vmid: number): Promise<void> {
  return host.removeFile(pathOf(vmid));
}

/**
 * Restores this node's disks to the moment at which the guest left by live migration, for a failover back to this node.
 * To turn the disks into copies, the migration rolled them back to a snapshot, and kept the later writes as recovery
 * points. Those points replace the disks here. After an interruption, call it again.
 * @param beforeReplace awaited before the first disk is replaced
 * @returns `Lost` if those writes cannot be recovered, although the CRM may have chosen this node because of them
 */
export async function recoverHandover(
  parts: Parts,
  vmid: number,
  uid: string | undefined,
  beforeReplace?: () => Promise<void>,
): Promise<"Lost" | undefined> {
  const { host, clock, log, storages } = parts;
  const giveUp = async (why: string) => {
    log.warn({ vmid }, `the disks stay at the snapshot of the guest's live migration, because ${why}`);
    await forgetHandover(host, vmid);
    return "Lost" as const;
  };
  const handover = await readHandover(host, vmid);
  if (handover === undefined) return undefined;
  if (!(await isAtSnapshot(parts, handover))) return forgetHandover(host, vmid).then(() => undefined);
  // The guest's last writes are in one recovery point per volume. Replace no disk if a user has deleted any of them.
  if (!handover.isBegun && !(await hasRecoveryPoints(parts, handover))) return giveUp("a recovery point is missing");
  await beforeReplace?.();
  await rememberHandover(host, vmid, { ...handover, isBegun: true });
  for (const [i, { ref, branch }] of handover.volumes.entries()) {
    try {
      const storage = storages.of(ref.storage);
      if (storage?.recoveryPoints === undefined)
        throw new QuorateError("StorageMissing", `"${ref.storage}" has no branches`);
      const source = await storage.recoveryPoints.open(branch);
      await storage.activate(ref, uid);
      await storage.recoveryPoints.replace(ref, source.path, clock.wallMs());
      await storage.recoveryPoints.close(branch).catch(() => undefined);
    } catch (error) {
      const why = `volume "${ref.volume}" did not get its data from ${branch}: ${classify(error).message}`;
      if (i > 0 || handover.isBegun)
        throw new QuorateError(
          "NotRestored",
          `${why}. To start with disks of different moments, remove ${pathOf(vmid)}`,
        );
      // Giving up is safe: no disk was replaced yet, so all are still at the same snapshot.
      return giveUp(why);
    }
  }
  await stampAsFinal(parts, handover);
  await forgetHandover(host, vmid);
  return undefined;
}

/** Stamps the disks with the time of the guest's live migration from this node, so that a failover knows their age. */
async function stampAsFinal({ storages }: Parts, { volumes, dataTime }: HandoverRecord): Promise<void> {
  for (const { ref, version } of volumes) {
    const storage = storages.of(ref.storage);
    const [state] = (await storage?.inspect([ref])) ?? [];
    const { stamp } = state?.versions.find(({ id }) => id === version) ?? {};
    if (stamp !== undefined && dataTime !== undefined)
      await storage?.replication?.stamp(ref, { ...stamp, final: true, dataTime });
  }
}

/** Whether every volume still has the migration's snapshot, and no data written after the migration. */
async function isAtSnapshot({ storages }: Parts, { run, volumes }: HandoverRecord): Promise<boolean> {
  for (const { ref, version } of volumes) {
    const [state] = (await storages.of(ref.storage)?.inspect([ref])) ?? [];
    if (state?.versions.some(({ id }) => id === version) !== true) return false;
    if ([state, ...state.versions].some(({ stamp }) => (stamp?.run ?? 0) >= run)) return false;
  }
  return true;
}

async function hasRecoveryPoints({ storages }: Parts, { volumes }: HandoverRecord): Promise<boolean> {
  for (const { ref, branch } of volumes) {
    const kept = await storages.of(ref.storage)?.recoveryPoints?.list();
    if (kept?.some(({ name }) => name === branch) !== true) return false;
  }
  return true;
}
