/** The facts that decide when an agent may resume operations after an etcd restore. */
export interface ReturnFacts {
  /** When the agent detected the etcd restore, as recorded in its Lease (RFC 3339). */
  readonly since: string;
  /** The agent has seen StoreWentBack=True on the Cluster, so the controllers have detected the etcd restore. */
  readonly sawTrue: boolean;
  /** The Cluster's StoreWentBack condition: True while the controllers correct the objects after an etcd restore. */
  readonly condition?: { readonly status: string; readonly lastTransitionTime: string };
  /** The other nodes that this host's corosync has as members. */
  readonly members: readonly string[];
  /** Each node's Lease heartbeat at this agent's first read after the etcd restore. */
  readonly beatsThen: ReadonlyMap<string, string>;
  readonly beatsNow: ReadonlyMap<string, string>;
}

/**
 * Why the agent may not resume yet after an etcd restore; undefined if it may. It waits, without a timeout, until all
 * other corosync members have renewed their Leases, and the controllers have corrected the objects. The controllers
 * signal that by setting and then clearing the Cluster's condition StoreWentBack.
 */
export function returnWaitsFor(facts: ReturnFacts): string | undefined {
  const { members, beatsThen, beatsNow, condition, sawTrue, since } = facts;
  const silent = members.filter((node) => {
    const now = beatsNow.get(node);
    return now === undefined || now === beatsThen.get(node);
  });
  if (silent.length > 0) return `nodes ${silent.join(", ")} have not renewed their Leases since`;
  if (condition?.status === "True") return "the controllers are still comparing the records with what runs";
  const known = sawTrue || (condition !== undefined && Date.parse(condition.lastTransitionTime) >= Date.parse(since));
  return known && condition?.status !== "Unknown" ? undefined : "the controllers do not know of it yet";
}
