import { LEDGER_ANNOTATION, type LedgerEntry, nodeOfLease, parseLedger } from "../../crds/index.ts";
import type { Lease } from "../../lib/kube/index.ts";
import { onceForEach } from "../../lib/memo.ts";

/** The ledger entries that a node's Lease publishes, because they are ahead of their Guests. */
export const entriesIn = onceForEach(({ metadata: { name, annotations } }: Lease): readonly LedgerEntry[] =>
  nodeOfLease(name) === undefined ? [] : parseLedger(annotations?.[LEDGER_ANNOTATION]),
);
