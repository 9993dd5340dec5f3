/**
 * Converts the objects that are stored with former names. An admission policy refuses all other writes to such an
 * object until its conversion is complete, so an interrupted run can be repeated.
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

/** The conversion order. Guests and ReplicationJobs precede HAResources, because HA decisions depend on them. */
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
/** The schema's length limit for a line of a job's log. Unconverted objects may have longer lines. */
const LOG_LINE = 300;
const AS_UPGRADE = { fieldManager: UPGRADE_MANAGER };

/** The objects that need conversion, in conversion order. @param namespace undefined means all namespaces */
export async function findUnconverted(api: Api, namespace: string | undefined): Promise<Unconverted[]> {
  const found: Unconverted[] = [];
  for (const type of ORDER as readonly ResourceType<Stored>[]) {
    const { items } = await api.list(type, { namespace });
    found.push(...items.map((object) => ({ type, object, edits: editsOf(object) })));
  }
  return found.filter(({ object, edits }) => edits.length > 0 || isHalfDone(object));
}

/** @throws ApiError when the API server refuses the converted object */
export async function convertStored(api: Api, { type, object, edits }: Unconverted): Promise<void> {
  const wanted = converted(object, edits);
  // Write the status first, because a guest's node binding is copied from its unconverted spec.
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
  // An unconverted Guest has its node binding and vmid in the spec; copy them to the status.
  if (object.kind === "Guest" && object.spec?.nodeName !== undefined)
    wanted.status = { nodeName: object.spec.nodeName, vmid: object.spec.vmid, ...wanted.status };
  if (Array.isArray(wanted.status?.log)) wanted.status.log = wanted.status.log.map((line) => line.slice(0, LOG_LINE));
  return wanted;
}

/** The wanted object, to be written over the revision of `stored`. */
function at(stored: Stored, wanted: Stored): Stored {
  const { annotations } = wanted.metadata;
  return { ...wanted, metadata: { ...stored.metadata, ...(annotations === undefined ? {} : { annotations }) } };
}

/** Completes the conversion by returning each field to its original manager, which could otherwise never remove it. */
async function handOver(api: Api, type: ResourceType<Stored>, stored: Stored, { metadata }: Stored): Promise<void> {
  const entries = (metadata.managedFields ?? [])
    .filter(({ manager }) => manager !== UPGRADE_MANAGER)
    .map((entry) => ({ ...entry, fieldsV1: renamedOwnership(type.kind, entry.fieldsV1 ?? {}) }));
  // `[{}]` clears managedFields; the API server ignores an empty list.
  const managedFields = entries.length > 0 ? entries : [{}];
  await api.replace(type, { ...stored, metadata: { ...stored.metadata, managedFields } }, AS_UPGRADE);
}
