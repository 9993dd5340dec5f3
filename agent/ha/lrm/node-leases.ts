import {
  BEAT_ANNOTATION,
  GUESTS_ANNOTATION,
  LEDGER_ANNOTATION,
  type LedgerEntry,
  MEMBERSHIP_ANNOTATION,
  nodeOfLease,
  parseBeat,
  parseLedger,
  parseNodeMembership,
  parseRunningGuests,
  STORE_WENT_BACK_ANNOTATION,
} from "../../../crds/index.ts";
import { type KubeApi, LEASES, type Lease, leaseEpoch, leaseHolder, leaseTerm } from "../../../lib/kube/index.ts";
import type { WitnessReport } from "../../ledger/index.ts";
import type { LeaseFact } from "./step/index.ts";

export interface NodeLeaseFact extends LeaseFact, Omit<WitnessReport, "isRenewed"> {
  /** Guest runs and mirrors that the host remembers but the Guest objects lack, as after an etcd restore. */
  readonly entries: readonly LedgerEntry[];
}

/** Reads the Leases of all nodes from the API server, bypassing the cache. @throws ApiError */
export async function readNodeLeases(
  client: Pick<KubeApi, "list">,
  namespace: string,
  signal?: AbortSignal,
): Promise<NodeLeaseFact[]> {
  const { items } = await client.list(LEASES, { namespace, ...(signal === undefined ? {} : { signal }) });
  return items.flatMap((lease) => {
    const node = nodeOfLease(lease.metadata.name);
    return node === undefined ? [] : [factOf(node, lease)];
  });
}

function factOf(node: string, lease: Lease): NodeLeaseFact {
  const { annotations = {} } = lease.metadata;
  const beat = parseBeat(annotations[BEAT_ANNOTATION]);
  const annotation = annotations[GUESTS_ANNOTATION];
  const guests = parseRunningGuests(annotation);
  return {
    node,
    holder: leaseHolder(lease),
    epoch: leaseEpoch(lease),
    term: leaseTerm(lease),
    reportsRestore: STORE_WENT_BACK_ANNOTATION in annotations,
    ringId: parseNodeMembership(annotations[MEMBERSHIP_ANNOTATION])?.ringId,
    entries: parseLedger(annotations[LEDGER_ANNOTATION]),
    ...(beat === undefined ? {} : { beat }),
    ...(annotation === undefined ? {} : { guests: guests === undefined ? "unreadable" : new Set(guests.keys()) }),
  };
}
