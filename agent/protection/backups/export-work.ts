/** Exports the cluster's objects to a BackupStore after each BackupPolicy run, and removes expired exports. */
import {
  BACKUP_POLICIES,
  BACKUP_STORES,
  BACKUPS,
  type BackupPolicy,
  type BackupStore,
  exportObjects,
  exportText,
  isInFuture,
} from "../../../crds/index.ts";
import { classify } from "../../../lib/errors.ts";
import { NamespaceTerminatingError, rfc3339 } from "../../../lib/kube/index.ts";
import { expiryTimeMs } from "../../../lib/remote-clock.ts";
import { patchStatus } from "../../runtime/index.ts";
import { expirable } from "./expiry.ts";
import { expiredExports } from "./exports.ts";
import { type BackupParts, clusterUidOf, STATE, setCondition } from "./parts.ts";
import type { Repository } from "./restic-repository.ts";

/** Saves the cluster's objects in the store after a BackupPolicy has run. A failure only sets a condition. */
export async function exportIfDue(parts: BackupParts, store: BackupStore, repository: Repository): Promise<void> {
  const { client, namespace, caches, clock } = parts;
  const cluster = clusterUidOf(parts);
  const runs = (await policiesOf(parts, store)).flatMap(({ status }) => status?.lastScheduleTime ?? []);
  const lastRun = runs
    .filter((time) => !isInFuture(time, clock.wallMs()))
    .toSorted()
    .at(-1);
  // Do not export before the Cluster has adopted its hosts: a disaster recovery may still be recreating objects.
  if (cluster === undefined || !caches.isAdopted()) return;
  if (lastRun === undefined || lastRun === store.status?.exportedScheduleTime) return;
  try {
    const objects = await exportObjects(async (type) => (await client.list(type, { namespace })).items);
    // If the namespace's deletion has begun by now, the list of objects may be incomplete, so do not export it.
    if (!objects.some(({ kind }) => kind === "Cluster") || (await isTerminating(parts, store))) return;
    const label = { namespace, cluster, instance: caches.cluster()?.metadata.uid, timeMs: clock.wallMs() };
    const folder = `${STATE}/staging/export.${store.metadata.name}`;
    await repository.saveExport({ ...label, text: exportText(objects), folder });
    await patchStatus(parts, BACKUP_STORES, store, { exportedScheduleTime: lastRun });
    const message = `${objects.length} objects were saved at ${rfc3339(label.timeMs)}`;
    await setCondition(parts, store, { type: "Exported", status: "True", reason: "Exported", message });
  } catch (error) {
    repository.signal.throwIfAborted();
    const { reason, message } = classify(error);
    await setCondition(parts, store, { type: "Exported", status: "False", reason, message });
  }
}

/** Applies retention to the saved exports of the cluster's objects. Do not call it while retention is paused. */
export async function forgetOldExports(parts: BackupParts, store: BackupStore, repository: Repository): Promise<void> {
  if (store.status?.exportedScheduleTime === undefined) return;
  const ours = (await repository.exports(parts.namespace)).filter(({ cluster }) => cluster === clusterUidOf(parts));
  const wallMs = expiryTimeMs(parts.clock);
  const stored = expirable(ours, parts.caches.cluster()?.metadata);
  const expired = expiredExports(stored, clusterUidOf(parts), await policiesOf(parts, store), wallMs);
  await repository.forget(expired.map(({ id }) => id));
}

/** Whether the namespace is terminating. Agents may not read Namespaces, so this tries a dry-run create in it. */
async function isTerminating({ client, namespace }: BackupParts, store: BackupStore): Promise<boolean> {
  const spec = { guestName: "probe", storeName: store.metadata.name, state: "Kept" as const };
  try {
    await client.create(BACKUPS, { metadata: { namespace, name: "probe" }, spec }, { dryRun: true });
    return false;
  } catch (error) {
    if (classify(error).class === "transient") throw error;
    return error instanceof NamespaceTerminatingError;
  }
}

async function policiesOf({ client, namespace }: BackupParts, store: BackupStore): Promise<BackupPolicy[]> {
  const { items } = await client.list(BACKUP_POLICIES, { namespace });
  return items.filter(({ spec }) => spec.storeName === store.metadata.name);
}
