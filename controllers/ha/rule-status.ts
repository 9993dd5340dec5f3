import {
  guestsOfRule,
  type HAGroupStatus,
  type HAResource,
  type HARuleStatus,
  type NodePriority,
  type ResolvedGroup,
  type ResolvedRule,
  resolveRule,
} from "../../crds/index.ts";
import { named } from "../../lib/named.ts";
import { conditionsOf, type Finding } from "../conditions.ts";
import { listed } from "../counted.ts";
import type { ClusterObjects } from "./objects.ts";
import { DROP_REASONS, type DroppedRule } from "./step/index.ts";

/** An HARule's status: the guests that it applies to, or why it is not enforced, with the remedy. */
export function ruleStatus(
  rule: ResolvedRule,
  objects: ClusterObjects,
  dropped: readonly DroppedRule[],
  wall: string,
): HARuleStatus {
  const { generation } = rule.metadata;
  return {
    ...(generation === undefined ? {} : { observedGeneration: generation }),
    conditions: conditionsOf([ruleFinding(rule, objects, dropped)], rule.status?.conditions, generation, wall),
  };
}

function ruleFinding(rule: ResolvedRule, objects: ClusterObjects, dropped: readonly DroppedRule[]): Finding {
  const type = "Ready";
  const { name } = rule.metadata;
  if (!rule.spec.enabled) {
    const message = "spec.enabled is false; set it to true to put the rule in force";
    return { type, status: "False", reason: "Disabled", message };
  }
  const own = dropped.filter((entry) => entry.rule === name);
  const [first] = own;
  if (first !== undefined) {
    const ways = [...new Set(own.map(({ reason }) => DROP_REASONS[reason].wayOut))];
    const causes = [...new Set(own.map(({ reason }) => DROP_REASONS[reason].says))];
    const others = conflicting(rule, objects, dropped);
    const against = others.length === 0 ? "" : ` (see HARule ${listed(others)})`;
    return {
      type,
      status: "False",
      reason: DROP_REASONS[first.reason].reason,
      message: `not in force: ${causes.join("; ")}${against}. ${sentence(ways.join(", or "))}`,
    };
  }
  const resources = guestsOfRule(rule);
  const guests = new Set(objects.resources.map(({ metadata }) => metadata.name));
  const known = resources.filter((resource) => guests.has(resource));
  const unknown = unknownNames(rule, objects);
  const needed = rule.spec.nodeAffinity === undefined ? 2 : 1;
  if (known.length < needed) {
    const why = unknown.length > 0 ? unknown.join("; ") : "its guestSelector matches no guest under HA";
    return { type, status: "False", reason: "ResourcesNotFound", message: `it applies to no guest yet: ${why}` };
  }
  if (hasNoNode(rule, objects))
    return {
      type,
      status: "False",
      reason: "NodeNotFound",
      message: `${meaning(rule, known, objects)}; ${unknown.join("; ")}`,
    };
  return {
    type,
    status: "True",
    reason: unknown.length === 0 ? "InForce" : "UnknownNames",
    message: `${meaning(rule, known, objects)}${unknown.length === 0 ? "" : `; ${unknown.join("; ")}`}`,
  };
}

/** An HAGroup's status: its nodes, the guests that use it, and any nodes that do not exist. */
export function groupStatus(group: ResolvedGroup, objects: ClusterObjects, wall: string): HAGroupStatus {
  const { generation, name } = group.metadata;
  const users = objects.resources.filter(({ spec }) => spec.groupName === name).map(({ metadata }) => metadata.name);
  const { nodes } = group.spec;
  const problems = nodeProblems(nodes, "spec", objects);
  const others = nodes.some((node) => isThere(node, objects)) ? "the other nodes count" : withoutNodes(group);
  const usedBy = users.length === 0 ? "no HAResource uses it (spec.groupName)" : `used by ${listed(users)}`;
  const finding: Finding =
    problems.length === 0
      ? { type: "Ready", status: "True", reason: "NodesExist", message: `${priorities(nodes)}; ${usedBy}` }
      : {
          type: "Ready",
          status: "False",
          reason: "NodeNotFound",
          message: `${problems.join("; ")}; ${others}; ${usedBy}`,
        };
  return {
    ...(generation === undefined ? {} : { observedGeneration: generation }),
    guests: users.length,
    conditions: conditionsOf([finding], group.status?.conditions, generation, wall),
  };
}

function withoutNodes({ spec }: ResolvedGroup): string {
  return spec.enforcement === "Required"
    ? "no other node is in the group, and its enforcement is Required: its guests may run nowhere"
    : "no other node is in the group: its guests may run anywhere";
}

function hasNoNode({ spec: { nodeAffinity } }: ResolvedRule, objects: ClusterObjects): boolean {
  return nodeAffinity !== undefined && !nodeAffinity.nodes.some((node) => isThere(node, objects));
}

function meaning(rule: ResolvedRule, known: readonly string[], objects: ClusterObjects): string {
  const { nodeAffinity, guestAffinity, spread } = rule.spec;
  if (nodeAffinity !== undefined) {
    const nodes = nodeAffinity.nodes.filter((node) => isThere(node, objects));
    if (nodes.length === 0)
      return nodeAffinity.enforcement === "Required"
        ? `${listed(known)} may run nowhere, because the rule is strict and none of its nodes exists`
        : `${listed(known)} may run anywhere, because none of the rule's nodes exists`;
    return `in force: ${listed(known)} ${nodeAffinity.enforcement === "Required" ? "run only on" : "prefer"} ${priorities(nodes)}`;
  }
  if (spread !== undefined)
    return `in force: ${listed(known)} are spread over ${placesIn(spread.topologyKey, objects)}`;
  const how = guestAffinity?.affinity === "Together" ? "run on one node" : "run on different nodes";
  return `in force: ${listed(known)} ${how}`;
}

function placesIn(topologyKey: string | undefined, { nodes }: ClusterObjects): string {
  if (topologyKey === undefined) return "all nodes";
  const values = nodes.map(({ metadata }) => named(metadata.labels ?? {}, topologyKey));
  const known = [...new Set(values.filter((value) => value !== undefined))].sort();
  const without = nodes.filter((_, i) => values[i] === undefined).map(({ metadata }) => metadata.name);
  const rest = without.length === 0 ? "" : `, and the nodes without this label: ${listed(without)}`;
  return `label ${topologyKey}: ${listed(known)}${rest}`;
}

function unknownNames(rule: ResolvedRule, objects: ClusterObjects): string[] {
  const names = new Set(objects.resources.map(({ metadata }: HAResource) => metadata.name));
  const resources = guestsOfRule(rule).filter((name) => !names.has(name));
  const { nodeAffinity, guestAffinity } = rule.spec;
  const field = `spec.${nodeAffinity ? "nodeAffinity" : guestAffinity ? "guestAffinity" : "spread"}`;
  return [
    ...(resources.length === 0
      ? []
      : [`no HAResource ${listed(resources)} in this namespace: apply it, or remove it from ${field}.guestNames`]),
    ...(nodeAffinity === undefined ? [] : nodeProblems(nodeAffinity.nodes, field, objects)),
  ];
}

/** Messages for an HARule or HAGroup that refers to missing nodes. `field` is the path of the parent of `nodes`. */
function nodeProblems(nodes: readonly NodePriority[], field: string, objects: ClusterObjects): string[] {
  if (nodes.length === 0) return [`${field}.nodeSelectors match no ClusterNode in this namespace`];
  const missing = nodes.filter((node) => !isThere(node, objects)).map(({ name }) => name);
  if (missing.length === 0) return [];
  return [`no ClusterNode ${listed(missing)} in this namespace: apply it, or remove it from ${field}.nodes`];
}

function isThere({ name }: NodePriority, { nodes }: ClusterObjects): boolean {
  return nodes.some(({ metadata }) => metadata.name === name);
}

/** The likely conflicts of a rejected HARule: the other rejected HARules that share a guest with it. */
function conflicting(rule: ResolvedRule, objects: ClusterObjects, dropped: readonly DroppedRule[]): string[] {
  const gone = new Set(dropped.map((entry) => entry.rule));
  const resources = new Set(guestsOfRule(rule));
  return objects.rules
    .filter(({ metadata }) => metadata.name !== rule.metadata.name && gone.has(metadata.name))
    .filter((other) => guestsOfRule(resolveRule(other, objects)).some((resource) => resources.has(resource)))
    .map(({ metadata }) => metadata.name);
}

function priorities(nodes: readonly NodePriority[]): string {
  const several = new Set(nodes.map(({ priority }) => priority)).size > 1;
  return [...nodes]
    .sort((a, b) => b.priority - a.priority || (a.name < b.name ? -1 : 1))
    .map(({ name, priority }) => (several ? `${name} (${priority})` : name))
    .join(", ");
}

function sentence(text: string): string {
  return `${text.charAt(0).toUpperCase()}${text.slice(1)}.`;
}
