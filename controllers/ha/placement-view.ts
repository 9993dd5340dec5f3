/** Converts HAGroups, HARules and the Cluster's HA settings to the input of `crmStep`. Pure. */
import { type ClusterNode, resolveGroup, resolveRule } from "../../crds/index.ts";
import { named } from "../../lib/named.ts";
import type { ClusterObjects } from "./objects.ts";
import type { Group, HaPolicy, Rule } from "./step/index.ts";

export function groupsOf(objects: ClusterObjects): Record<string, Group> {
  return Object.fromEntries(
    objects.groups.map((group) => {
      const { nodes, enforcement, failback } = resolveGroup(group, objects).spec;
      const made = { nodes: priorities(nodes), restricted: enforcement === "Required", failback: failback !== "Never" };
      return [group.metadata.name, made];
    }),
  );
}

export function rulesOf(objects: ClusterObjects): Rule[] {
  return objects.rules.flatMap((rule): Rule[] => {
    const id = rule.metadata.name;
    const disabled = !rule.spec.enabled;
    const { nodeAffinity, guestAffinity, spread } = resolveRule(rule, objects).spec;
    if (nodeAffinity !== undefined) {
      return [
        {
          id,
          kind: "prefer-nodes",
          guests: nodeAffinity.guestNames,
          nodes: priorities(nodeAffinity.nodes),
          strict: nodeAffinity.enforcement === "Required",
          disabled,
        },
      ];
    }
    if (spread !== undefined) {
      const places = placesOf(objects.nodes, spread.topologyKey);
      return [{ id, kind: "spread", guests: spread.guestNames, places, maxSkew: spread.maxSkew, disabled }];
    }
    if (guestAffinity === undefined) return [];
    return [
      {
        id,
        kind: guestAffinity.affinity === "Together" ? "keep-together" : "keep-apart",
        guests: guestAffinity.guestNames,
        disabled,
      },
    ];
  });
}

/** Node -> its topology domain. Nodes without the label share one. Without a `topologyKey`, each node is its own. */
function placesOf(nodes: readonly ClusterNode[], topologyKey: string | undefined): Record<string, string> {
  return Object.fromEntries(
    nodes.map(({ metadata: { name, labels } }) => [
      name,
      topologyKey === undefined ? name : (named(labels ?? {}, topologyKey) ?? ""),
    ]),
  );
}

function priorities(nodes: readonly { name: string; priority: number }[]): Record<string, number> {
  return Object.fromEntries(nodes.map((node) => [node.name, node.priority]));
}

export function policyOf(objects: ClusterObjects): HaPolicy {
  const { scheduler, disarm } = objects.cluster.spec.ha;
  const auto = scheduler.autoRebalance;
  return {
    scheduler: ({ Basic: "basic", Static: "static", Dynamic: "dynamic" } as const)[scheduler.mode],
    rebalanceOnStart: scheduler.rebalanceOnStart,
    ...(auto === undefined
      ? {}
      : {
          autoRebalance: {
            method: auto.method === "TOPSIS" ? "topsis" : "bruteforce",
            threshold: auto.thresholdPercent / 100,
            holdRounds: auto.holdRounds,
            margin: auto.marginPercent / 100,
          },
        }),
    ...(disarm === undefined ? {} : { disarm }),
  };
}
