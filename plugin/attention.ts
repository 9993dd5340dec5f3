import { type Condition, findCondition } from "../crds/index.ts";
import { duration } from "./age.ts";
import { type ClusterView, leaseOfNode, type Safeguard } from "./cluster-view.ts";

/** A problem that a person should look at. */
export interface Concern {
  readonly kind: string;
  readonly name: string;
  readonly condition: Condition;
}

/** True is bad. */
const BAD_WHEN_TRUE = new Set([
  "Failed",
  "Error",
  "QuorumOverridden",
  "AddressDrift",
  "StoreWentBack",
  "StorageInUse",
  "Diverged",
]);
/** Either value is normal. */
const NEUTRAL = new Set(["Armed", "WatchdogArmed", "Removable", "Cordoned", "RestartRequired"]);
const SAFEGUARDS = new Set(["BackupStore", "BackupPolicy", "SnapshotPolicy", "FailoverTest"]);
/** Controllers that run have called a silent agent lost long before. */
const UNNOTICED_MS = 30_000;

/** The conditions of all objects that are not as they should be. A summary `Ready` counts only where no other says why. */
export function concerns(view: ClusterView, safeguards: readonly Safeguard[] = []): Concern[] {
  const objects = [
    view.cluster,
    ...view.nodes,
    ...view.guests,
    ...view.resources,
    ...view.groups,
    ...view.rules,
    ...view.jobs,
    ...safeguards.filter((object) => !isSummary(object, safeguards)),
  ];
  return objects.flatMap((object) => {
    const all: readonly Condition[] = object.status?.conditions ?? [];
    const bad = all.filter((one) => isBad(one) && !isNormal(object.kind, one));
    // Ready of a GuestMirror has causes of its own, which matter more than the age of its copy.
    const summary = object.kind === "GuestMirror" ? "Fresh" : "Ready";
    const causes = bad.filter(({ type }) => type !== summary);
    const { kind, metadata } = object;
    return (causes.length > 0 ? causes : bad).map((condition) => ({ kind, name: metadata.name, condition }));
  });
}

/** A Mirror only repeats what its GuestMirrors say, if one of them is not ready. */
function isSummary({ kind, metadata }: Safeguard, all: readonly Safeguard[]): boolean {
  const isUnready = (each: Safeguard) =>
    each.kind === "GuestMirror" &&
    each.status?.mirrorName === metadata.name &&
    findCondition(each, "Ready")?.status !== "True";
  return kind === "Mirror" && all.some(isUnready);
}

/** A warning when nobody keeps the status true, as when the controllers went off with the hosts. It shows by agents that are called ready, and are all silent. */
export function outOfDate(view: ClusterView): string | undefined {
  const silences = view.nodes
    .filter((node) => findCondition(node, "AgentReady")?.status === "True")
    .flatMap(({ metadata }) => leaseOfNode(view, metadata.name)?.spec?.renewTime ?? [])
    .map((time) => view.nowMs - Date.parse(time));
  const silence = Math.min(...silences);
  if (silences.length === 0 || silence < UNNOTICED_MS) return undefined;
  return `the status is out of date: no agent was heard for ${duration(silence)}, and no controller has noticed; look at the hosts, the controllers and your clock`;
}

/** Whether a condition says that something is wrong or not known. */
export function isBad({ type, status }: Pick<Condition, "type" | "status">): boolean {
  if (NEUTRAL.has(type)) return false;
  return BAD_WHEN_TRUE.has(type) ? status !== "False" : status !== "True";
}

/** Conditions that are no problem. A guest may be stopped on purpose, as its HAResource shows. A job to the guest's own node has nothing to do. */
function isNormal(kind: string, { type, status, reason }: Condition): boolean {
  // What has not run yet has not failed.
  if (SAFEGUARDS.has(kind)) return status !== "False" || reason === "Suspended" || reason === "NotRunYet";
  // TopologySound and Fresh say its other reasons.
  if (type === "ToleratesHostLoss") return reason !== "NotEnoughMemory";
  return (kind === "Guest" && reason === "Stopped") || (kind === "ReplicationJob" && reason === "TargetIsSource");
}
