/** Hosts that do not hear each other although others hear both. Corosync cannot have both in one membership. Pure. */
import type { ClusterNode, ClusterNodeStatus } from "../../crds/index.ts";
import type { ConfigNode } from "./corosync-config.ts";

export interface DeafPair {
  readonly names: readonly [string, string];
  /** All who hear both. At least one. */
  readonly heardBy: readonly string[];
}

/**
 * A host that goes off is noticed by the others within this time, one after the other. Before that, nothing is said of
 * a pair.
 */
const SETTLED_MS = 10_000;

/**
 * The pairs that hear each other on no link, as the agents report it now.
 * @param configured nodes of the published configuration
 * @param alive nodes whose agents renew their Leases. Of the others only the past is known.
 */
export function deafPairs(
  configured: readonly Pick<ConfigNode, "name" | "nodeId">[],
  nodes: readonly ClusterNode[],
  alive: ReadonlySet<string>,
): DeafPair[] {
  const hosts = configured.map(({ name, nodeId }) => {
    const { status } = nodes.find(({ metadata }) => metadata.name === name) ?? {};
    return { name, nodeId, unreached: alive.has(name) ? unreachedOf(status) : undefined };
  });
  type Host = (typeof hosts)[number];
  const misses = (one: Host, other: Host) => one.unreached?.has(other.nodeId) ?? false;
  const hears = (one: Host, other: Host) => one.unreached !== undefined && !misses(one, other);
  // The one that is left out may say nothing: its corosync goes on to seek a membership, and answers nobody. Then the
  // word of the other is enough.
  const isDeaf = (one: Host, other: Host) =>
    (misses(one, other) || misses(other, one)) && !hears(one, other) && !hears(other, one);
  return hosts.flatMap((one, index) =>
    hosts.slice(index + 1).flatMap((other) => {
      if (!isDeaf(one, other)) return [];
      const heardBy = hosts.filter((third) => hears(third, one) && hears(third, other)).map(({ name }) => name);
      return heardBy.length === 0 ? [] : [{ names: [one.name, other.name] as const, heardBy }];
    }),
  );
}

/**
 * Ids of the nodes that are reached on no link. Undefined while the agent says nothing of links: its corosync does not
 * run.
 */
function unreachedOf(status: ClusterNodeStatus | undefined): ReadonlySet<number> | undefined {
  const [first, ...others] = status?.linkStatus ?? [];
  if (first?.unreachedNodeIds === undefined || status?.corosync?.running !== true) return undefined;
  return new Set(first.unreachedNodeIds.filter((id) => others.every((link) => link.unreachedNodeIds?.includes(id))));
}

/** What is remembered of the deaf pairs, by their words. */
export type DeafMemory = Readonly<Record<string, { readonly sinceMs: number; readonly isTold: boolean }>>;

/** A pair that lasts. */
export interface LastingPair extends DeafPair {
  /** Nobody was told of it yet. */
  readonly isNew: boolean;
}

/**
 * @param before as returned by the last look; undefined: these controllers have just begun
 * @param said what the cluster's status says of its shape: what earlier controllers found
 */
export function lastingPairs(
  pairs: readonly DeafPair[],
  before: DeafMemory | undefined,
  said: string,
  nowMs: number,
): { readonly memory: DeafMemory; readonly lasting: readonly LastingPair[] } {
  const known = pairs.map((pair) => {
    const words = pairInWords(pair);
    const isSaid = before === undefined && said.includes(words);
    const { sinceMs, isTold } = before?.[words] ?? { sinceMs: isSaid ? nowMs - SETTLED_MS : nowMs, isTold: isSaid };
    return { pair, words, sinceMs, isTold, lasts: nowMs - sinceMs >= SETTLED_MS };
  });
  return {
    memory: Object.fromEntries(
      known.map(({ words, sinceMs, isTold, lasts }) => [words, { sinceMs, isTold: isTold || lasts }]),
    ),
    lasting: known.flatMap(({ pair, isTold, lasts }) => (lasts ? [{ ...pair, isNew: !isTold }] : [])),
  };
}

/** Such as `n1 and n3 hear each other on no link`. */
export function pairInWords({ names }: DeafPair): string {
  return `${names.join(" and ")} cannot reach each other on any link`;
}

/** What is wrong, and what to do. */
export function describePair(pair: DeafPair): string {
  const { heardBy } = pair;
  const others = `${heardBy.join(", ")} ${heardBy.length === 1 ? "reaches" : "reach"} both`;
  return `${pairInWords(pair)}, ${others}; corosync leaves one of the two out, and may switch between them: repair the network between them`;
}
