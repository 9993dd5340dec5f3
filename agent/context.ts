import type { EventRecorder, KubeApi } from "../lib/kube/index.ts";
import type { NodeCaches } from "./caches.ts";
import type { NodeAgentOptions } from "./options.ts";
import type { GuestLocks } from "./runtime/index.ts";
import type { Storages } from "./storage/drivers/index.ts";

/** The identity and the services that all parts of an agent share. A part is `new Part(context, collaborators)`. */
export interface NodeContext
  extends Pick<NodeAgentOptions, "node" | "namespace" | "host" | "client" | "clock" | "log" | "random"> {
  /** Reads the Secrets of the cluster, and the ConfigMaps that its guests name. `client` may lack that right. */
  readonly secrets: Pick<KubeApi, "get">;
  readonly caches: NodeCaches;
  readonly events: EventRecorder;
  readonly locks: GuestLocks;
  readonly storages: Storages;
}

/** The constructor dependencies of an agent component that `NodeContext` provides. */
export type ContextOf<Dependencies> = Pick<Dependencies, keyof Dependencies & keyof NodeContext>;

/** The constructor dependencies of an agent component that `NodeContext` does not provide. */
export type Collaborators<Dependencies> = Omit<Dependencies, keyof NodeContext>;
