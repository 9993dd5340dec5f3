/** Maintains the Backup objects of a store. The repository is the source of truth for which backups exist. */
import {
  agentManager,
  BACKUPS,
  type Backup,
  type BackupStore,
  backupUidsOf,
  GUESTS,
  type Guest,
  hadDisks,
  hasEnded,
  MIRROR_ANNOTATION,
  RESTORES,
  stableUid,
  unfilledVolumes,
} from "../../../crds/index.ts";
import { execute, remove, rfc3339 } from "../../../lib/kube/index.ts";
import { patchStatus } from "../../runtime/index.ts";
import type { StoredBackup } from "./format.ts";
import { type BackupParts, clusterUidOf, phaseOf } from "./parts.ts";
import type { Repository } from "./restic-repository.ts";

export async function objectsOf({ client, namespace }: BackupParts, store: BackupStore): Promise<Backup[]> {
  return (await client.list(BACKUPS, { namespace })).items.filter(({ spec }) => spec.storeName === store.metadata.name);
}

/** Whether another cluster made this backup. Backups of older releases record only their namespace. */
export function isForeign(parts: BackupParts, { namespace, cluster, guest, uid, timeMs }: StoredBackup): boolean {
  if (namespace !== parts.namespace) return true;
  const present = parts.caches.guest(guest);
  // A promoted guest has adopted the uid that it has at the other site, which may use the same repository. An ended
  // mirror leaves no annotation, but a cluster that made a backup after this one's creation is not its predecessor.
  const mayBeInherited =
    uid !== present?.metadata.annotations?.[MIRROR_ANNOTATION] &&
    timeMs < Date.parse(parts.caches.cluster()?.metadata.creationTimestamp ?? "");
  const isOwn = (own: Guest) => uid === stableUid(own) || (mayBeInherited && backupUidsOf(own).includes(uid ?? ""));
  if (present !== undefined && isOwn(present)) return false;
  return cluster !== undefined && cluster !== clusterUidOf(parts);
}

/** Whether the stored backup was uploaded for this Backup object. */
export function isResultOf(parts: BackupParts, { metadata, spec, status }: Backup, found: StoredBackup): boolean {
  const isOfItsTime =
    status?.dataTime === undefined
      ? found.timeMs >= Date.parse(metadata.creationTimestamp ?? "")
      : found.timeMs === Date.parse(status.dataTime);
  const isNamed = found.name === metadata.name && found.guest === spec.guestName;
  return found.isComplete && isNamed && isOfItsTime && !isForeign(parts, found);
}

/** Creates and deletes Backup objects to match the repository's complete backups. @returns all stored backups */
export async function syncBackups(parts: BackupParts, store: BackupStore, repository: Repository) {
  const { client, namespace, node } = parts;
  const storeName = store.metadata.name;
  // List the Backup objects before the restic repository. In the opposite order, a Backup that completes in between
  // would seem to have no data, and be deleted.
  const before = await objectsOf(parts, store);
  const { stored, hasGaps } = await repository.listing();
  const complete = new Map(stored.filter(({ isComplete }) => isComplete).map((each) => [each.id, each]));
  const idOf = ({ spec, status }: Backup) => status?.id ?? spec.id;
  const gone = before.filter((each) => idOf(each) !== undefined && !complete.has(idOf(each) ?? ""));
  for (const object of hasGaps ? [] : gone) await execute(client, remove(BACKUPS, object));
  const all = (await client.list(BACKUPS, { namespace })).items;
  const byName = new Map(all.map((each) => [each.metadata.name, each]));
  const byId = new Map(all.filter(({ spec }) => spec.storeName === storeName).map((each) => [idOf(each), each]));
  for (const found of complete.values()) {
    const { id, guest: guestName, name, policy } = found;
    const namesake = byName.get(name);
    // A Failed Backup may be complete in the repository, if its node was lost between upload and status write.
    const isUnreported =
      namesake?.status?.phase === "Failed" &&
      namesake.spec.storeName === storeName &&
      isResultOf(parts, namesake, found);
    const known = byId.get(id) ?? (isUnreported ? namesake : undefined);
    if (known?.status?.id !== undefined) {
      await updateOwner(parts, known, found);
      continue;
    }
    const isUnderWay = namesake !== undefined && namesake.spec.id === undefined && !hasEnded(namesake);
    if (isUnderWay) continue;
    const metadata = { namespace, name: namesake === undefined ? name : `${name}-${id.slice(0, 8)}` };
    // Omit `policyName` for another namespace's backup: a local BackupPolicy of the same name would expire it.
    const policyName = policy === undefined || found.namespace !== namespace ? {} : { policyName: policy };
    const spec = { guestName, storeName, id, state: "Kept" as const, ...policyName };
    const object = known ?? (await client.create(BACKUPS, { metadata, spec }, { fieldManager: agentManager(node) }));
    byName.set(object.metadata.name, { ...object, status: {} });
    await patchStatus(parts, BACKUPS, object, statusOfFound(parts, object, found));
  }
  return stored;
}

function statusOfFound(parts: BackupParts, object: Backup, found: StoredBackup): object {
  const { id, diskBytes, addedBytes, isRewritten } = found;
  const warning = isRewritten ? "; restic has rewritten it, so it may lack data" : "";
  const message = `it is in BackupStore "${object.spec.storeName}"${warning}`;
  const time = rfc3339(found.timeMs);
  return {
    ...phaseOf(parts, object, "Completed", { reason: "Found", message }),
    ...ownerOf(parts, found),
    id,
    diskBytes,
    addedBytes,
    dataTime: time,
    completionTime: time,
  };
}

function ownerOf(parts: BackupParts, found: StoredBackup) {
  return { guestUid: found.uid, clusterUid: found.cluster, origin: isForeign(parts, found) ? found.namespace : null };
}

/**
 * Corrects which guest and cluster a Backup's status attributes it to. Older releases omit these fields, and another
 * cluster's backup becomes this one's when that cluster is recovered here from an export.
 */
async function updateOwner(parts: BackupParts, object: Backup, found: StoredBackup): Promise<void> {
  if (clusterUidOf(parts) === undefined) return;
  const owner = ownerOf(parts, found);
  const { guestUid, clusterUid, origin = null } = object.status ?? {};
  if (guestUid === owner.guestUid && clusterUid === owner.clusterUid && origin === owner.origin) return;
  // Skip a patch that validation would reject: another cluster's Backup must not have `spec.state: Discarded`.
  if (object.spec.state === "Discarded" && owner.origin !== null) return;
  await patchStatus(parts, BACKUPS, object, owner);
}

/** Whether a Backup, Restore or Guest is using the store. Restic's locks cannot show that: downloads take none. */
export async function isInUse({ client, namespace }: BackupParts, store: BackupStore, objects: readonly Backup[]) {
  const [restores, guests] = await Promise.all([
    client.list(RESTORES, { namespace }),
    client.list(GUESTS, { namespace }),
  ]);
  return (
    objects.some(({ status }) => status?.phase === "Running") ||
    restores.items.some(
      (each) => !hasEnded(each) && objects.some(({ metadata }) => metadata.name === each.spec.backupName),
    ) ||
    guests.items.some(
      (each) =>
        each.spec.source?.backup?.storeName === store.metadata.name &&
        each.status?.source?.state === "Filling" &&
        !hadDisks(each),
    ) ||
    guests.items.some((each) =>
      unfilledVolumes(each).some(
        ({ name, source }) =>
          source?.backup?.storeName === store.metadata.name &&
          each.status?.volumeSources?.find((fill) => fill.name === name)?.state === "Filling",
      ),
    )
  );
}
