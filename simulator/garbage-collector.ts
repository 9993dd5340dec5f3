/** Simulates the garbage collector of Kubernetes for the objects that a ClusterNode owns. */
import { CLUSTER_NODES, DISK_INVENTORIES, RECOVERY_POINTS } from "../crds/index.ts";
import type { ResourceType } from "../lib/kube/index.ts";
import { remove } from "./administration.ts";
import type { StoreWrite } from "./api/memory-api.ts";
import type { Stage } from "./stage.ts";

const DEPENDENTS: readonly ResourceType[] = [DISK_INVENTORIES, RECOVERY_POINTS];
const DELAY_MS = 500;

export function collectGarbage({ type, after }: StoreWrite, world: Stage): void {
  if (type.kind !== CLUSTER_NODES.kind || after !== undefined) return;
  world.time.after(DELAY_MS, () => {
    const owners = world.api.all(CLUSTER_NODES).map(({ metadata }) => metadata.uid);
    for (const dependent of DEPENDENTS)
      for (const { metadata } of world.api.all(dependent))
        if (metadata.ownerReferences?.every(({ uid }) => !owners.includes(uid)))
          remove(world, dependent, metadata.name);
  });
}
