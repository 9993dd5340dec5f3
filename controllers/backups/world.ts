import {
  type Backup,
  type BackupStore,
  type Finding,
  type Guest,
  inPhase,
  isBackupOf,
  MANAGERS,
  oldestFirst,
  type Restore,
  reachesStore,
} from "../../crds/index.ts";
import { type KubeObject, patch, type ResourceType, rfc3339, type Write } from "../../lib/kube/index.ts";
import type { CacheSnapshot } from "../runtime/index.ts";

export interface World
  extends Pick<
    CacheSnapshot,
    | "clusters"
    | "guests"
    | "inventories"
    | "jobs"
    | "namespace"
    | "backupStores"
    | "backupPolicies"
    | "backups"
    | "guestMirrors"
    | "resources"
  > {
  /** The Backups of each guest, by guest name. */
  readonly backupsOf: ReadonlyMap<string, readonly Backup[]>;
  /** The sorted names of the nodes whose agent is renewing its Lease. */
  readonly alive: readonly string[];
  /** Whether a node is fenced or removed, or its agent has been down for a minute (longer than a restart takes). */
  readonly isLost: (node: string) => boolean;
  readonly wallMs: number;
}

export type Explanation = Pick<Finding, "reason" | "message">;

/** A status patch that fails if the object's resourceVersion has changed, because agents write the same status. */
export function statusPatch(type: ResourceType, { metadata }: KubeObject, status: object): Write {
  const { uid, resourceVersion } = metadata;
  return patch(type, metadata, { metadata: { uid, resourceVersion }, status }, MANAGERS.backups, "status");
}

/** Sets the phase of a Backup or Restore. Returns no write if its status is up to date. */
export function toPhase(
  world: World,
  type: ResourceType,
  object: Backup | Restore,
  phase: string,
  why: Explanation,
  more: { nodeName?: string | undefined; guestName?: string } = {},
): Write[] {
  const { status } = object;
  const isSame = status?.phase === phase && status.conditions?.[0]?.message === why.message;
  if (isSame && (more.nodeName ?? status.nodeName) === status.nodeName) return [];
  return [statusPatch(type, object, { ...inPhase(object, phase, why, rfc3339(world.wallMs)), ...more })];
}

export function backupsOf(world: World, guest: Guest): Backup[] {
  return (world.backupsOf.get(guest.metadata.name) ?? []).filter((each) => isBackupOf(each, guest));
}

export function storeNamed({ backupStores }: World, name: string): BackupStore | undefined {
  return backupStores.find(({ metadata }) => metadata.name === name);
}

export function nodesOf({ alive }: World, store: BackupStore): string[] {
  return alive.filter((node) => reachesStore(node, store));
}

export function timeOf({ metadata, status }: Backup): number {
  return Date.parse(status?.dataTime ?? metadata.creationTimestamp ?? "");
}

export function newest({ wallMs }: World, backups: readonly Backup[]): Backup | undefined {
  return oldestFirst(backups, timeOf, wallMs).at(-1);
}
