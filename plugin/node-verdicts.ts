import {
  type ClusterNode,
  copyTimes,
  dataTimesOf,
  findCondition,
  type Guest,
  type HAResource,
  isLeaving,
  NOT_CONFIRMED,
  type ResolvedRule,
  UNKNOWN_TIME,
  volumesOf,
  whyNotStartable,
} from "../crds/index.ts";
import { duration } from "./age.ts";
import type { ClusterView } from "./cluster-view.ts";

/** How suitable one node is for one resource. */
export interface NodeVerdict {
  readonly node: string;
  readonly state: string;
  /** The higher, the more preferred; undefined where neither a group nor a rule names the node. */
  readonly priority: number | undefined;
  /** The guest's data there: `here`, `shared`, the age of the copy, `none`, `? old` where a wrong clock stamped it,
   * or "" for a guest without volumes or node. */
  readonly data: string;
  readonly verdict: string;
  /** The guest is there, or could be. */
  readonly possible: boolean;
}

/** The nodes that a resource prefers, and the rule or group that says so. */
export interface Preference {
  /** Such as `group first-two` or `rule near-disk`. */
  readonly from: string;
  readonly priorities: ReadonlyMap<string, number>;
  readonly strict: boolean;
}

/**
 * Each node with the reasons for and against it, from the objects. The controller makes the real decision and also considers the load. This
 * shows only the hard reasons.
 */
export function nodeVerdicts(view: ClusterView, resource: HAResource, guest: Guest | undefined): NodeVerdict[] {
  const preference = preferenceOf(view, resource);
  const best = bestPriority(view, preference);
  return view.nodes.map((node) => {
    const { name } = node.metadata;
    const priority = preference?.priorities.get(name);
    const isHere = (resource.status?.nodeName ?? guest?.status?.nodeName) === name;
    const unfit = guest && whyNotStartable(guest, node);
    const against = objection(view, resource, node, preference) ?? (unfit && `${name} ${unfit}`);
    const data = dataOn(view, guest, name);
    const lacks = guest && lackOf(view, resource, guest, name);
    const verdict = isHere ? here(against) : (against ?? `${rank(priority, best, preference)}${lacks ?? ""}`);
    return {
      node: name,
      state: node.status?.state ?? "not joined",
      priority,
      data,
      verdict,
      possible: against === undefined && (isHere || lacks === undefined),
    };
  });
}

/** A rule in force that names the resource goes before its group. */
export function preferenceOf(view: ClusterView, resource: HAResource): Preference | undefined {
  const { name } = resource.metadata;
  const rule = view.rules.find((one) => isInForce(one) && one.spec.nodeAffinity?.guestNames.includes(name));
  const affinity = rule?.spec.nodeAffinity;
  if (rule !== undefined && affinity !== undefined) {
    return {
      from: `rule ${rule.metadata.name}`,
      priorities: prioritiesOf(affinity.nodes),
      strict: affinity.enforcement === "Required",
    };
  }
  const group = view.groups.find(({ metadata }) => metadata.name === resource.spec.groupName);
  return group === undefined
    ? undefined
    : {
        from: `group ${group.metadata.name}`,
        priorities: prioritiesOf(group.spec.nodes),
        strict: group.spec.enforcement === "Required",
      };
}

/** Wanted, and not found impossible by the controller. One whose nodes do not exist holds all the same. */
export function isInForce(rule: ResolvedRule): boolean {
  const ready = findCondition(rule, "Ready");
  return rule.spec.enabled && (ready?.status !== "False" || ready.reason === "NodeNotFound");
}

function prioritiesOf(nodes: readonly { name: string; priority: number }[]): Map<string, number> {
  return new Map(nodes.map(({ name, priority }) => [name, priority]));
}

/** The highest priority of which a node can take guests. */
function bestPriority(view: ClusterView, preference: Preference | undefined): number | undefined {
  const usable = view.nodes
    .filter((node) => unusable(node) === undefined)
    .map(({ metadata }) => preference?.priorities.get(metadata.name))
    .filter((priority) => priority !== undefined);
  return usable.length === 0 ? undefined : Math.max(...usable);
}

function here(against: string | undefined): string {
  return against === undefined ? "it is here" : `it is here, but ${against}`;
}

function rank(priority: number | undefined, best: number | undefined, preference: Preference | undefined): string {
  if (preference === undefined) return "possible";
  if (priority === undefined)
    return best === undefined
      ? `possible: no node of ${preference.from} can take it`
      : `only when no node of ${preference.from} can take it`;
  return best !== undefined && priority < best ? `possible when no node of priority ${best} can take it` : "possible";
}

function objection(
  view: ClusterView,
  resource: HAResource,
  node: ClusterNode,
  preference: Preference | undefined,
): string | undefined {
  const { name } = node.metadata;
  const { triedNodeNames = [], crashed } = resource.status?.attempts ?? {};
  const failed = crashed ? "it failed here" : "it did not start here";
  return (
    unusable(node) ??
    (preference?.strict === true && !preference.priorities.has(name)
      ? `${preference.from} allows its own nodes only`
      : undefined) ??
    apartFrom(view, resource.metadata.name, name) ??
    (triedNodeNames.includes(name) ? failed : undefined)
  );
}

/** Why a node takes no guest at all. */
function unusable(node: ClusterNode): string | undefined {
  const { name } = node.metadata;
  const state = node.status?.state;
  if (state === undefined) return `${name} has not joined yet`;
  if (isLeaving(node)) return `${name} leaves the cluster`;
  if (state === "Maintenance" || node.spec.availability === "Maintenance") return `${name} is in maintenance`;
  if (state !== "Online") return `${name} is ${state}`;
  const ready = findCondition(node, "AgentReady");
  return ready?.status === "False" ? `the agent of ${name} is not ready (${ready.reason})` : undefined;
}

/** Why HA does not recover the guest there. Its own node, while it is online, can send the data. */
function lackOf(view: ClusterView, resource: HAResource, guest: Guest, node: string): string | undefined {
  const missing = volumesOf(guest).find(({ storageName: storage }) => {
    const nodes = view.cluster.spec.storages?.find(({ name }) => name === storage)?.nodeNames;
    return nodes !== undefined && !nodes.includes(node);
  });
  if (missing !== undefined) return `; without storage ${missing.storageName} it cannot start there`;
  if (dataOn(view, guest, node).startsWith("none")) return "; without a copy of its data it cannot start there";
  const jobs = view.jobs.filter(({ spec }) => spec.guestName === guest.metadata.name);
  const time = dataTimesOf(guest, view.cluster, jobs, view.nowMs)(node) ?? 0;
  if (time === 0) return "; a volume is not replicated, so it cannot start there";
  // The age of data counts until their node was lost.
  const ready = findCondition(guest, "Ready");
  const until = ready?.reason === NOT_CONFIRMED ? Date.parse(ready.lastTransitionTime) : view.nowMs;
  const { maxDataAgeSeconds = Infinity } = resource.spec;
  return until - time > maxDataAgeSeconds * 1000
    ? "; its copy is older than maxDataAgeSeconds, so only with your consent"
    : undefined;
}

function apartFrom(view: ClusterView, resource: string, node: string): string | undefined {
  for (const rule of view.rules) {
    const { guestAffinity } = rule.spec;
    if (guestAffinity?.affinity !== "Apart" || !isInForce(rule) || !guestAffinity.guestNames.includes(resource))
      continue;
    const there = view.resources.find(
      ({ metadata, status }) =>
        metadata.name !== resource &&
        guestAffinity.guestNames.includes(metadata.name) &&
        (status?.nodeName === node || status?.targetNodeName === node),
    );
    if (there !== undefined) return `rule ${rule.metadata.name} keeps it apart from ${there.metadata.name}`;
  }
  return undefined;
}

/** The node with the newest data of a guest: where it runs, or ran last. Undefined: it has no volumes, or no node yet. */
export function newestDataOn(guest: Guest | undefined): string | undefined {
  if ((guest?.spec.volumes ?? []).length === 0) return undefined;
  return guest?.status?.lastNodeName ?? guest?.status?.nodeName;
}

/** Where the data of a guest is, with the age of each copy. Undefined: see `newestDataOn`. */
export function whereDataIs(view: ClusterView, guest: Guest | undefined): string | undefined {
  const newest = newestDataOn(guest);
  if (newest === undefined) return undefined;
  const others = view.nodes.map(({ metadata: { name } }) => ({ name, data: dataOn(view, guest, name) }));
  if (others.some(({ data }) => data === "shared")) return "on a shared storage";
  const copies = others.filter(({ data }) => data.endsWith(" old")).map(({ name, data }) => `${name} (${data})`);
  return `newest on ${newest}; ${copies.length === 0 ? "no copy elsewhere" : `copies on ${copies.join(", ")}`}`;
}

function dataOn(view: ClusterView, guest: Guest | undefined, node: string): string {
  const newest = newestDataOn(guest);
  if (guest === undefined || newest === undefined) return "";
  const volumes = guest.spec.volumes ?? [];
  if (newest === node) return "here";
  const storages = view.cluster.spec.storages ?? [];
  if (volumes.every(({ storageName: storage }) => storages.find(({ name }) => name === storage)?.shared === true))
    return "shared";
  const jobs = view.jobs.filter(({ spec }) => spec.guestName === guest.metadata.name);
  const copyTime = copyTimes(jobs, view.nowMs).get(node);
  if (copyTime === UNKNOWN_TIME) return "? old";
  if (copyTime !== undefined) return `${duration(view.nowMs - copyTime)} old`;
  return jobs.some(({ spec, status }) => (status?.targetNodeName ?? spec.targetNodeName) === node)
    ? "none yet"
    : "none";
}
