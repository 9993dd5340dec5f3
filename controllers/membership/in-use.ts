/** Whether a namespace holds a cluster that must not be deleted by mistake. Pure. */
import type { Cluster } from "../../crds/index.ts";

/** Label of a namespace that holds a Cluster in use: "true". A policy refuses to delete such a namespace. */
export const IN_USE_LABEL = "quorate.dev/in-use";

/** Whether the Cluster is configured and not disarmed. The policy quorate-cluster-deletion has the same rule. */
export function isInUse({ status, metadata }: Cluster): boolean {
  const isDisarmed = status?.conditions?.some(
    ({ type, status, reason }) => type === "Armed" && status === "False" && reason === "Disarmed",
  );
  return metadata.deletionTimestamp === undefined && status?.config?.version !== undefined && !isDisarmed;
}
