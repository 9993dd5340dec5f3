/** Finds damage in a repository, and keeps it from spreading to new backups. */
import {
  BACKUP_STORES,
  BACKUPS,
  type BackupStore,
  findCondition,
  inheritedPauseOf,
  isDamaged,
  isInFuture,
  isUnverified,
} from "../../../crds/index.ts";
import { classify, type QuorateError } from "../../../lib/errors.ts";
import { rfc3339 } from "../../../lib/kube/index.ts";
import { patchStatus } from "../../runtime/index.ts";
import { isInUse, objectsOf } from "./catalog.ts";
import { type BackupParts, STATE, setCondition } from "./parts.ts";
import type { DataSubset, Repository } from "./restic-repository.ts";

/**
 * A BackupStore status patch that triggers a new export of the cluster's objects. The export records whether the store
 * is damaged, so that a cluster recovered from it keeps retention paused.
 */
const EXPORT_AGAIN = { exportedScheduleTime: null };

export async function verifyIfDue(parts: BackupParts, store: BackupStore, repository: Repository): Promise<void> {
  const { nextVerificationTime: next = "", lastVerificationAttemptTime: last = "" } = store.status ?? {};
  const wallMs = parts.clock.wallMs();
  const isDue = Date.parse(next) <= wallMs && (last < next || isInFuture(last, wallMs));
  if (!isUnverified(store) && !isDue) return;
  const subset = subsetOf(store);
  // Reading all backup data is slow, so first run a structure-only `restic check`, which often finds the damage.
  const damage = (subset === "all" ? await repository.check("none") : undefined) ?? (await repository.check(subset));
  if (damage !== undefined) return reportDamage(parts, store, damage);
  const data = typeof subset === "string" ? subset : `part ${subset.part} of ${subset.of}`;
  const message = `its structure and ${data} of its data were read`;
  if (subset === "all") await markDamaged(parts, store, []);
  await setCondition(parts, store, { type: "Verified", status: "True", reason: "NoErrors", message });
  const now = rfc3339(parts.clock.wallMs());
  await patchStatus(parts, BACKUP_STORES, store, {
    lastVerificationAttemptTime: now,
    lastVerificationTime: now,
    repair: null,
    ...((isDamaged(store) || isUnverified(store)) && EXPORT_AGAIN),
    ...(typeof subset !== "string" && { lastVerifiedPart: subset.part }),
  });
}

function subsetOf(store: BackupStore): DataSubset {
  const isUnexplained = isUnverified(store) && findCondition(store, "Pruned")?.reason === "StoreFailed";
  // If the repository may be damaged, have `restic check` read all data: a sample would most likely miss the damage.
  if (isDamaged(store) || isUnexplained) return "all";
  const { dataPercent } = store.spec.verification;
  if (dataPercent === 0) return "none";
  const of = Math.round(100 / dataPercent);
  return of === 1 ? "all" : { part: ((store.status?.lastVerifiedPart ?? 0) % of) + 1, of };
}

export async function reportDamage(parts: BackupParts, store: BackupStore, { reason, message }: QuorateError) {
  await setCondition(parts, store, { type: "Verified", status: "False", reason, message });
  const lastVerificationAttemptTime = rfc3339(parts.clock.wallMs());
  await patchStatus(parts, BACKUP_STORES, store, { lastVerificationAttemptTime, repair: null, ...EXPORT_AGAIN });
}

/**
 * Keeps backups from expiring in a possibly damaged BackupStore after disaster recovery. If the cluster's export
 * recorded damage or a failed prune, this copies that finding into the store's `Verified` condition.
 */
export async function inheritPause(parts: BackupParts, store: BackupStore): Promise<void> {
  const reason = inheritedPauseOf(store);
  if (reason === undefined) return;
  const finding =
    reason === "PruneFailed"
      ? ({ status: "Unknown", reason, message: "a prune had failed when the store was exported" } as const)
      : ({
          status: "False",
          reason: "StoreDamaged",
          message: "the repository had errors when the store was exported",
        } as const);
  const message = `${finding.message}; retention is paused until a verification passes`;
  await setCondition(parts, store, { type: "Verified", ...finding, message });
}

/**
 * Repairs the restic index of a damaged BackupStore. Otherwise new backups would be damaged too, because restic skips
 * data that the index lists, even if the data are lost.
 */
export async function repairIfDue(parts: BackupParts, store: BackupStore, repository: Repository): Promise<void> {
  const { metadata, spec, status } = store;
  if (!isDamaged(store) || status?.repair !== undefined || spec.appendOnly) return;
  if (await isInUse(parts, store, await objectsOf(parts, store))) return;
  try {
    await markDamaged(parts, store, await repository.repair(`${STATE}/damaged/${parts.namespace}.${metadata.name}`));
  } catch (error) {
    const { reason, message } = classify(error);
    if (!reason.startsWith("Store") || reason === "StoreLocked" || reason === "StoreUnreachable") throw error;
    const failure = { reason: "StoreDamaged", message: `the repository has errors, and its repair failed: ${message}` };
    await setCondition(parts, store, { type: "Verified", status: "False", ...failure });
    return patchStatus(parts, BACKUP_STORES, store, { repair: "Failed" });
  }
  await patchStatus(parts, BACKUP_STORES, store, { repair: "Completed" });
}

async function markDamaged(parts: BackupParts, store: BackupStore, shortIds: readonly string[]): Promise<void> {
  for (const backup of await objectsOf(parts, store)) {
    const { id = "", damaged = false } = backup.status ?? {};
    if (damaged !== shortIds.includes(id.slice(0, 8)))
      await patchStatus(parts, BACKUPS, backup, { damaged: damaged ? null : true });
  }
}
