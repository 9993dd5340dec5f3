/** Decides whether a host's maintenance or reboot is requested, and whether corosync and etcd can spare the host. */
import { findCondition } from "../conditions.ts";
import type { Cluster, ClusterNode, QuorumStatus } from "../types.ts";

/** Condition of a ClusterNode, present while its Kubernetes Node is cordoned. */
export const CORDONED = "Cordoned";
/** Condition of a ClusterNode, present from `kubectl drain` until `kubectl uncordon`. The drain waits for True. */
export const DRAINED = "Drained";

/** Annotation of a ClusterNode that requests a reboot: `<boot id>/<RFC 3339 host time>`. Ignored in any other boot. */
export const REBOOT_ANNOTATION = "quorate.dev/reboot";

export function isCordoned(node: ClusterNode | undefined): boolean {
  return findCondition(node, CORDONED)?.status === "True";
}

/** Whether `spec.availability` or `kubectl drain` requests the node's maintenance. Neither cancels the other. */
export function wantsMaintenance(node: ClusterNode | undefined): boolean {
  return node?.spec.availability === "Maintenance" || findCondition(node, DRAINED) !== undefined;
}

/** The Unix time in ms in the node's `REBOOT_ANNOTATION`. Undefined unless the request is for the boot `bootId`. */
export function rebootRequestedAt(node: ClusterNode, bootId = node.status?.agent?.bootId): number | undefined {
  const [boot, time = ""] = node.metadata.annotations?.[REBOOT_ANNOTATION]?.split("/") ?? [];
  return boot !== undefined && boot === bootId && !Number.isNaN(Date.parse(time)) ? Date.parse(time) : undefined;
}

export function votesOf({ spec, status }: ClusterNode): number {
  return status?.votes ?? spec.votes;
}

/** How long a reboot request counts as pending. By then, the host has gone down or its agent has refused. */
const REBOOT_PENDING_MS = 600_000;

/**
 * Why corosync would lose quorum if `node` went down, or undefined if it would not. Other hosts that may go down at any
 * moment, such as drained ones, count as down.
 * @param drained hosts that are drained, although their ClusterNodes may not show it yet
 */
export function whyQuorumNeeds(
  node: ClusterNode,
  { nodes, quorum = {}, wallMs }: { nodes: readonly ClusterNode[]; quorum: QuorumStatus | undefined; wallMs: number },
  drained: ReadonlySet<string> = new Set(),
): string | undefined {
  const { name } = node.metadata;
  const { quorate, totalVotes = 0, neededVotes = 1 } = quorum;
  if (quorate !== true) return "the cluster has no quorum";
  let left = totalVotes - votesOf(node);
  const causes: string[] = [];
  for (const other of nodes.filter(({ metadata }) => metadata.name !== name)) {
    const leaving = whyLeaving(other, wallMs, drained);
    if (findCondition(other, "Member")?.status !== "True") causes.push(`${other.metadata.name} is no member`);
    else if (leaving !== undefined) {
      left -= votesOf(other);
      causes.push(leaving);
    }
  }
  if (left >= neededVotes) return undefined;
  return [`without ${name} the cluster has ${left} of the ${neededVotes} votes that quorum needs`, ...causes].join(
    "; ",
  );
}

/** The size of an etcd majority, assuming one member per control plane Node. */
export function etcdMajority(members: number): number {
  return Math.floor(members / 2) + 1;
}

/**
 * Why the host must stay up for etcd to keep its majority; undefined if it may go down. An etcd of one or two members
 * never blocks a host, because it would do so forever.
 * @param drained hosts that are drained, although their ClusterNodes may not show it yet
 */
export function whyEtcdNeeds(
  name: string,
  { cluster, nodes, wallMs }: { cluster: Cluster | undefined; nodes: readonly ClusterNode[]; wallMs: number },
  drained: ReadonlySet<string> = new Set(),
): string | undefined {
  const members = cluster?.status?.controlPlaneNodes ?? [];
  const others = members.filter((member) => member.name !== name);
  const needed = etcdMajority(members.length);
  if (others.length === members.length || others.length < needed) return undefined;
  const causes = others.flatMap((other) => {
    const node = nodes.find(({ metadata }) => metadata.name === other.name);
    if (!other.ready) return `the API server or etcd is down on ${other.name}`;
    // Count an etcd member as down once its host leaves corosync, which detects failures sooner than Kubernetes.
    if (findCondition(node, "Member")?.status === "False") return `${other.name} is no member`;
    return (node && whyLeaving(node, wallMs, drained)) ?? [];
  });
  const left = others.length - causes.length;
  if (left >= needed) return undefined;
  return [`without ${name} etcd has ${left} of the ${needed} members that it needs`, ...causes].join("; ");
}

/** Why the host may go down at any moment. */
function whyLeaving(node: ClusterNode, wallMs: number, drained: ReadonlySet<string>): string | undefined {
  const { name } = node.metadata;
  if (drained.has(name) || findCondition(node, DRAINED)?.status === "True")
    return `${name} is drained, and may go down until it is uncordoned`;
  return wallMs - (rebootRequestedAt(node) ?? -Infinity) < REBOOT_PENDING_MS ? `${name} is asked to reboot` : undefined;
}
