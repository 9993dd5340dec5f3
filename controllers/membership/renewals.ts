/**
 * A host that has just died still counts as a member, and the others may need the QDevice for a majority. So the
 * QDevice is taken out only after each agent has renewed its Lease once more.
 */
import { nodeOfLease } from "../../crds/index.ts";
import { type KubeApi, LEASES } from "../../lib/kube/index.ts";
import type { View } from "./plan.ts";
import type { Decision } from "./rollout-types.ts";

/** Node name -> `renewTime` of its Lease. */
export type Renewals = ReadonlyMap<string, string | undefined>;

export function dropsQDevice({ published }: View, { publish }: Decision): boolean {
  return published?.config.qdevice !== undefined && publish !== undefined && publish.config.qdevice === undefined;
}

/** Reads uncached, because a stalled watch would deliver a dead host's last renewal as a new one. */
export async function readRenewals(client: Pick<KubeApi, "list">, namespace: string): Promise<Renewals> {
  const { items } = await client.list(LEASES, { namespace });
  return new Map(
    items.flatMap(({ metadata, spec }) => {
      const node = nodeOfLease(metadata.name);
      return node === undefined ? [] : [[node, spec?.renewTime]];
    }),
  );
}

/** A dead host postpones the change only until its agent counts as silent. */
export function haveRenewed({ agents }: View, before: Renewals, now: Renewals): boolean {
  return [...agents].every(([node, { liveness }]) => liveness.state !== "Alive" || now.get(node) !== before.get(node));
}
