import { type KubeObject, type ResourceType, WatchCache, type WatchCacheOptions } from "../../lib/kube/index.ts";

/** Replaces the client of a part's watch caches, and is told of each cache. */
export interface Watches {
  readonly client: WatchParts["client"];
  follow<T extends KubeObject>(type: ResourceType<T>, cache: WatchCache<T>): void;
}

/** The dependencies of a watch cache. The simulator is deterministic only if every cache uses its clock and RNG. */
export interface WatchParts
  extends Required<Pick<WatchCacheOptions<KubeObject>, "client" | "namespace" | "clock" | "log">>,
    Pick<WatchCacheOptions<KubeObject>, "random"> {
  readonly watches?: Watches;
}

/** Creates a watch cache for the Kubernetes objects of one kind in the agent's namespace. */
export function watchOf<T extends KubeObject>(
  { watches, namespace, clock, log, random, ...parts }: WatchParts,
  type: ResourceType<T>,
  more: Pick<WatchCacheOptions<T>, "name" | "fieldSelector" | "labelSelector" | "onChange"> = {},
): WatchCache<T> {
  const { client } = watches ?? parts;
  const cache = new WatchCache({ client, namespace, clock, log, random, type, name: `agent-${type.plural}`, ...more });
  watches?.follow(type, cache);
  return cache;
}
