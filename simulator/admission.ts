/** The admission policies of the chart (`crds/admission/`), as far as scenarios need them. */
import { agentManager, GUESTS, type Guest, HA_RESOURCES, nodeOfLease } from "../crds/index.ts";
import {
  ForbiddenError,
  type KubeObject,
  LEASES,
  type Lease,
  leaseEpoch,
  NAMESPACES,
  NamespaceTerminatingError,
} from "../lib/kube/index.ts";
import type { MemoryApi, StoreWrite } from "./api/memory-api.ts";

/** Checks an API write as the chart's admission policies would. @throws ForbiddenError */
export function admit(api: MemoryApi, write: StoreWrite): void {
  const { type, before, after, manager } = write;
  const refuse = (message: string): never => {
    throw new ForbiddenError("Forbidden", 403, message);
  };
  if (before === undefined && after?.metadata.namespace !== undefined) {
    const namespace = api.peek(NAMESPACES, { name: after.metadata.namespace });
    if (namespace?.metadata.deletionTimestamp !== undefined)
      throw new NamespaceTerminatingError("Forbidden", 403, `namespace ${namespace.metadata.name} is being terminated`);
  }
  if (before === undefined || after === undefined) return;
  // Simulate the admission policies quorate-guest-binding and quorate-agents-own-node, which limit agents' writes.
  const given = (guest: KubeObject) =>
    JSON.stringify([(guest as Guest).status?.nodeName, (guest as Guest).status?.vmid]);
  if (type.plural === GUESTS.plural && manager.startsWith("quorate-agent") && given(before) !== given(after))
    refuse(
      `status.nodeName and status.vmid of guest "${after.metadata.name}" are written by the controllers of Quorate only`,
    );
  const owner = (before as Guest).status?.nodeName;
  const isOwned = type.plural === GUESTS.plural || type.plural === HA_RESOURCES.plural;
  if (isOwned && manager.startsWith("quorate-agent") && !`${manager}/`.startsWith(`${agentManager(owner ?? "")}/`))
    refuse(`${manager} may not write the status of "${after.metadata.name}", which belongs to ${owner ?? "no node"}`);
  // Simulate the admission policy quorate-lease-epoch: `leaseTransitions` of a node's Lease must not decrease.
  const isNodeLease = type.plural === LEASES.plural && nodeOfLease(after.metadata.name) !== undefined;
  if (isNodeLease && leaseEpoch(after as Lease) < leaseEpoch(before as Lease))
    refuse(`leaseTransitions of "${after.metadata.name}" is its epoch and cannot fall`);
}
