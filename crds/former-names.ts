/**
 * The names that fields and kinds had in the first release. This table generates the CRDs' deprecated fields, the
 * admission policies and the reference page, and drives `kubectl quorate upgrade`. Types and controllers use only the
 * current names.
 */
export interface FormerName {
  /** The field's dotted path, with its old name. `[]` stands for each entry of a list, and may occur only once. */
  readonly path: string;
  /** The field's new name, under the same parent. Absent if the field was dropped. */
  readonly now?: string;
  /** If the field changed from a boolean to an enum: the values that `false` and `true` become. */
  readonly values?: readonly [string, string];
  /** If the field changed from a number to a Kubernetes quantity: the unit suffix to append. */
  readonly unit?: string;
  /** For a dropped field: its type, and why it was dropped. */
  readonly dropped?: { readonly type: "integer" | "string" | "object"; readonly because: string };
}

function renamed(parent: string, names: Readonly<Record<string, string>>): FormerName[] {
  return Object.entries(names).map(([was, now]) => ({ path: `${parent}.${was}`, now }));
}

function unreported(path: string, type: "integer" | "string" | "object"): FormerName {
  return { path, dropped: { type, because: "it is not reported" } };
}

const FAILBACK: FormerName = { path: "spec.failback", now: "failback", values: ["Never", "Automatic"] };
const ENFORCEMENT = { now: "enforcement", values: ["Preferred", "Required"] } as const;

/** Renamed and dropped fields, by kind. They are converted in order, so a field precedes its renamed parent. */
export const FORMER_NAMES: Readonly<Record<string, readonly FormerName[]>> = {
  Cluster: [
    ...renamed("spec.quorumOverride", { expiresAt: "expirationTime" }),
    ...renamed("spec.storages[]", { nodes: "nodeNames" }),
    ...renamed("spec.ha", { watchdogSeconds: "watchdogTimeoutSeconds" }),
    ...renamed("status.rollout", { node: "nodeName", startedAt: "startTime" }),
  ],
  ClusterNode: [
    { path: "spec.maintenance", now: "availability", values: ["Active", "Maintenance"] },
    {
      path: "spec.fencing.devices[].secretRef",
      dropped: { type: "object", because: "passwords belong in the Secret quorate-fence-devices" },
    },
    ...renamed("status", { stateSince: "lastTransitionTime" }),
    ...renamed("status.usage", { measuredAt: "measurementTime" }),
    ...renamed("status.lrm", { since: "lastTransitionTime" }),
    ...renamed("status.corosync.lastLoad", { at: "loadTime" }),
    ...renamed("status.agent", { lastSeen: "lastSeenTime" }),
    ...renamed("status.fence.lastFence", { at: "fenceTime" }),
  ],
  Guest: [
    ...renamed("spec", { nodeName: "initialNodeName" }),
    ...renamed("spec.volumes[]", { storage: "storageName" }),
    ...renamed("status", { node: "lastNodeName", startedAt: "startTime" }),
    unreported("status.usage", "object"),
    unreported("status.volumes[].dataset", "string"),
    unreported("status.volumes[].guid", "string"),
    unreported("status.volumes[].sizeBytes", "integer"),
  ],
  HAResource: [
    ...renamed("spec", { group: "groupName", maxRestart: "maxRestarts", maxRelocate: "maxRelocations" }),
    FAILBACK,
    ...renamed("status", { node: "nodeName", target: "targetNodeName", home: "homeNodeName" }),
    ...renamed("status", { since: "lastTransitionTime" }),
    ...renamed("status.command", { target: "targetNodeName" }),
    ...renamed("status.result", { finishedAt: "completionTime" }),
    ...renamed("status.attempts", { triedNodes: "triedNodeNames" }),
    ...renamed("status.lastFailover", { from: "sourceNodeName", to: "targetNodeName" }),
    ...renamed("status.lastFailover", { cutAt: "cutTime", fencedAt: "fenceTime", startedAt: "startTime" }),
  ],
  HAGroup: [{ path: "spec.restricted", ...ENFORCEMENT }, FAILBACK, ...renamed("status", { resources: "guests" })],
  HARule: [
    ...renamed("spec.nodeAffinity", { resources: "guestNames" }),
    { path: "spec.nodeAffinity.strict", ...ENFORCEMENT },
    ...renamed("spec.resourceAffinity", { resources: "guestNames" }),
    ...renamed("spec", { resourceAffinity: "guestAffinity" }),
  ],
  ReplicationJob: [
    ...renamed("spec", { guest: "guestName", target: "targetNodeName" }),
    { path: "spec.rateMBps", now: "bandwidth", unit: "M" },
    { path: "spec.number", dropped: { type: "integer", because: "the id of a job follows from its guest and target" } },
    ...renamed("status", { source: "sourceNodeName", target: "targetNodeName" }),
    ...renamed("status", { lastTry: "lastAttemptTime", lastSync: "lastSyncTime", nextSync: "nextSyncTime" }),
    ...renamed("status.lastRun", { startedAt: "startTime", finishedAt: "completionTime" }),
    ...renamed("status.snapshot", { time: "creationTime" }),
    ...renamed("status.copies[]", { node: "nodeName", snapshot: "snapshotName", time: "creationTime" }),
  ],
  Migration: [
    ...renamed("spec", { guest: "guestName", target: "targetNodeName" }),
    ...renamed("status", { source: "sourceNodeName", startedAt: "startTime", finishedAt: "completionTime" }),
    unreported("status.reason", "string"),
    unreported("status.message", "string"),
  ],
};

/** Kind -> its earlier kubectl short name, which the CRD still accepts. */
export const FORMER_SHORT_NAMES: Readonly<Record<string, string>> = {
  HAGroup: "hag",
  HAResource: "har",
  ReplicationJob: "rj",
  Migration: "mig",
};

/**
 * The field manager of `kubectl quorate upgrade`. Only it may update objects that still have deprecated field names.
 */
export const UPGRADE_MANAGER = "quorate-upgrade";

/** Splits a path into the parent's segments, with `[]` as its own segment, and the former field name. */
export function placeOf({ path }: FormerName): { parent: string[]; was: string } {
  const steps = path.replace("[]", ".[]").split(".");
  return { parent: steps.slice(0, -1), was: steps.at(-1) ?? "" };
}

/** Whether only the field's values changed, and not its name. */
export function keepsName(former: FormerName): boolean {
  return placeOf(former).was === former.now;
}

/** The advice that ends a field's deprecation message, such as "write nodeName". */
export function remedyOf({ now, values, unit, dropped }: FormerName): string {
  if (dropped !== undefined) return `remove it: ${dropped.because}`;
  if (values !== undefined) return `write ${now}: ${values[1]} for true, and ${now}: ${values[0]} for false`;
  return unit === undefined ? `write ${now}` : `write ${now}, with the unit ${unit} after the number`;
}
