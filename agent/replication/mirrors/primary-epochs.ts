import { findCondition, LEDGER_ANNOTATION, parseLedger, STORE_WENT_BACK } from "../../../crds/index.ts";
import { LEASES } from "../../../lib/kube/index.ts";
import type { MirrorParts } from "./parts.ts";

/**
 * By mirror id: the last epoch in which this site was the primary. It is read from all hosts' ledgers, because this host
 * may have missed a promotion. Undefined unless etcd was ever restored.
 * @param isSuspected there may be a restore that the Cluster does not show yet
 */
export async function primaryEpochs(parts: MirrorParts, isSuspected = false): Promise<Map<string, number> | undefined> {
  const { client, namespace, caches, ledger } = parts;
  if (!isSuspected && findCondition(caches.cluster(), STORE_WENT_BACK) === undefined) return undefined;
  const { items } = await client.list(LEASES, { namespace });
  return ledger.primaryEpochs(items.flatMap(({ metadata }) => parseLedger(metadata.annotations?.[LEDGER_ANNOTATION])));
}
