/** Removes expired and discarded backups, and then the data that only they used. */
import {
  BACKUP_POLICIES,
  BACKUP_STORES,
  BACKUPS,
  type Backup,
  type BackupStore,
  findCondition,
  isDamaged,
  isUnverified,
  pastMs,
} from "../../../crds/index.ts";
import { classify } from "../../../lib/errors.ts";
import { execute, remove, rfc3339 } from "../../../lib/kube/index.ts";
import { expiryTimeMs } from "../../../lib/remote-clock.ts";
import { patchStatus } from "../../runtime/index.ts";
import { isForeign, isInUse, objectsOf } from "./catalog.ts";
import { expirable, expired } from "./expiry.ts";
import { forgetOldExports } from "./export-work.ts";
import type { StoredBackup } from "./format.ts";
import { type BackupParts, setCondition } from "./parts.ts";
import type { Repository } from "./restic-repository.ts";
import { reportDamage } from "./verification.ts";

const PRUNE_MS = 86_400_000;

/**
 * Removes expired backups and runs `restic prune`. That needs an exclusive lock, so a store in use is left for later.
 */
export async function cleanUp(
  parts: BackupParts,
  store: BackupStore,
  repository: Repository,
  stored: readonly StoredBackup[],
): Promise<void> {
  if (store.spec.appendOnly) {
    const message = "Quorate removes nothing from this store; prune it from another machine";
    return setCondition(parts, store, { type: "Pruned", status: "Unknown", reason: "AppendOnly", message });
  }
  const isPaused = isDamaged(store) || isUnverified(store);
  const objects = await objectsOf(parts, store);
  const ids = await unwantedIds(parts, store, { stored, objects, isPaused });
  const { lastPruneTime, lastPruneAttemptTime } = store.status ?? {};
  const wallMs = parts.clock.wallMs();
  const isDayOver =
    wallMs - pastMs(wallMs, lastPruneAttemptTime, lastPruneTime, store.metadata.creationTimestamp) > PRUNE_MS;
  const hasDiscards = objects.some(({ spec, status }) => spec.state === "Discarded" && ids.includes(status?.id ?? ""));
  const isPruneDue = !isPaused && (isDayOver || hasDiscards);
  if (!isDayOver && findCondition(store, "Pruned")?.reason === "RemovalRefused") return;
  if ((ids.length === 0 && !isPruneDue) || (await isInUse(parts, store, objects))) return;
  // Run `restic check` before removing old backups: in a damaged repository, they may be the only intact ones.
  const damage = isPaused ? undefined : await repository.check("none");
  if (damage !== undefined) return reportDamage(parts, store, damage);
  await forgetAndPrune(parts, store, repository, { ids, isPruneDue });
}

async function forgetAndPrune(
  parts: BackupParts,
  store: BackupStore,
  repository: Repository,
  { ids, isPruneDue }: { readonly ids: string[]; readonly isPruneDue: boolean },
): Promise<void> {
  try {
    const remaining = ids.length === 0 ? 0 : await forget(parts, store, repository, ids);
    if (remaining > 0) {
      const message = `the server has refused to remove ${remaining} snapshots; set spec.appendOnly, or allow deletions`;
      return await reportPrune(parts, store, { reason: "RemovalRefused", message });
    }
    if (!isPruneDue) return;
    await forgetOldExports(parts, store, repository);
    await repository.prune();
  } catch (error) {
    const { reason, message } = classify(error);
    if (!reason.startsWith("Store") || reason === "StoreLocked") throw error;
    const unverified = { reason: "PruneFailed", message: "retention is paused until a verification passes" };
    if (!isDamaged(store)) await setCondition(parts, store, { type: "Verified", status: "Unknown", ...unverified });
    return reportPrune(parts, store, { reason, message });
  }
  await reportPrune(parts, store, undefined);
}

async function unwantedIds(
  parts: BackupParts,
  store: BackupStore,
  { stored, objects, isPaused }: { stored: readonly StoredBackup[]; objects: readonly Backup[]; isPaused: boolean },
): Promise<string[]> {
  const { client, namespace, caches, clock } = parts;
  const policies = (await client.list(BACKUP_POLICIES, { namespace })).items;
  const ours = stored.filter((each) => !isForeign(parts, each));
  const mayExpire = new Set(expirable(ours, caches.cluster()?.metadata));
  const discarded = new Set(objects.flatMap(({ spec, status }) => (spec.state === "Discarded" ? [status?.id] : [])));
  return expired({
    stored: ours.filter((each) => mayExpire.has(each) || discarded.has(each.id)),
    cluster: caches.cluster(),
    objects,
    policies: policies.filter(({ spec }) => spec.storeName === store.metadata.name),
    guests: caches.guests(),
    isPaused,
    wallMs: expiryTimeMs(clock),
  }).map(({ id }) => id);
}

/**
 * Removes backups, and verifies that by listing them, because restic reports success even if the server refuses.
 * @returns how many of them remain
 */
async function forget(parts: BackupParts, store: BackupStore, repository: Repository, ids: readonly string[]) {
  await repository.forget(ids);
  const { stored } = await repository.listing();
  const gone = new Set(ids);
  for (const { id } of stored) gone.delete(id);
  for (const object of await objectsOf(parts, store))
    if (gone.has(object.status?.id ?? "")) await execute(parts.client, remove(BACKUPS, object));
  await patchStatus(parts, BACKUP_STORES, store, { backups: stored.filter(({ isComplete }) => isComplete).length });
  return new Set(ids).size - gone.size;
}

async function reportPrune(
  parts: BackupParts,
  store: BackupStore,
  failure: { reason: string; message: string } | undefined,
): Promise<void> {
  const now = rfc3339(parts.clock.wallMs());
  const result = failure ?? { reason: "Pruned", message: "unused data were removed" };
  await setCondition(parts, store, { type: "Pruned", status: failure ? "False" : "True", ...result });
  await patchStatus(parts, BACKUP_STORES, store, {
    lastPruneAttemptTime: now,
    ...(failure === undefined && { lastPruneTime: now }),
  });
}
