/** What agents say of the guests that have a process on their nodes. Pure. */
import { CRM_HOLDER, GUESTS_ANNOTATION, nodeOfLease, parseRunningGuests, parseVacated } from "../../crds/index.ts";
import { type Lease, leaseHolder } from "../../lib/kube/index.ts";
import { onceForEach } from "./once-for-each.ts";

/**
 * The guests that the agent named in its last renewal. Undefined: it names none, or the CRM has taken the Lease and the
 * names in it are old.
 */
export function guestsIn(lease: Lease | undefined): ReadonlySet<string> | undefined {
  return lease === undefined || leaseHolder(lease) === CRM_HOLDER ? undefined : namesIn(lease);
}

const namesIn = onceForEach(({ metadata }: Lease) => {
  const running = parseRunningGuests(metadata.annotations?.[GUESTS_ANNOTATION]);
  return running && new Set(running.keys());
});

/**
 * See `VACATED_ANNOTATION`. An empty list of guests would not do: a fence writes one too, and unguarded guests may run
 * on.
 */
export function vacatedIn(lease: Lease | undefined): readonly string[] | undefined {
  const isFree = lease !== undefined && ["", CRM_HOLDER].includes(leaseHolder(lease));
  return isFree ? parseVacated(lease.metadata.annotations) : undefined;
}

/** Nodes whose Leases name the guest, however old they are, sorted. */
export function nodesThatRun(guest: string, leases: readonly Lease[]): string[] {
  const nodes = leases.flatMap((lease) => (guestsIn(lease)?.has(guest) ? [nodeOfLease(lease.metadata.name)] : []));
  return nodes.filter((node) => node !== undefined).sort();
}
