/** Decides when an agent may go on after the store went back in time. Until then it begins nothing. */
export interface ReturnFacts {
  /** Wall time at which it noticed, as its Lease says. */
  readonly since: string;
  /** The agent has seen the condition StoreWentBack=True, so the controllers know of the return. */
  readonly sawTrue: boolean;
  /** Condition StoreWentBack of the Cluster. */
  readonly condition?: { readonly status: string; readonly lastTransitionTime: string };
  /** The other nodes that this host's corosync has as members. */
  readonly members: readonly string[];
  /** The beat in each node's Lease: at this agent's first look, and now. */
  readonly beatsThen: ReadonlyMap<string, string>;
  readonly beatsNow: ReadonlyMap<string, string>;
}

/**
 * @returns what it still waits for; undefined: it may go on. Then all other members have reported what runs on them,
 * and the controllers have compared that with the records: the condition was True for this return, and is so no longer.
 * Without controllers the wait does not end.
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
