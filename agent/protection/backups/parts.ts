import { dirname } from "node:path";
import {
  BACKUP_STORES,
  type Backup,
  type BackupStore,
  conditionOf,
  type Finding,
  inPhase,
  REPOSITORY_ID_ANNOTATION,
  type Restore,
  repositoryIdOf,
  stableUid,
} from "../../../crds/index.ts";
import { classify, QuorateError } from "../../../lib/errors.ts";
import { type KubeObject, type ResourceType, rfc3339, SECRETS } from "../../../lib/kube/index.ts";
import type { NodeCaches } from "../../caches.ts";
import type { NodeContext } from "../../context.ts";
import { PATHS, patchStatus, writeStatus } from "../../runtime/index.ts";
import type { Storages } from "../../storage/drivers/index.ts";
import type { ConsistentSets, SnapshotParts } from "../snapshots/index.ts";
import { type Boot, holderOf } from "./locks.ts";
import { withRepository } from "./repository.ts";
import type { Repository } from "./restic-repository.ts";

export interface BackupParts
  extends Pick<
    SnapshotParts,
    | "node"
    | "namespace"
    | "host"
    | "client"
    | "clock"
    | "log"
    | "random"
    | "locks"
    | "stopped"
    | "drivers"
    | "finalSync"
  > {
  readonly secrets: NodeContext["secrets"];
  /** The path of restic on the host. */
  readonly restic: string;
  readonly caches: Pick<
    NodeCaches,
    "cluster" | "isAdopted" | "guest" | "guests" | "jobs" | "nodes" | "resource" | "subscribe"
  >;
  readonly storages: Pick<Storages, "of">;
  readonly sets: Pick<ConsistentSets, "close" | "list" | "open" | "release" | "take">;
}

export const STATE = PATHS.backups;
const PROGRESS_MS = 3_000;
const INSTALL_MS = 300_000;

export async function withStore<T>(
  parts: BackupParts,
  which: string | BackupStore,
  signal: AbortSignal,
  work: (repository: Repository, store: BackupStore) => Promise<T>,
): Promise<T> {
  const { client, namespace, host } = parts;
  const store = typeof which === "string" ? await client.get(BACKUP_STORES, { namespace, name: which }) : which;
  if (store === undefined) throw new QuorateError("StoreMissing", `there is no BackupStore "${which}"; create it`);
  const { secretName: name } = store.spec;
  const unfit = (why: string) =>
    new QuorateError("StoreSecretInvalid", `BackupStore "${store.metadata.name}": Secret "${name}" ${why}`);
  const found = await parts.secrets.get(SECRETS, { namespace, name }).catch((error: unknown) => {
    throw classify(error).reason === "Forbidden"
      ? unfit("is not granted to agents yet; if this lasts, see the log of the controllers")
      : error;
  });
  if (found === undefined) throw unfit("does not exist; create it");
  const secret = Object.fromEntries(
    Object.entries(found.data ?? {}).map(([key, value]) => [key, Buffer.from(value, "base64")]),
  );
  await awaitRelease(parts, signal);
  const holder = holderOf(await bootOf(parts));
  const access = { host, program: parts.restic, store, secret, holder, signal };
  return withRepository(access, (repository) => work(repository, store));
}

/** Waits until restic is on the host. A new agent copies it there when it installs the keeper. */
async function awaitRelease({ clock, host, node, restic }: BackupParts, signal: AbortSignal): Promise<void> {
  const untilMs = clock.elapsedMs() + INSTALL_MS;
  while (!(await host.folders.isThere(dirname(dirname(restic))))) {
    if (clock.elapsedMs() > untilMs)
      throw new QuorateError(
        "StoreFailed",
        `restic is not installed on ${node}; see the conditions of its ClusterNode`,
      );
    await clock.sleep(1_000, signal);
  }
}

/** Throws if the store's location holds a restic repository with another id than the BackupStore recorded. */
export async function requireSameRepository(store: BackupStore, repository: Repository): Promise<void> {
  if ((await repository.id()) === repositoryIdOf(store)) return;
  const remedy = `bring the first one back. To use this one, recreate the BackupStore without the annotation ${REPOSITORY_ID_ANNOTATION}`;
  throw new QuorateError(
    "StoreMissing",
    `BackupStore "${store.metadata.name}": its location has another repository; ${remedy}`,
  );
}

export function clusterUidOf({ caches }: BackupParts): string | undefined {
  const cluster = caches.cluster();
  return cluster && stableUid(cluster);
}

export async function bootOf({ caches, node, host }: BackupParts): Promise<Boot> {
  return { cluster: caches.cluster()?.metadata.uid ?? "", node, bootId: await host.bootId() };
}

/** Sets a BackupStore condition. Each type has its own field manager, so that a write keeps the others. */
export async function setCondition(parts: BackupParts, store: BackupStore, finding: Finding): Promise<void> {
  const conditions = [
    conditionOf(finding, store.status?.conditions, store.metadata.generation, rfc3339(parts.clock.wallMs())),
  ];
  await writeStatus(parts, BACKUP_STORES, store, { conditions }, { manager: `/${finding.type.toLowerCase()}` });
}

export function phaseOf(
  parts: BackupParts,
  object: Backup | Restore,
  phase: string,
  why: Pick<Finding, "reason" | "message">,
) {
  return inPhase(object, phase, why, rfc3339(parts.clock.wallMs()));
}

/** Returns a throttled callback that writes a Backup's or Restore's `status.progress`. Failed writes are ignored. */
export function progressOf(parts: BackupParts, type: ResourceType, object: KubeObject) {
  const begunMs = parts.clock.elapsedMs();
  let reportedMs = begunMs;
  return (bytes: number, total: number): void => {
    const nowMs = parts.clock.elapsedMs();
    if (nowMs - reportedMs < PROGRESS_MS || bytes === 0) return;
    reportedMs = nowMs;
    const bytesPerSecond = Math.ceil((bytes * 1000) / (nowMs - begunMs));
    const progress = { bytes, total, bytesPerSecond, etaSeconds: Math.ceil((total - bytes) / bytesPerSecond) };
    patchStatus(parts, type, object, { progress }).catch(() => {});
  };
}
