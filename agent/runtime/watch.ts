import { type KubeObject, type ResourceType, WatchCache, type WatchCacheOptions } from "../../lib/kube/index.ts";

/** The dependencies of a watch cache. The simulator is deterministic only if every cache uses its clock and RNG. */
export interface WatchParts
  extends Required<Pick<WatchCacheOptions<KubeObject>, "client" | "namespace" | "clock" | "log">>,
    Pick<WatchCacheOptions<KubeObject>, "random"> {}

/** Creates a watch cache for the Kubernetes objects of one kind in the agent's namespace. */
export function watchOf<T extends KubeObject>(
  { client, namespace, clock, log, random }: WatchParts,
  type: ResourceType<T>,
  more: Pick<WatchCacheOptions<T>, "name" | "fieldSelector" | "labelSelector" | "onChange"> = {},
): WatchCache<T> {
  return new WatchCache({ client, namespace, clock, log, random, type, name: `agent-${type.plural}`, ...more });
}
