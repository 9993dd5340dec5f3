import { compileRules, type Rule } from "../controllers/ha/step/index.ts";
import { HA_RESOURCES } from "../crds/index.ts";
import type { SimulatedNode } from "./host/node.ts";
import type { Stage } from "./stage.ts";

/**
 * The hosts on which HARules and HAGroups allow the guest, with every other guest left where it is.
 * @param onlyStarted ignore guests that should not run
 */
function allowedNodes(
  guest: string,
  { scenario, api, nodes }: Pick<Stage, "scenario" | "api" | "nodes">,
  onlyStarted = false,
): SimulatedNode[] {
  const resources = new Map(api.all(HA_RESOURCES).map((resource) => [resource.metadata.name, resource]));
  const groupOf = new Map(
    [...resources].flatMap(([each, { spec }]) => (spec.groupName ? [[each, spec.groupName]] : [])),
  );
  const { compiled } = compileRules(scenario.rules as readonly Rule[], nodes.size, scenario.groups, groupOf);
  const preference = compiled.preference.get(guest);
  const partners = (compiled.apart.get(guest) ?? [])
    .map((partner) => resources.get(partner))
    .filter((partner) => !onlyStarted || partner?.spec.state === "Started")
    .map((partner) => partner?.status);
  return [...nodes.values()].filter(
    ({ name }) =>
      (preference?.strict !== true || name in preference.nodes) &&
      !partners.some((status) => status?.nodeName === name || status?.targetNodeName === name),
  );
}

/** The `allowedNodes` that have power. */
export function eligibleNodes(...args: Parameters<typeof allowedNodes>): SimulatedNode[] {
  return allowedNodes(...args).filter(({ power }) => power);
}
