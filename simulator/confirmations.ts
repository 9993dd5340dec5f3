/** The administrator who has restored etcd, and confirms the absent hosts that the Cluster asks about. */
import { CLUSTER_NODES, CLUSTERS, findCondition, HOST_OFF_ANNOTATION, STORE_WENT_BACK } from "../crds/index.ts";
import { NAMESPACE } from "./cluster-objects.ts";
import type { Health } from "./disks/health.ts";
import type { Stage } from "./stage.ts";

/** How long the administrator waits for a host to return. */
const PATIENCE_MS = 25_000;

/** The node to confirm as off. A host that is merely cut off is never confirmed. */
export function nodeToConfirm({ api, time }: Stage, health: Health): string | undefined {
  if (health.restoredAt === -Infinity || time.now - health.restoredAt < PATIENCE_MS) return undefined;
  const { message = "" } = findCondition(api.all(CLUSTERS)[0], STORE_WENT_BACK) ?? {};
  const [, name] = /confirm-off ([\w-]+)/.exec(message) ?? [];
  if (name === undefined || !health.isOff(name, PATIENCE_MS)) return undefined;
  const { annotations = {} } = api.peek(CLUSTER_NODES, { namespace: NAMESPACE, name })?.metadata ?? {};
  return HOST_OFF_ANNOTATION in annotations ? undefined : name;
}
