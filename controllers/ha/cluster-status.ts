import { isDeepStrictEqual } from "node:util";
import {
  ARMED,
  CLUSTERS,
  type Cluster,
  type ClusterNode,
  conditionOf,
  DISARM_AGREED,
  DISARMED,
  findCondition,
  MANAGERS,
} from "../../crds/index.ts";
import { applyStatus, identityOf, type Write } from "../../lib/kube/index.ts";
import type { DisarmMode, DisarmRecord } from "./step/index.ts";

/**
 * Reads how far `spec.ha.disarm` (suspending HA and its watchdogs) has progressed; undefined if HA is armed. Agents
 * close their watchdogs only when the condition Armed has the reason `DisarmAgreed` or `Disarmed`.
 */
export function disarmOf(cluster: Cluster): DisarmRecord | undefined {
  if (cluster.status?.disarm !== undefined) return cluster.status.disarm;
  const armed = findCondition(cluster, ARMED);
  if (armed === undefined || armed.status === "True") return undefined;
  // Older controllers did not write `status.disarm`, so rebuild it from `spec.ha.disarm` and the condition Armed.
  const mode: DisarmMode = cluster.spec.ha.disarm ?? "Freeze";
  switch (armed.reason) {
    case "Disarming":
      return { mode, phase: "Disarming", agreed: false };
    case DISARM_AGREED:
      return { mode, phase: "Disarming", agreed: true };
    case DISARMED:
      return { mode, phase: "Disarmed", agreed: true };
    default:
      return undefined;
  }
}

/** Nodes that cannot be fenced, because they require a fence device and theirs do not work. */
export function unrecoverableNodes(nodes: readonly ClusterNode[]): string[] {
  const waits = (node: ClusterNode) =>
    node.spec.fencing.mode === "Hardware" && findCondition(node, "FencingWorks")?.status === "False";
  return nodes.filter(waits).map(({ metadata }) => metadata.name);
}

/** The inputs of the CRM's fields in Cluster.status. */
export interface CrmStatus {
  readonly leader: string;
  readonly disarm: DisarmRecord | undefined;
  /**
   * The longest watchdog timeout, in seconds, that the CRM waits out before it fences a node. Undefined if the
   * cluster's timeouts are unknown or unsafe, which disables fencing.
   */
  readonly awaited: number | undefined;
  /** Nodes that cannot be fenced, because they require a fence device and theirs do not work. */
  readonly unrecoverable: readonly string[];
  /** At least one agent has recently reported that corosync has quorum. */
  readonly quorate: boolean;
}

/** The write of the CRM's part of Cluster.status. Undefined when nothing has changed. */
export function clusterStatusWrite(
  cluster: Cluster,
  { leader, disarm, awaited, unrecoverable, quorate }: CrmStatus,
  wall: string,
): Write | undefined {
  const before = findCondition(cluster, ARMED);
  // The condition Armed is Unknown until the first quorum. It stays True if quorum is lost, as watchdogs stay armed.
  const isBegun = quorate || before?.status === "True";
  const { reason, message } = disarm === undefined && !isBegun ? NOT_BEGUN : describeState(disarm, unrecoverable);
  const { status } = cluster;
  const isSame =
    status?.leader === leader &&
    status.awaitedWatchdogTimeoutSeconds === awaited &&
    isDeepStrictEqual(status.disarm, disarm);
  if (isSame && before?.reason === reason && before.message === message) return undefined;
  const armed = disarm !== undefined ? "False" : isBegun ? "True" : "Unknown";
  const finding = { type: ARMED, status: armed, reason, message } as const;
  const applied = {
    leader,
    ...(awaited === undefined ? {} : { awaitedWatchdogTimeoutSeconds: awaited }),
    ...(disarm === undefined ? {} : { disarm }),
    conditions: [conditionOf(finding, status?.conditions, cluster.metadata.generation, wall)],
  };
  return applyStatus(CLUSTERS, { metadata: identityOf(cluster), status: applied }, MANAGERS.ha);
}

const NOT_BEGUN = {
  reason: "NotQuorate",
  message: "no guest is guarded before the cluster is quorate for the first time",
};

function describeState(
  disarm: DisarmRecord | undefined,
  unrecoverable: readonly string[],
): { reason: string; message: string } {
  if (disarm === undefined) {
    const without =
      unrecoverable.length === 0
        ? ""
        : `, but not recovered from ${unrecoverable.join(", ")}: spec.fencing.mode Hardware waits for a fence device, and FencingWorks is False`;
    return { reason: ARMED, message: `guests under HA are guarded${without}` };
  }
  if (disarm.phase === "Disarmed")
    return { reason: DISARMED, message: `${disarm.mode}: no node is guarded; remove spec.ha.disarm to arm again` };
  return disarm.agreed
    ? { reason: DISARM_AGREED, message: `${disarm.mode}: agents close their watchdogs now` }
    : { reason: "Disarming", message: `${disarm.mode}: waits for a fence, recovery or move that is under way` };
}
