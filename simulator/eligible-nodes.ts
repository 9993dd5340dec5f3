import { compileRules, type Rule } from "../controllers/ha/step/index.ts";
import { HA_RESOURCES } from "../crds/index.ts";
import type { SimulatedNode } from "./host/node.ts";
import type { Stage } from "./stage.ts";

type Ruled = Pick<Stage, "scenario" | "api" | "nodes">;

function rulesOf({ scenario, api, nodes }: Ruled) {
  const resources = api.all(HA_RESOURCES);
  const groupOf = new Map(
    resources.flatMap(({ metadata, spec }) => (spec.groupName ? [[metadata.name, spec.groupName]] : [])),
  );
  // A selector matches only guests under HA at this site, so the others cannot make its rule conflict with another.
  const hasHa = (guest: string) => resources.some(({ metadata }) => metadata.name === guest);
  // The priorities of the other site's nodes cannot make a rule conflict either.
  const here = (priorities: object) => Object.fromEntries(Object.entries(priorities).filter(([n]) => nodes.has(n)));
  const rules = (scenario.rules as readonly (Rule & { by_label?: boolean })[]).map((rule) => ({
    ...rule,
    ...(rule.by_label && { guests: rule.guests.filter(hasHa) }),
    ...("nodes" in rule && { nodes: here(rule.nodes) }),
  }));
  return compileRules(rules, nodes.size, scenario.groups, groupOf).compiled;
}

/** The hosts that the guest's required group or node affinity allows. */
export function nodesByAffinity(guest: string, world: Ruled): SimulatedNode[] {
  const preference = rulesOf(world).preference.get(guest);
  return [...world.nodes.values()].filter(({ name }) => preference?.strict !== true || name in preference.nodes);
}
