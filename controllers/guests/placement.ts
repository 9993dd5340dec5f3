/** Chooses the node of a guest that never had one. Pure. */
import {
  bytesOf,
  type Cluster,
  type ClusterNode,
  type Guest,
  type HAGroup,
  type HAResource,
  type HARule,
  isLeaving,
  type ResolvedGroup,
  type ResolvedRule,
  resolveGroup,
  resolveRule,
  whyNotStartable,
} from "../../crds/index.ts";
import { lowest } from "../ranking.ts";

/** What the choice depends on, of one namespace. */
export interface Neighbourhood {
  readonly cluster: Cluster;
  readonly nodes: readonly ClusterNode[];
  readonly guests: readonly Guest[];
  readonly resources: readonly HAResource[];
  readonly groups: readonly HAGroup[];
  readonly rules: readonly HARule[];
}

/** Its rules and groups say everything by name. */
interface Resolved extends Omit<Neighbourhood, "groups" | "rules"> {
  readonly groups: readonly ResolvedGroup[];
  readonly rules: readonly ResolvedRule[];
}

/** Why a guest has no node yet, and what to do. */
export interface Obstacle {
  readonly reason: "InitialNodeNotPossible" | "NoNodeFits";
  readonly message: string;
}

/**
 * The node where a new guest is made. The wish of its user counts, or nothing: a wish that cannot be met is an obstacle, never another node.
 * Without a wish it is the best node that can have the guest: apart from those that it must stay apart from, preferred by its group or rules, with
 * those that it belongs to, with the least load, the first by name.
 */
export function placeNew(guest: Guest, among: Neighbourhood): string | Obstacle {
  const { initialNodeName: wish } = guest.spec;
  const groups = among.groups.map((group) => resolveGroup(group, among));
  const around = { ...among, groups, rules: among.rules.map((rule) => resolveRule(rule, among)) };
  const preferences = preferencesOf(guest, around);
  const nodes = around.nodes.map((node) => ({
    name: node.metadata.name,
    obstacle: obstacleAt(node, guest, preferences, around),
    node,
  }));
  if (wish !== undefined) {
    const wished = nodes.find(({ name }) => name === wish);
    if (wished !== undefined && wished.obstacle === undefined) return wish;
    const why = wished === undefined ? "is no ClusterNode of this namespace" : wished.obstacle;
    const message = `"${wish}", where spec.initialNodeName wants it to be made, ${why}; it waits for that node. To have it made elsewhere, name another one or remove the field`;
    return { reason: "InitialNodeNotPossible", message };
  }
  const fitting = nodes.filter(({ obstacle }) => obstacle === undefined).map(({ node }) => node);
  const best = lowest(
    fitting,
    (node) => rankOf(node, guest, preferences, around),
    ({ metadata }) => metadata.name,
  );
  if (best !== undefined) return best.metadata.name;
  const why = nodes.map(({ name, obstacle }) => `"${name}" ${obstacle}`).join("; ");
  return { reason: "NoNodeFits", message: why === "" ? "there is no ClusterNode; apply one for each host" : why };
}

/** Nodes that its group or a rule names, with their priorities. */
interface Preference {
  readonly source: string;
  readonly isRequired: boolean;
  readonly nodes: ReadonlyMap<string, number>;
}

function preferencesOf({ metadata: { name } }: Guest, { resources, groups, rules }: Resolved): Preference[] {
  const groupName = resources.find(({ metadata }) => metadata.name === name)?.spec.groupName;
  const group = groups.find(({ metadata }) => metadata.name === groupName);
  const affinities = rules.flatMap(({ metadata, spec: { enabled, nodeAffinity } }) =>
    enabled && nodeAffinity?.guestNames.includes(name)
      ? [{ source: `HARule "${metadata.name}"`, ...nodeAffinity }]
      : [],
  );
  return [...(group === undefined ? [] : [{ source: `HAGroup "${groupName}"`, ...group.spec }]), ...affinities].map(
    ({ source, enforcement, nodes }) => ({
      source,
      isRequired: enforcement === "Required",
      nodes: new Map(nodes.map((node) => [node.name, node.priority])),
    }),
  );
}

/** Why the node cannot have the guest now, as the end of a sentence that begins with its name. */
function obstacleAt(
  { metadata, spec, status }: ClusterNode,
  guest: Guest,
  preferences: readonly Preference[],
  { cluster }: Resolved,
): string | undefined {
  const { name } = metadata;
  if (isLeaving({ metadata, spec })) return "is being removed";
  if (spec.availability === "Maintenance") return "is in maintenance";
  if (status?.state !== "Online") return "is not online";
  const forbidding = preferences.find(({ isRequired, nodes }) => isRequired && !nodes.has(name));
  if (forbidding !== undefined) return `is not allowed by ${forbidding.source}`;
  for (const { storageName } of guest.spec.volumes ?? []) {
    const storage = cluster.spec.storages?.find((each) => each.name === storageName);
    if (storage === undefined || storage.nodeNames?.includes(name) === false)
      return `has no storage "${storageName}" (Cluster.spec.storages)`;
  }
  return whyNotStartable(guest, { status });
}

/** The smaller comes first, at the first difference. */
function rankOf(node: ClusterNode, guest: Guest, preferences: readonly Preference[], around: Resolved): number[] {
  const { name } = node.metadata;
  const [priority = 0] = preferences.map(({ nodes }) => nodes.get(name) ?? -1);
  return [
    partnersOn(name, guest, "Apart", around),
    -priority,
    -partnersOn(name, guest, "Together", around),
    loadWith(node, guest, around),
  ];
}

/** How many guests are bound to the node that rules keep together with this one, or apart from it. */
function partnersOn(
  node: string,
  { metadata: { name } }: Guest,
  affinity: "Together" | "Apart",
  { rules, guests }: Resolved,
): number {
  const named = rules.flatMap(({ spec: { enabled, guestAffinity } }) =>
    enabled && guestAffinity?.affinity === affinity && guestAffinity.guestNames.includes(name)
      ? guestAffinity.guestNames
      : [],
  );
  const partners = new Set(named.filter((each) => each !== name));
  return guests.filter(({ metadata, status }) => status?.nodeName === node && partners.has(metadata.name)).length;
}

/** The larger part of the node's CPUs or memory that its guests are defined with, together with this one. A node of unknown size is full. */
function loadWith({ metadata, status }: ClusterNode, guest: Guest, { guests }: Resolved): number {
  const { cpu = 0, memoryBytes = 0 } = status?.capacity ?? {};
  const sizes = [guest, ...guests.filter((each) => each.status?.nodeName === metadata.name)].map(
    ({ spec }) => spec.resources,
  );
  const cpus = sizes.reduce((sum, size) => sum + size.cpu, 0);
  const bytes = sizes.reduce((sum, size) => sum + bytesOf(size.memory), 0);
  return cpu === 0 || memoryBytes === 0 ? Number.POSITIVE_INFINITY : Math.max(cpus / cpu, bytes / memoryBytes);
}
