/** What an export of a cluster contains. `kubectl quorate export` and the agents' backups both use it. Pure. */

import {
  FENCE_DEVICES_SECRET,
  POLICY_SETTINGS_ANNOTATION,
  PROVISIONED_ANNOTATION,
  RETIRE_AUTHORITY_ANNOTATION,
  UNSELECTED_ANNOTATION,
  USED_VMIDS_ANNOTATION,
} from "../names.ts";
import type { KubeObject, ResourceType } from "../resource.ts";
import { type ClusterNode, type Kinds, PLURALS } from "../types.ts";
import { EXPORTED_UID_ANNOTATION } from "./adoption.ts";
import { exportedStateOf, ORIGINAL_UID_ANNOTATION, RESTORE_ANNOTATION, stableUid } from "./backups.ts";
import { hadDisks } from "./guest-disks.ts";
import { INSTANCE_ID_ANNOTATION, MIRROR_ANNOTATION, MIRROR_ENDED_ANNOTATION } from "./mirrors.ts";
import { placedSpec } from "./placed-spec.ts";
import { DRILL_LABEL } from "./snapshots.ts";
import { toYaml } from "./yaml.ts";

/** An object as `kubectl apply` takes it. */
export interface ExportedObject {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: Pick<KubeObject["metadata"], "name" | "namespace" | "labels" | "annotations">;
  readonly spec?: object;
}

export interface Reference {
  readonly kind: "Secret" | "ConfigMap";
  readonly name: string;
}

/** Returns an object's spec to export and the annotations to add, or undefined to leave the object out. */
type Rule<T> = (object: T) => { spec: object; annotations?: Record<string, string> } | undefined;

const unchanged = ({ spec }: { spec: object }) => ({ spec });

/**
 * How each kind is exported, in output order. Referenced objects come first. The Cluster is last, so that when the
 * export is applied, it cannot take control of the hosts before all its Guests exist.
 */
const RULES: { readonly [Kind in keyof Kinds]: Rule<Kinds[Kind]> | "Recreated" | "OneShot" } = {
  // Do not export a node under forced removal (`spec.detach`): applying the export later could wipe a running host.
  ClusterNode: ({ spec }) => (spec.detach === undefined ? { spec } : undefined),
  GuestImage: unchanged,
  GuestTemplate: unchanged,
  BackupStore: (store) => ({ spec: store.spec, annotations: exportedStateOf(store) }),
  ClusterPeer: unchanged,
  GuestMirror: unchanged,
  Guest: (guest) => {
    const [{ metadata }, spec] = [guest, placedSpec(guest)];
    if (metadata.labels?.[DRILL_LABEL] !== undefined) return undefined;
    const identity = { [ORIGINAL_UID_ANNOTATION]: stableUid(guest) };
    if (!hadDisks(guest)) return { spec, annotations: identity };
    const provisioned = metadata.annotations?.[PROVISIONED_ANNOTATION] ?? "true";
    const { source, ...withoutSource } = spec;
    return {
      // Keep `spec.source.importedFrom`. Without it, the recreated Guest could start from outdated replicas that its
      // previous hypervisor left behind.
      spec: source?.importedFrom === undefined ? withoutSource : spec,
      annotations: {
        ...identity,
        [PROVISIONED_ANNOTATION]: provisioned,
        [EXPORTED_UID_ANNOTATION]: metadata.uid ?? "",
      },
    };
  },
  HAGroup: unchanged,
  // HAResources and ReplicationJobs are exported even if a policy created them, because the policy does not record
  // which guests are stopped, or which nodes have copies.
  HAResource: unchanged,
  ReplicationJob: ({ metadata, spec: { runNow: _, setAsideOnNodeName: _consent, ...spec } }) =>
    metadata.annotations?.[UNSELECTED_ANNOTATION] === undefined ? { spec } : undefined,
  HARule: unchanged,
  HAPolicy: unchanged,
  ReplicationPolicy: unchanged,
  SnapshotPolicy: unchanged,
  BackupPolicy: unchanged,
  Mirror: ({ spec: { runNow: _, setAside: _consent, ...spec } }) => ({ spec }),
  // Omit a FailoverTest without a schedule, because applying the export would run it again.
  FailoverTest: ({ spec: { runNow: _, ...spec } }) => (spec.schedule === undefined ? undefined : { spec }),
  Cluster: (cluster) => {
    const { quorumOverride: _, ...spec } = cluster.spec;
    return { spec, annotations: { [ORIGINAL_UID_ANNOTATION]: stableUid(cluster) } };
  },
  // Not exported: agents recreate these kinds from storage, and applying one could take a new snapshot or backup.
  GuestSnapshot: "Recreated",
  Backup: "Recreated",
  RecoveryPoint: "Recreated",
  DiskInventory: "Recreated",
  Migration: "OneShot",
  Restore: "OneShot",
  Promotion: "OneShot",
  ConsoleSession: "OneShot",
};

/** The annotations of Quorate that are exported. Others are requests or confirmations, which must not be replayed. */
const LASTING_ANNOTATIONS: ReadonlySet<string> = new Set([
  "quorate.dev/notes",
  "quorate.dev/corosync-sched-rr",
  "quorate.dev/corosync-tuning",
  INSTANCE_ID_ANNOTATION,
  MIRROR_ANNOTATION,
  MIRROR_ENDED_ANNOTATION,
  POLICY_SETTINGS_ANNOTATION,
  RESTORE_ANNOTATION,
  RETIRE_AUTHORITY_ANNOTATION,
  USED_VMIDS_ANNOTATION,
]);

const EXPORTED_TYPES: readonly ResourceType[] = Object.entries(RULES)
  .filter(([, rule]) => typeof rule === "function")
  .map(([kind]) => ({
    apiVersion: "quorate.dev/v1alpha1",
    kind,
    plural: PLURALS[kind as keyof Kinds],
    namespaced: true,
  }));

/** Collects a cluster's objects for an export. `list` must return the namespace's objects of one kind. */
export async function exportObjects(
  list: (type: ResourceType) => Promise<readonly KubeObject[]>,
): Promise<ExportedObject[]> {
  const exported: ExportedObject[] = [];
  for (const type of EXPORTED_TYPES) {
    const rule = RULES[type.kind as keyof Kinds] as Rule<KubeObject>;
    const objects = (await list(type)).filter(({ metadata }) => metadata.deletionTimestamp === undefined);
    for (const object of objects.toSorted((a, b) => (a.metadata.name < b.metadata.name ? -1 : 1))) {
      const { spec, annotations } = rule(object) ?? {};
      if (spec !== undefined) exported.push({ ...headOf(type, object, annotations), spec });
    }
  }
  return exported;
}

/** The kind and metadata of an exported object, without what the API server, kubectl and the controllers have added. */
export function headOf(
  { apiVersion, kind }: Pick<ResourceType, "apiVersion" | "kind">,
  { metadata: { name, namespace = "", labels, annotations: present = {} } }: KubeObject,
  added: Record<string, string> = {},
): ExportedObject {
  const lasting = Object.entries(present).filter(([key]) =>
    key.startsWith("quorate.dev/")
      ? LASTING_ANNOTATIONS.has(key)
      : key !== "kubectl.kubernetes.io/last-applied-configuration",
  );
  const annotations = { ...Object.fromEntries(lasting), ...added };
  const hasAnnotations = Object.keys(annotations).length > 0;
  return {
    apiVersion,
    kind,
    metadata: { name, namespace, ...(labels && { labels }), ...(hasAnnotations && { annotations }) },
  };
}

/** The Secrets and ConfigMaps of the namespace that these objects need. */
export function referencesOf(objects: readonly ExportedObject[]): Reference[] {
  const found = new Map<string, Reference>();
  const add = (kind: Reference["kind"], name: string) => found.set(`${kind}/${name}`, { kind, name });
  const search = (value: unknown): void => {
    for (const [key, each] of typeof value === "object" && value !== null ? Object.entries(value) : []) {
      // `takenSpec` only records a GuestTemplate as it was once applied, so the Secrets that it names are not needed.
      if (key === "takenSpec") continue;
      if (key === "secretName" && typeof each === "string") add("Secret", each);
      else if (key === "configMapName" && typeof each === "string") add("ConfigMap", each);
      else search(each);
    }
  };
  for (const { kind, spec } of objects) {
    search(spec);
    const devices = kind === "ClusterNode" ? (spec as ClusterNode["spec"]).fencing?.devices : undefined;
    if ((devices ?? []).length > 0) add("Secret", FENCE_DEVICES_SECRET);
  }
  return [...found].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, reference]) => reference);
}

/** The Secrets and ConfigMaps that the exported objects need but do not include, as `Secret/name`. */
export function missingReferences(objects: readonly ExportedObject[]): string[] {
  return referencesOf(objects)
    .filter((needed) => !objects.some(({ kind, metadata }) => kind === needed.kind && metadata.name === needed.name))
    .map(({ kind, name }) => `${kind}/${name}`);
}

/** Renders an export as YAML, with a leading comment that lists the Secrets and ConfigMaps that it lacks. */
export function exportText(objects: readonly ExportedObject[]): string {
  const needs = missingReferences(objects).map((reference) => `# Needs ${reference}\n`);
  const documents = objects.map((object) => `---\n${toYaml(object)}`);
  return ["# An export of Quorate. See docs/how-to/disaster-recovery.md.\n", ...needs, ...documents].join("");
}
