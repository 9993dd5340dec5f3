/**
 * Compiles HARules into lookup tables for placement. A rule that cannot be satisfied is dropped with a reason. Rules
 * that contradict each other are all dropped, so that the result does not depend on their order.
 */
import { named } from "../../../lib/named.ts";
import type { DropReason } from "./drop-reasons.ts";
import type { DroppedRule, Group, Rule } from "./types.ts";

type NodeRule = Extract<Rule, { kind: "prefer-nodes" }>;
type ResourceRule = Extract<Rule, { kind: "keep-together" | "keep-apart" }>;
/** Only a preference: a strict rule per rack would keep guests down while nodes are free. */
export type SpreadRule = Extract<Rule, { kind: "spread" }>;

/** The nodes that a guest may use, with priorities. `strict: false`: all other nodes too, with priority -1. */
export interface NodePreference {
  readonly nodes: Readonly<Record<string, number>>;
  readonly strict: boolean;
  /** Whether the HAGroup moves guests back to a preferred node. If undefined, the HAResource alone decides. */
  readonly failback?: boolean;
}

export interface CompiledRules {
  readonly preference: ReadonlyMap<string, NodePreference>;
  /** Guest -> the guests that must run on the same node, sorted. */
  readonly together: ReadonlyMap<string, readonly string[]>;
  /** Guest -> the guests that must not run on the same node, sorted. */
  readonly apart: ReadonlyMap<string, readonly string[]>;
  /** Guest -> the HARules that spread it and other guests over topology domains. */
  readonly spread: ReadonlyMap<string, readonly SpreadRule[]>;
}

export interface RuleSet {
  readonly dropped: readonly DroppedRule[];
  /** The HARules that were not rejected, plus rules derived from them, whose ids start with `_`. */
  readonly effective: readonly Rule[];
  readonly compiled: CompiledRules;
}

/** Guests that must run on one node: the union of all `Together` HARules that share a guest. */
interface TogetherSet {
  readonly rules: readonly ResourceRule[];
  readonly guests: readonly string[];
}

/**
 * Rejects HARules that cannot be satisfied, and compiles the rest into lookup tables for placement.
 * @param nodeCount the number of nodes, online or not
 * @param groups the HAGroups, which apply only to guests that have no nodeAffinity rule
 * @param groupOf guest -> the name of its HAGroup
 */
export function compileRules(
  rules: readonly Rule[],
  nodeCount: number,
  groups: Readonly<Record<string, Group>> = {},
  groupOf: ReadonlyMap<string, string> = new Map(),
): RuleSet {
  const sorted = [...rules].sort(byId);
  const active = sorted.filter((rule) => rule.disabled !== true);
  const dropped = checkFeasibility(active, nodeCount);
  const gone = new Set(dropped.map((entry) => entry.rule));
  const kept = active.filter((rule) => !gone.has(rule.id));

  const sets = mergeTogether(kept.filter(isTogether));
  const apart = kept.filter(isApart);
  const implied = impliedApart(sets, apart);
  const merged: Rule[] = sets.map((set) => ({ id: setId(set), kind: "keep-together", guests: set.guests }));
  const effective = [
    ...sorted.filter((rule) => rule.disabled === true || (!gone.has(rule.id) && rule.kind !== "keep-together")),
    ...merged,
    ...implied,
  ].sort(byId);
  return {
    dropped,
    effective,
    compiled: {
      preference: compilePreferences(kept.filter(isNodeRule), sets, groups, groupOf),
      together: compilePairs(merged),
      apart: compilePairs([...apart, ...implied]),
      spread: rulesByGuest(kept.filter(isSpread)),
    },
  };
}

/** Lists the HARules that cannot be satisfied. The checks are independent, so their order does not matter. */
function checkFeasibility(rules: readonly Rule[], nodeCount: number): DroppedRule[] {
  const nodeRules = rules.filter(isNodeRule);
  const apart = rules.filter(isApart);
  const sets = mergeTogether(rules.filter(isTogether));
  const spread = rules.filter(isSpread);
  const rulesOf = rulesByGuest(nodeRules);
  return [
    ...oneNodeRuleEach(nodeRules, rulesOf),
    ...atLeastTwoGuests([...rules.filter(isTogether), ...apart, ...spread]),
    ...spread
      .filter((rule) => new Set(Object.values(rule.places)).size < 2)
      .map((rule) => drop(rule, "one-place-only")),
    ...apart.filter((rule) => rule.guests.length > nodeCount).map((rule) => drop(rule, "more-guests-than-nodes")),
    ...notBoth(sets, apart),
    ...onePriorityWithResourceRules(rules.filter(isTogether), apart, rulesOf),
    ...togetherInOneNodeRule(sets, rulesOf),
    ...apartHasEnoughNodes(apart, rulesOf),
  ].sort((a, b) => compare(a.rule, b.rule));
}

function oneNodeRuleEach(
  nodeRules: readonly NodeRule[],
  rulesOf: ReadonlyMap<string, readonly NodeRule[]>,
): DroppedRule[] {
  return nodeRules
    .filter((rule) => rule.guests.some((guest) => (rulesOf.get(guest)?.length ?? 0) > 1))
    .map((rule) => drop(rule, "guest-in-two-node-rules"));
}

function atLeastTwoGuests(rules: readonly (ResourceRule | SpreadRule)[]): DroppedRule[] {
  return rules.filter((rule) => new Set(rule.guests).size < 2).map((rule) => drop(rule, "fewer-than-two-guests"));
}

function notBoth(sets: readonly TogetherSet[], apart: readonly ResourceRule[]): DroppedRule[] {
  const setOf = new Map(sets.flatMap((set) => set.guests.map((guest) => [guest, set] as const)));
  const dropped: DroppedRule[] = [];
  for (const rule of apart) {
    const hit = rule.guests.map((guest) => setOf.get(guest)).filter((set) => set !== undefined);
    for (const set of new Set(hit)) {
      if (hit.filter((other) => other === set).length < 2) continue;
      dropped.push(drop(rule, "contradicts-keep-together"));
      for (const together of set.rules) dropped.push(drop(together, "contradicts-keep-apart"));
    }
  }
  return dropped;
}

/**
 * Guests that must run together or apart cannot also have a nodeAffinity rule with unequal node priorities, so both
 * HARules are rejected. Following the priorities as nodes come and go could separate guests that belong together, or
 * leave too few nodes to keep guests apart.
 */
function onePriorityWithResourceRules(
  together: readonly ResourceRule[],
  apart: readonly ResourceRule[],
  rulesOf: ReadonlyMap<string, readonly NodeRule[]>,
): DroppedRule[] {
  const dropped: DroppedRule[] = [];
  const mixed = new Map<string, NodeRule>();
  for (const rule of [...together, ...apart]) {
    const several = rule.guests
      .flatMap((guest) => rulesOf.get(guest) ?? [])
      .filter((nodeRule) => new Set(Object.values(nodeRule.nodes)).size > 1);
    if (several.length === 0) continue;
    dropped.push(drop(rule, "node-rule-has-several-priorities"));
    for (const nodeRule of several) mixed.set(nodeRule.id, nodeRule);
  }
  return [...dropped, ...[...mixed.values()].map((rule) => drop(rule, "several-priorities-with-resource-rule"))];
}

function togetherInOneNodeRule(
  sets: readonly TogetherSet[],
  rulesOf: ReadonlyMap<string, readonly NodeRule[]>,
): DroppedRule[] {
  const dropped: DroppedRule[] = [];
  for (const set of sets) {
    const nodeRules = new Set(set.guests.flatMap((guest) => rulesOf.get(guest) ?? []));
    if (nodeRules.size < 2) continue;
    for (const rule of set.rules) dropped.push(drop(rule, "together-set-in-several-node-rules"));
    for (const rule of nodeRules) dropped.push(drop(rule, "node-rule-conflicts-within-together-set"));
  }
  return dropped;
}

function apartHasEnoughNodes(
  apart: readonly ResourceRule[],
  rulesOf: ReadonlyMap<string, readonly NodeRule[]>,
): DroppedRule[] {
  const dropped: DroppedRule[] = [];
  for (const rule of apart) {
    const bound = rule.guests.filter((guest) => rulesOf.get(guest)?.some((nodeRule) => nodeRule.strict) === true);
    const nodeRules = new Set(bound.flatMap((guest) => rulesOf.get(guest) ?? []).filter((nodeRule) => nodeRule.strict));
    const allowedNodes = new Set([...nodeRules].flatMap((nodeRule) => Object.keys(nodeRule.nodes)));
    if (bound.length <= allowedNodes.size) continue;
    dropped.push(drop(rule, "apart-set-restricted-to-too-few-nodes"));
    for (const nodeRule of nodeRules) dropped.push(drop(nodeRule, "node-rule-leaves-apart-set-too-few-nodes"));
  }
  return dropped;
}

/** Merges `Together` HARules that share a guest, transitively, by a breadth-first search in the order of rule IDs. */
function mergeTogether(rules: readonly ResourceRule[]): TogetherSet[] {
  const byGuest = new Map<string, ResourceRule[]>();
  for (const rule of rules) for (const guest of rule.guests) append(byGuest, guest, rule);
  const seen = new Set<string>();
  const sets: TogetherSet[] = [];
  for (const first of rules) {
    if (seen.has(first.id)) continue;
    seen.add(first.id);
    const component: ResourceRule[] = [first];
    for (const rule of component) {
      const neighbours = rule.guests.flatMap((guest) => byGuest.get(guest) ?? []).sort(byId);
      for (const neighbour of neighbours) {
        if (seen.has(neighbour.id)) continue;
        seen.add(neighbour.id);
        component.push(neighbour);
      }
    }
    sets.push({ rules: component, guests: [...new Set(component.flatMap((rule) => rule.guests))].sort(compare) });
  }
  return sets;
}

/** Derives implied anti-affinity: if A must avoid B, and B must run with C, then A must avoid C too. */
function impliedApart(sets: readonly TogetherSet[], apart: readonly ResourceRule[]): ResourceRule[] {
  const explicit = new Set(apart.flatMap((rule) => pairsOf(rule.guests)));
  const setOf = new Map(sets.flatMap((set) => set.guests.map((guest) => [guest, set] as const)));
  const implied = apart.flatMap(({ guests }) =>
    guests.flatMap((inside) => {
      const set = setOf.get(inside);
      const others = guests.filter((other) => other !== inside);
      return !set || others.some((other) => setOf.get(other) === set) ? [] : apartFromSet(set, others, explicit);
    }),
  );
  return [...new Map(implied.map((rule) => [rule.id, rule])).values()];
}

/** The rules that keep each guest of the set apart from each of `others`, except for pairs that have one. */
function apartFromSet(set: TogetherSet, others: readonly string[], explicit: ReadonlySet<string>): ResourceRule[] {
  return set.guests.flatMap((member) =>
    others
      .filter((other) => !explicit.has(pair(member, other)))
      .map((other): ResourceRule => {
        const guests = [member, other].sort(compare);
        return { id: `_implicit-negative-${setId(set)}-${guests.join("-")}`, kind: "keep-apart", guests };
      }),
  );
}

/**
 * Guest -> its preferred nodes. A guest without any inherits them from a guest that it must run with; otherwise, if
 * placed first, it could pull that guest onto the wrong node.
 */
function compilePreferences(
  nodeRules: readonly NodeRule[],
  sets: readonly TogetherSet[],
  groups: Readonly<Record<string, Group>>,
  groupOf: ReadonlyMap<string, string>,
): Map<string, NodePreference> {
  const preference = new Map<string, NodePreference>();
  for (const [guest, name] of groupOf) {
    const group = named(groups, name);
    if (group) preference.set(guest, { nodes: group.nodes, strict: group.restricted, failback: group.failback });
  }
  for (const rule of nodeRules) {
    for (const guest of rule.guests) preference.set(guest, { nodes: rule.nodes, strict: rule.strict });
  }
  for (const set of sets) {
    const shared = set.guests.map((guest) => preference.get(guest)).find((entry) => entry !== undefined);
    if (!shared) continue;
    for (const guest of set.guests) if (!preference.has(guest)) preference.set(guest, shared);
  }
  return preference;
}

function compilePairs(rules: readonly Rule[]): Map<string, readonly string[]> {
  const others = new Map<string, Set<string>>();
  for (const rule of rules) {
    for (const guest of rule.guests) {
      const set = others.getOrInsert(guest, new Set<string>());
      for (const other of rule.guests) if (other !== guest) set.add(other);
    }
  }
  return new Map([...others].map(([guest, set]) => [guest, [...set].sort(compare)]));
}

function drop(rule: Rule, reason: DropReason): DroppedRule {
  return { rule: rule.id, reason };
}

function rulesByGuest<T extends Rule>(rules: readonly T[]): Map<string, T[]> {
  const map = new Map<string, T[]>();
  for (const rule of rules) for (const guest of rule.guests) append(map, guest, rule);
  return map;
}

function append<K, V>(map: Map<K, V[]>, key: K, value: V): void {
  const list = map.get(key);
  if (list) list.push(value);
  else map.set(key, [value]);
}

function setId(set: TogetherSet): string {
  const [only, ...more] = set.rules;
  return more.length === 0 && only ? only.id : `_merged-${set.rules.map((rule) => rule.id).join("-")}`;
}

function pairsOf(guests: readonly string[]): string[] {
  return guests.flatMap((a, i) => guests.slice(i + 1).map((b) => pair(a, b)));
}
const pair = (a: string, b: string): string => (a < b ? `${a} ${b}` : `${b} ${a}`);
const isNodeRule = (rule: Rule): rule is NodeRule => rule.kind === "prefer-nodes";
const isTogether = (rule: Rule): rule is ResourceRule => rule.kind === "keep-together";
const isApart = (rule: Rule): rule is ResourceRule => rule.kind === "keep-apart";
const isSpread = (rule: Rule): rule is SpreadRule => rule.kind === "spread";
const compare = (a: string, b: string): number => (a < b ? -1 : a > b ? 1 : 0);
const byId = (a: { id: string }, b: { id: string }): number => compare(a.id, b.id);
