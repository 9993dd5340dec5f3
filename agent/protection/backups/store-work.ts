/** Maintains a BackupStore: creates the repository, syncs Backup objects, verifies, and applies retention. */
import { BACKUP_STORES, type BackupStore, type ClusterNode, repositoryIdOf } from "../../../crds/index.ts";
import { classify, QuorateError } from "../../../lib/errors.ts";
import { patchStatus } from "../../runtime/index.ts";
import { requireMounted } from "../../storage/drivers/index.ts";
import { syncBackups } from "./catalog.ts";
import { cleanUp } from "./cleanup.ts";
import { exportIfDue } from "./export-work.ts";
import { type BackupParts, bootOf, requireSameRepository, setCondition, withStore } from "./parts.ts";
import type { Repository } from "./restic-repository.ts";
import { inheritPause, repairIfDue, verifyIfDue } from "./verification.ts";

/** The maintenance steps, in order. Cleanup may find damage, so verification, repair and export repeat after it. */
const MAINTENANCE = [exportIfDue, verifyIfDue, repairIfDue, cleanUp, verifyIfDue, repairIfDue, exportIfDue];

/** Opens a BackupStore, updates its Backup objects, and verifies and prunes it if due. Throws to request a retry. */
export async function serveStore(parts: BackupParts, store: BackupStore, signal: AbortSignal): Promise<void> {
  const answered = { servedRequest: store.status?.request };
  try {
    await withStore(parts, store, signal, async (repository) => {
      await open(parts, store, repository);
      await repository.removeDeadLock(await bootOf(parts), fencesOf(parts));
      const stored = await syncBackups(parts, store, repository);
      const available = { reason: "Available", message: "the repository can be opened" };
      await setCondition(parts, store, { type: "Ready", status: "True", ...available });
      const backups = stored.filter(({ isComplete }) => isComplete).length;
      await patchStatus(parts, BACKUP_STORES, store, { ...answered, backups });
      try {
        for (const step of MAINTENANCE) {
          // Reread the BackupStore: each maintenance step depends on the status that the previous one wrote.
          const current = await parts.client.get(BACKUP_STORES, store.metadata);
          if (current === undefined || current.metadata.uid !== store.metadata.uid) return;
          await step(parts, current, repository, stored);
        }
      } catch (error) {
        const { reason, message } = classify(error);
        if (reason !== "StoreLocked") throw error;
        parts.log.info({ store: store.metadata.name, reason }, `maintenance is postponed: ${message}`);
      }
    });
  } catch (error) {
    signal.throwIfAborted();
    const { reason, message } = classify(error);
    // This node must wait, as after each start of its agent. That says nothing about the store.
    if (reason === "Locked") throw error;
    await setCondition(parts, store, { type: "Ready", status: "False", reason, message });
    await patchStatus(parts, BACKUP_STORES, store, answered);
    throw error;
  }
}

/** Opens the restic repository. Creates it only on first use: if it is missing later, it may just be unmounted. */
async function open(parts: BackupParts, store: BackupStore, repository: Repository): Promise<void> {
  // If the BackupStore was recreated from an export, copy any damage noted there into its status. Do so before enabling
  // backups below, which could otherwise reuse corrupt data.
  await inheritPause(parts, store);
  if (repositoryIdOf(store) !== undefined) await requireSameRepository(store, repository);
  if (store.status?.repositoryId !== undefined) return;
  const repositoryId =
    repositoryIdOf(store) ??
    (await repository.id().catch(async (error: unknown) => {
      if (classify(error).reason !== "StoreMissing") throw error;
      await requireFolder(parts, store);
      return repository.create();
    }));
  await patchStatus(parts, BACKUP_STORES, store, { repositoryId });
}

/** Throws if a local store's folder is missing or not mounted. Restic would create the repository on the root disk. */
async function requireFolder({ host, node }: BackupParts, { metadata, spec: { folder } }: BackupStore): Promise<void> {
  if (folder === undefined || (folder.nfs ?? folder.cifs) !== undefined) return;
  const owner = `BackupStore "${metadata.name}" on ${node}`;
  if (await host.folders.isThere(`${folder.path}/.`))
    return requireMounted(host, { path: folder.path, owner, reason: "StoreMissing" });
  throw new QuorateError(
    "StoreMissing",
    `BackupStore "${metadata.name}": ${node} has no folder ${folder.path}; mount its file system, or create the folder`,
  );
}

function fencesOf({ caches }: BackupParts): Map<string, number> {
  const timeOf = ({ status }: ClusterNode) => Date.parse(status?.fence?.lastFence?.fenceTime ?? "");
  return new Map(caches.nodes().map((node) => [node.metadata.name, timeOf(node)]));
}
