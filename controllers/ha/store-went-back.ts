/** The Cluster's condition StoreWentBack, which records an etcd restore for later leaders and waiting agents. */
import {
  CLUSTERS,
  type Cluster,
  conditionOf,
  type Finding,
  findCondition,
  isSettlingRestore,
  MANAGERS,
  STORE_WENT_BACK,
} from "../../crds/index.ts";
import { applyStatus, identityOf, type Write } from "../../lib/kube/index.ts";
import type { Milliseconds, StoreWentBackRecord } from "./step/index.ts";

/** Lets a new leader resume handling an etcd restore, from the condition StoreWentBack. Timeouts restart at `now`. */
export function storeWentBackOf(cluster: Cluster, now: Milliseconds): StoreWentBackRecord | undefined {
  return isSettlingRestore(cluster) ? { since: now, waitsFor: "all objects are being read again" } : undefined;
}

/** Writes the Cluster's condition StoreWentBack: True while the CRM handles an etcd restore, and False afterwards. */
export function storeWentBackWrite(
  cluster: Cluster,
  record: StoreWentBackRecord | undefined,
  wall: string,
): Write | undefined {
  const finding = found(record, cluster.metadata.namespace);
  const before = findCondition(cluster, STORE_WENT_BACK);
  if (record === undefined && before === undefined) return undefined;
  if (before?.status === finding.status && before.message === finding.message) return undefined;
  const conditions = [conditionOf(finding, cluster.status?.conditions, cluster.metadata.generation, wall)];
  return applyStatus(CLUSTERS, { metadata: identityOf(cluster), status: { conditions } }, MANAGERS.haStore);
}

function found(record: StoreWentBackRecord | undefined, namespace: string | undefined): Finding {
  if (record === undefined)
    return { type: STORE_WENT_BACK, status: "False", reason: "Settled", message: "guest locations are reconciled" };
  // The CRM's step does not know the namespace, which the command needs.
  const waitsFor = record.waitsFor?.replace(/confirm-off \S+$/, `$& -n ${namespace}`);
  const message = `etcd was restored to an earlier state; nothing is started, moved or recovered, and running guests continue. Waiting: ${waitsFor}`;
  return { type: STORE_WENT_BACK, status: "True", reason: "Comparing", message };
}
