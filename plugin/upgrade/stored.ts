/**
 * Converts objects on the API server that have the field names of an earlier release. An admission policy refuses all
 * other writes to such an object until it is fully converted, so an interrupted upgrade can be repeated.
 */
import {
  CLUSTER_NODES,
  CLUSTERS,
  GUESTS,
  HA_GROUPS,
  HA_RESOURCES,
  HA_RULES,
  MIGRATIONS,
  REPLICATION_JOBS,
  UPGRADE_MANAGER,
} from "../../crds/index.ts";
import type { KubeApi, KubeObject, ObjectMeta, ResourceType } from "../../lib/kube/index.ts";
import { type Data, type Edit, edited, editsOf, renamedOwnership } from "./names.ts";

type Api = Pick<KubeApi, "list" | "replace">;

interface Stored extends KubeObject {
  metadata: ObjectMeta & { managedFields?: { manager?: string; fieldsV1?: Data }[] };
  spec?: Data;
  status?: Data;
}

export interface Unconverted {
  readonly type: ResourceType<Stored>;
  readonly object: Stored;
  readonly edits: readonly Edit[];
}

/** The order of converting kinds. HAResources come late, so that the CRM acts only on converted guests and rules. */
const ORDER: readonly ResourceType[] = [
  GUESTS,
  REPLICATION_JOBS,
  HA_GROUPS,
  HA_RULES,
  MIGRATIONS,
  HA_RESOURCES,
  CLUSTER_NODES,
  CLUSTERS,
];
const LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration";
/** The schema's limit for a line of a ReplicationJob's `status.log`. An earlier release may have stored longer ones. */
const LOG_LINE = 300;
const AS_UPGRADE = { fieldManager: UPGRADE_MANAGER };

/** The objects with outdated field names, in the order for converting them. Without `namespace`, in all namespaces. */
export async function findUnconverted(api: Api, namespace: string | undefined): Promise<Unconverted[]> {
  const found: Unconverted[] = [];
  for (const type of ORDER as readonly ResourceType<Stored>[]) {
    const { items } = await api.list(type, { namespace });
    found.push(...items.map((object) => ({ type, object, edits: editsOf(object) })));
  }
  return found.filter(({ object, edits }) => edits.length > 0 || isHalfDone(object));
}

/** Rewrites one stored object with the current field names. @throws ApiError if the API server refuses it */
export async function convertStored(api: Api, { type, object, edits }: Unconverted): Promise<void> {
  const wanted = converted(object, edits);
  // Write the status before the spec, so that an interruption cannot lose a field that moves from spec to status.
  const written = await api.replace(type, wanted, { ...AS_UPGRADE, subresource: "status" });
  await handOver(api, type, await api.replace(type, at(written, wanted), AS_UPGRADE), wanted);
}

function isHalfDone({ metadata }: Stored): boolean {
  return (metadata.managedFields ?? []).some(({ manager }) => manager === UPGRADE_MANAGER);
}

function converted(object: Stored, edits: readonly Edit[]): Stored {
  const wanted = edited(object, edits);
  const { annotations } = wanted.metadata;
  if (annotations?.[LAST_APPLIED]?.startsWith("{")) {
    const applied: unknown = JSON.parse(annotations[LAST_APPLIED]);
    annotations[LAST_APPLIED] = `${JSON.stringify(edited(applied, editsOf(applied)))}\n`;
  }
  // An earlier release kept a Guest's node and vmid in the spec; copy them to the status.
  if (object.kind === "Guest" && object.spec?.nodeName !== undefined)
    wanted.status = { nodeName: object.spec.nodeName, vmid: object.spec.vmid, ...wanted.status };
  if (Array.isArray(wanted.status?.log)) wanted.status.log = wanted.status.log.map((line) => line.slice(0, LOG_LINE));
  return wanted;
}

/** Prepares `wanted` to replace `stored`, by copying all metadata of `stored` except the annotations. */
function at(stored: Stored, wanted: Stored): Stored {
  const { annotations } = wanted.metadata;
  return { ...wanted, metadata: { ...stored.metadata, ...(annotations === undefined ? {} : { annotations }) } };
}

/**
 * Restores the object's original managedFields, under the new field names. Otherwise the upgrade would own the renamed
 * fields, and a server-side apply by their original manager could never remove them.
 */
async function handOver(api: Api, type: ResourceType<Stored>, stored: Stored, { metadata }: Stored): Promise<void> {
  const entries = (metadata.managedFields ?? [])
    .filter(({ manager }) => manager !== UPGRADE_MANAGER)
    .map((entry) => ({ ...entry, fieldsV1: renamedOwnership(type.kind, entry.fieldsV1 ?? {}) }));
  // `[{}]` clears managedFields; the API server ignores an empty list.
  const managedFields = entries.length > 0 ? entries : [{}];
  await api.replace(type, { ...stored, metadata: { ...stored.metadata, managedFields } }, AS_UPGRADE);
}
