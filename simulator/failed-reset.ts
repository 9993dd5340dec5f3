/** Identifies the hosts that kept running although their watchdog should have reset them. */
import { CLUSTER_NODES, findCondition } from "../crds/index.ts";
import type { MemoryApi } from "./api/memory-api.ts";
import { NAMESPACE } from "./cluster-objects.ts";
import type { SimulatedNode } from "./host/node.ts";

function showsFailedReset(api: MemoryApi, name: string): boolean {
  const node = api.peek(CLUSTER_NODES, { namespace: NAMESPACE, name });
  return findCondition(node, "WatchdogArmed")?.reason === "WatchdogDidNotFire";
}

/** Whether the host's watchdog really broke in this boot, and its ClusterNode shows that. */
export function hasFailedReset(api: MemoryApi, host: SimulatedNode | undefined): boolean {
  return host?.device.brokeInThisBoot === true && showsFailedReset(api, host.name);
}
