/** What takes a host out of service: one rule for agents, controllers and the plugin. */
import { findCondition } from "./conditions.ts";
import type { ClusterNode, QuorumStatus } from "./types.ts";

/** Condition of a ClusterNode, present while its Kubernetes Node is cordoned. */
export const CORDONED = "Cordoned";
/** Condition of a ClusterNode, present from `kubectl drain` until `kubectl uncordon`. True: the drain may end. */
export const DRAINED = "Drained";

/** Annotation of a ClusterNode: `<boot id>/<RFC 3339 time on the host's clock>`. It ends that boot, and no other. */
export const REBOOT_ANNOTATION = "quorate.dev/reboot";

export function isCordoned(node: ClusterNode | undefined): boolean {
  return findCondition(node, CORDONED)?.status === "True";
}

/** A person or a drain asks for maintenance. Each has its own field, so neither ends that of the other. */
export function wantsMaintenance(node: ClusterNode | undefined): boolean {
  return node?.spec.availability === "Maintenance" || findCondition(node, DRAINED) !== undefined;
}

/** When the reboot of the boot with this id was requested. Undefined: it was not. */
export function rebootRequestedAt(node: ClusterNode, bootId = node.status?.agent?.bootId): number | undefined {
  const [boot, time = ""] = node.metadata.annotations?.[REBOOT_ANNOTATION]?.split("/") ?? [];
  return boot !== undefined && boot === bootId && !Number.isNaN(Date.parse(time)) ? Date.parse(time) : undefined;
}

export function votesOf({ spec, status }: ClusterNode): number {
  return status?.votes ?? spec.votes;
}

/** Why the other hosts would have no quorum without this one. A host that is about to reboot counts as gone. Undefined: they keep it. */
export function whyQuorumNeeds(
  node: ClusterNode,
  nodes: readonly ClusterNode[],
  { quorate, totalVotes = 0, neededVotes = 1 }: QuorumStatus = {},
): string | undefined {
  const { name } = node.metadata;
  if (quorate !== true) return "the cluster has no quorum";
  const others = nodes.filter(({ metadata }) => metadata.name !== name);
  const isMember = (other: ClusterNode) => findCondition(other, "Member")?.status === "True";
  const rebooting = others.filter((other) => isMember(other) && rebootRequestedAt(other) !== undefined);
  const left = [node, ...rebooting].reduce((votes, gone) => votes - votesOf(gone), totalVotes);
  if (left >= neededVotes) return undefined;
  const causes = [
    ...others.filter((other) => !isMember(other)).map(({ metadata }) => `; ${metadata.name} is no member`),
    ...rebooting.map(({ metadata }) => `; ${metadata.name} is asked to reboot (annotation ${REBOOT_ANNOTATION})`),
  ];
  return `without ${name} the cluster has ${left} of the ${neededVotes} votes that quorum needs${causes.join("")}`;
}
