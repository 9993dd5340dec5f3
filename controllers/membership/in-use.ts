/** Whether a namespace holds a cluster that must not be deleted by mistake. Pure. */
import type { Cluster } from "../../crds/index.ts";

/** Set to "true" on a namespace whose Cluster is in use. An admission policy refuses to delete such a namespace. */
export const IN_USE_LABEL = "quorate.dev/in-use";

/** Whether the Cluster is configured and HA is not disarmed. Must match admission policy quorate-cluster-deletion. */
export function isInUse({ status, metadata }: Cluster): boolean {
  const isDisarmed = status?.conditions?.some(
    ({ type, status, reason }) => type === "Armed" && status === "False" && reason === "Disarmed",
  );
  return metadata.deletionTimestamp === undefined && status?.config?.version !== undefined && !isDisarmed;
}
