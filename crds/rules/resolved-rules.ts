/** Resolves the label selectors of HARules and HAGroups to names, for both the controllers and the plugin. */

import type {
  ClusterNode,
  Guest,
  GuestAffinity,
  GuestSpread,
  HAGroup,
  HAResource,
  HARule,
  NodeAffinity,
  NodePriority,
} from "../types.ts";
import { isSelected } from "./selector.ts";

/** What a selector may match: guests that are under HA, and nodes. */
export interface Selectable {
  readonly guests: readonly Guest[];
  readonly resources: readonly HAResource[];
  readonly nodes: readonly ClusterNode[];
}

interface Guests {
  /** The guests that an HARule lists or selects. Listed ones may not exist. */
  readonly guestNames: string[];
}

interface Nodes {
  /** The nodes of an HARule or HAGroup, with their priorities. A node that is listed by name may not exist. */
  readonly nodes: NodePriority[];
}

/** An HARule with its selectors resolved to names. */
export interface ResolvedRule extends Omit<HARule, "spec"> {
  readonly spec: {
    readonly enabled: boolean;
    readonly nodeAffinity?: Omit<NodeAffinity, keyof Guests | keyof Nodes> & Guests & Nodes;
    readonly guestAffinity?: Omit<GuestAffinity, keyof Guests> & Guests;
    readonly spread?: Omit<GuestSpread, keyof Guests> & Guests;
  };
}

/** An HAGroup with its selectors resolved to names. */
export interface ResolvedGroup extends Omit<HAGroup, "spec"> {
  readonly spec: Omit<HAGroup["spec"], keyof Nodes> & Nodes;
}

export function resolveRule(rule: HARule, among: Selectable): ResolvedRule {
  const { enabled, nodeAffinity, guestAffinity, spread } = rule.spec;
  const withGuests = <T extends Parameters<typeof guestsOf>[0]>(given: T) => ({
    ...given,
    guestNames: guestsOf(given, among),
  });
  return {
    ...rule,
    spec: {
      enabled,
      ...(nodeAffinity && { nodeAffinity: { ...withGuests(nodeAffinity), nodes: nodesOf(nodeAffinity, among) } }),
      ...(guestAffinity && { guestAffinity: withGuests(guestAffinity) }),
      ...(spread && { spread: withGuests(spread) }),
    },
  };
}

export function resolveGroup(group: HAGroup, among: Pick<Selectable, "nodes">): ResolvedGroup {
  return { ...group, spec: { ...group.spec, nodes: nodesOf(group.spec, among) } };
}

export function guestsOfRule({ spec }: ResolvedRule): readonly string[] {
  return (spec.nodeAffinity ?? spec.guestAffinity ?? spec.spread)?.guestNames ?? [];
}

/** The explicitly listed guests in their order, then the selected HA guests sorted by name. */
function guestsOf(
  { guestNames = [], guestSelector }: Pick<GuestSpread, "guestNames" | "guestSelector">,
  { guests, resources }: Selectable,
): string[] {
  if (guestSelector === undefined) return guestNames;
  const underHa = new Set(resources.map(({ metadata }) => metadata.name));
  const selected = guests
    .filter((guest) => underHa.has(guest.metadata.name) && isSelected(guestSelector, guest))
    .map(({ metadata }) => metadata.name)
    .sort();
  return [...new Set([...guestNames, ...selected])];
}

/**
 * The nodes that an HARule or HAGroup lists or selects. A listed node keeps its own priority; any other gets the
 * highest priority of the selectors that match it.
 */
function nodesOf(
  { nodes: given = [], nodeSelectors = [] }: Pick<HAGroup["spec"], "nodes" | "nodeSelectors">,
  { nodes }: Pick<Selectable, "nodes">,
): NodePriority[] {
  if (nodeSelectors.length === 0) return given;
  const byName = new Set(given.map(({ name }) => name));
  const selected = nodes.flatMap((node): NodePriority[] => {
    const { name } = node.metadata;
    const priorities = nodeSelectors.filter((each) => isSelected(each, node)).map(({ priority = 0 }) => priority);
    return byName.has(name) || priorities.length === 0 ? [] : [{ name, priority: Math.max(...priorities) }];
  });
  return [...given, ...selected];
}
