/** Reads the lists of running guests that agents publish in their Leases. Pure. */
import { CRM_HOLDER, GUESTS_ANNOTATION, nodeOfLease, parseRunningGuests, parseVacated } from "../../crds/index.ts";
import { type Lease, leaseHolder } from "../../lib/kube/index.ts";
import { onceForEach } from "../../lib/memo.ts";

/** Who holds a node's Lease. */
export function holderOf(lease: Lease | undefined): "agent" | "crm" | "none" {
  const name = lease === undefined ? "" : leaseHolder(lease);
  return name === CRM_HOLDER ? "crm" : name === "" ? "none" : "agent";
}

/** The running guests that a node's Lease lists. Undefined without a list, or if the CRM has taken the Lease. */
export function guestsIn(lease: Lease | undefined): ReadonlySet<string> | undefined {
  return lease === undefined || holderOf(lease) === "crm" ? undefined : namesIn(lease);
}

const namesIn = onceForEach(({ metadata }: Lease) => {
  const running = parseRunningGuests(metadata.annotations?.[GUESTS_ANNOTATION]);
  return running && new Set(running.keys());
});

/**
 * The guests that are known to be stopped because their host rebooted. Undefined while an agent holds the node's Lease.
 * An empty list of running guests would not prove this: fencing clears it even if guests without HA still run.
 */
export function vacatedIn(lease: Lease | undefined): readonly string[] | undefined {
  return lease === undefined || holderOf(lease) === "agent" ? undefined : parseVacated(lease.metadata.annotations);
}

/** The nodes whose Leases list the guest as running, including stale Leases. Sorted. */
export function nodesThatRun(guest: string, leases: readonly Lease[]): string[] {
  return nodesByGuest(leases).get(guest)?.toSorted() ?? [];
}

const nodesByGuest = onceForEach((leases: readonly Lease[]) => {
  const nodes = new Map<string, string[]>();
  for (const lease of leases) {
    const node = nodeOfLease(lease.metadata.name);
    if (node === undefined) continue;
    for (const guest of guestsIn(lease) ?? []) nodes.set(guest, [...(nodes.get(guest) ?? []), node]);
  }
  return nodes;
});
