/** Detects partial partitions: two hosts lack contact, but a third reaches both. Corosync excludes one. Pure. */
import type { ClusterNode, ClusterNodeStatus } from "../../crds/index.ts";
import type { ConfigNode } from "./corosync-config.ts";

export interface DisconnectedPair {
  readonly names: readonly [string, string];
  /** The hosts that still reach both of the two disconnected hosts. Never empty. */
  readonly heardBy: readonly string[];
}

/**
 * How long two hosts must lack contact before a warning. Hosts notice a powered-off host at different times, which
 * briefly looks like a partial partition.
 */
const SETTLED_MS = 10_000;

/**
 * The pairs of hosts that cannot reach each other on any link, although a third host reaches both.
 * @param configured nodes of the published configuration
 * @param alive nodes whose agents renew their Leases; the reports of other nodes are stale
 */
export function disconnectedPairs(
  configured: readonly Pick<ConfigNode, "name" | "nodeId">[],
  nodes: readonly ClusterNode[],
  alive: ReadonlySet<string>,
): DisconnectedPair[] {
  const hosts = configured.map(({ name, nodeId }) => {
    const { status } = nodes.find(({ metadata }) => metadata.name === name) ?? {};
    return { name, nodeId, unreached: alive.has(name) ? unreachedOf(status) : undefined };
  });
  type Host = (typeof hosts)[number];
  const misses = (one: Host, other: Host) => one.unreached?.has(other.nodeId) ?? false;
  const reaches = (one: Host, other: Host) => one.unreached !== undefined && !misses(one, other);
  // Two hosts are disconnected if one reports the other as unreachable, and neither reports contact. One report is
  // enough, because a corosync that is excluded from the membership answers no queries while it tries to rejoin.
  const isDeaf = (one: Host, other: Host) =>
    (misses(one, other) || misses(other, one)) && !reaches(one, other) && !reaches(other, one);
  return hosts.flatMap((one, index) =>
    hosts.slice(index + 1).flatMap((other) => {
      if (!isDeaf(one, other)) return [];
      const heardBy = hosts.filter((third) => reaches(third, one) && reaches(third, other)).map(({ name }) => name);
      return heardBy.length === 0 ? [] : [{ names: [one.name, other.name] as const, heardBy }];
    }),
  );
}

/** Ids of the nodes that this host cannot reach on any link. Undefined if it has no running corosync to report. */
function unreachedOf(status: ClusterNodeStatus | undefined): ReadonlySet<number> | undefined {
  const [first, ...others] = status?.linkStatus ?? [];
  if (first?.unreachedNodeIds === undefined || status?.corosync?.running !== true) return undefined;
  return new Set(first.unreachedNodeIds.filter((id) => others.every((link) => link.unreachedNodeIds?.includes(id))));
}

/** When each disconnected pair of hosts was first seen, and whether it was reported. Keyed by `pairText`. */
export type DisconnectedPairMemory = Readonly<Record<string, { readonly sinceMs: number; readonly isTold: boolean }>>;

/** A pair of hosts that has been disconnected for at least `SETTLED_MS`. */
export interface LastingPair extends DisconnectedPair {
  /** Whether the Kubernetes warning event about these two disconnected hosts has yet to be emitted. */
  readonly isNew: boolean;
}

/**
 * Selects the pairs of hosts that have been disconnected for at least `SETTLED_MS`.
 * @param before the `memory` returned by the previous call; undefined after a controller restart
 * @param reportedMessage the message of the condition TopologySound, which names the pairs that were already reported
 */
export function lastingPairs(
  pairs: readonly DisconnectedPair[],
  before: DisconnectedPairMemory | undefined,
  reportedMessage: string,
  nowMs: number,
): { readonly memory: DisconnectedPairMemory; readonly lasting: readonly LastingPair[] } {
  const known = pairs.map((pair) => {
    const words = pairText(pair);
    const isInMessage = before === undefined && reportedMessage.includes(words);
    const { sinceMs, isTold } = before?.[words] ?? {
      sinceMs: isInMessage ? nowMs - SETTLED_MS : nowMs,
      isTold: isInMessage,
    };
    return { pair, words, sinceMs, isTold, lasts: nowMs - sinceMs >= SETTLED_MS };
  });
  return {
    memory: Object.fromEntries(
      known.map(({ words, sinceMs, isTold, lasts }) => [words, { sinceMs, isTold: isTold || lasts }]),
    ),
    lasting: known.flatMap(({ pair, isTold, lasts }) => (lasts ? [{ ...pair, isNew: !isTold }] : [])),
  };
}

/** Describes a disconnected pair of hosts. The text also identifies the pair in memory and in the status. */
export function pairText({ names }: DisconnectedPair): string {
  return `${names.join(" and ")} cannot reach each other on any link`;
}

/** The user-facing message for a disconnected pair of hosts, with the remedy. */
export function describePair(pair: DisconnectedPair): string {
  const { heardBy } = pair;
  const others = `${heardBy.join(", ")} ${heardBy.length === 1 ? "reaches" : "reach"} both`;
  return `${pairText(pair)}, ${others}; corosync leaves one of the two out, and may switch between them: repair the network between them`;
}
