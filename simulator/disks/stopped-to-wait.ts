/** The invariant data.stopped-to-wait: a guest stays paused on a full pool, and keeps running on a cut-off host. */
import { GUESTS } from "../../crds/index.ts";
import { NAMESPACE } from "../cluster-objects.ts";
import type { Details } from "../exemption-causes.ts";
import type { Op } from "../scenario.ts";
import type { Stage } from "../stage.ts";

const ASKS_FOR_SHUTDOWN = /^(cluster\.shutdown|node\.battery-low)$/;

/** Judges the stop of a guest on `node`. It needs an ordinary world, where no user stops a guest during a fault. */
export function stoppedToWait(world: Stage, name: string, node: string, ops: readonly Op[]): Details | false {
  const { disks, names } = world;
  const current = ops.slice(ops.findLastIndex(({ op }) => op === "cluster.healthy") + 1);
  if (world.host(node).goesDown || current.some(({ op }) => ASKS_FOR_SHUTDOWN.test(op))) return false;
  // A synchronous copy lets the guest continue elsewhere without a loss, and so without a wait.
  const isInSync = world.api.peek(GUESTS, { namespace: NAMESPACE, name })?.status?.synchronous?.state === "InSync";
  if (disks.pool(node).state === "Full") return !isInSync && { node, cause: "pool-full" };
  const receives = (other: string) => other !== node && world.host(other).power && disks.transfers.reaches(node, other);
  return !world.isMember(node) && !names.some(receives) && { node, cause: "isolated" };
}
