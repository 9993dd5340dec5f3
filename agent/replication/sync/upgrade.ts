/** Converts what an agent of 0.2.0 leaves after it has applied a synchronous copy's clones. */
import { afterSession, restamp } from "../../storage/drivers/index.ts";
import type { SyncCopy } from "./copies.ts";
import type { SyncTarget } from "./mechanics/index.ts";
import type { SyncParts } from "./parts.ts";

/**
 * Stamps the volumes as sealed, unless the guest has run with them. A start can then use them, and a replication run
 * makes them recovery points instead of reporting a conflict. Idempotent.
 */
export async function sealApplied({ storages }: SyncParts, clones: SyncTarget, copy: SyncCopy): Promise<void> {
  const { id: sessionId, run, bases = [] } = copy;
  await clones.seal(copy);
  for (const ref of copy.volumes) {
    const storage = storages.of(ref.storage);
    await storage?.replication?.finishRecoveryPoint(ref);
    const [state] = (await storage?.inspect([ref])) ?? [];
    const last = state?.versions.at(-1);
    // An interrupted start may have added a snapshot of no job, and made the volume a copy of that.
    const isTakenOver = state?.replicaOf === `${ref.vmid}-0` && !bases.some(({ id }) => id === last?.id);
    const stamp = isTakenOver ? last?.stamp : state?.stamp;
    if (stamp?.run !== run || (state?.replicaOf !== undefined && !isTakenOver)) continue;
    if (isTakenOver) await storage?.activate(ref, state.guest);
    await restamp(storages, [ref], () => ({ ...stamp, sessionId, ...afterSession({ ...stamp, sessionId }) }));
  }
}
