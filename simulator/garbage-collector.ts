/** Simulates the garbage collector of Kubernetes for the objects that a ClusterNode owns. */
import { DISK_INVENTORIES, RECOVERY_POINTS } from "../crds/index.ts";
import type { ResourceType } from "../lib/kube/index.ts";
import { remove } from "./administration.ts";
import type { StoreWrite } from "./api/memory-api.ts";
import type { Stage } from "./stage.ts";

/** By the owner's kind. */
const DEPENDENTS: Readonly<Record<string, readonly ResourceType[]>> = {
  ClusterNode: [DISK_INVENTORIES, RECOVERY_POINTS],
};
const DELAY_MS = 500;

export function collectGarbage({ type, after }: StoreWrite, world: Stage): void {
  const dependents = DEPENDENTS[type.kind];
  if (dependents === undefined || after !== undefined) return;
  world.time.after(DELAY_MS, () => {
    const owners = world.api.all(type).map(({ metadata }) => metadata.uid);
    for (const dependent of dependents)
      for (const { metadata } of world.api.all(dependent))
        if (metadata.ownerReferences?.every(({ kind, uid }) => kind === type.kind && !owners.includes(uid)))
          remove(world, dependent, metadata.name);
  });
}
