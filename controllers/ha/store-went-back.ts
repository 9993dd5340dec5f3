/**
 * The condition StoreWentBack of the Cluster. Leaders keep their record in it, and agents read there when they may go
 * on.
 */
import {
  CLUSTERS,
  type Cluster,
  conditionOf,
  type Finding,
  findCondition,
  MANAGERS,
  STORE_WENT_BACK,
} from "../../crds/index.ts";
import { applyStatus, identityOf, type Write } from "../../lib/kube/index.ts";
import type { Milliseconds, StoreWentBackRecord } from "./step/index.ts";

/** The record that the previous leader wrote. Its clock begins again. */
export function storeWentBackOf(cluster: Cluster, now: Milliseconds): StoreWentBackRecord | undefined {
  return findCondition(cluster, STORE_WENT_BACK)?.status === "True"
    ? { since: now, waitsFor: "all objects are being read again" }
    : undefined;
}

/** Writes nothing if the store never went back. @param record undefined: it is settled */
export function storeWentBackWrite(
  cluster: Cluster,
  record: StoreWentBackRecord | undefined,
  wall: string,
): Write | undefined {
  const finding = found(record);
  const before = findCondition(cluster, STORE_WENT_BACK);
  if (record === undefined && before === undefined) return undefined;
  if (before?.status === finding.status && before.message === finding.message) return undefined;
  const conditions = [conditionOf(finding, cluster.status?.conditions, cluster.metadata.generation, wall)];
  return applyStatus(CLUSTERS, { metadata: identityOf(cluster), status: { conditions } }, MANAGERS.haStore);
}

function found(record: StoreWentBackRecord | undefined): Finding {
  if (record === undefined)
    return { type: STORE_WENT_BACK, status: "False", reason: "Settled", message: "guest locations are reconciled" };
  const message = `etcd was restored to an earlier state; nothing is started, moved or recovered, and running guests continue. Waiting: ${record.waitsFor}`;
  return { type: STORE_WENT_BACK, status: "True", reason: "Comparing", message };
}
