/** Whether Kubernetes outlives the loss of any one host. Pure. */
import { etcdMajority, type Guest } from "../../crds/index.ts";
import type { Finding } from "../conditions.ts";
import type { ControlPlaneNode } from "./nodes.ts";

export const REDUNDANT = "ControlPlaneRedundant";

/** Whether Kubernetes survives the loss of any one host. Undefined if its control plane is outside this cluster. */
export function redundancyOf(
  nodes: readonly ControlPlaneNode[],
  hosts: readonly string[],
  guests: readonly Guest[],
): Finding | undefined {
  const no = (reason: string, message: string): Finding => ({ type: REDUNDANT, status: "False", reason, message });
  const inGuests = guests.filter((guest) => nodes.some((node) => isGuest(node, guest)));
  if (inGuests.length > 0) {
    const names = inGuests
      .map(({ metadata }) => metadata.name)
      .sort()
      .join(", ");
    const why = "no guest starts without the API server, so move it to hosts or to other machines";
    return no("ControlPlaneInGuests", `the control plane of Kubernetes runs in the guests ${names}; ${why}`);
  }
  const onHosts = nodes.filter(({ name }) => hosts.includes(name));
  if (onHosts.length === 0) return undefined;
  const needed = etcdMajority(nodes.length);
  if (nodes.length <= needed) {
    const loss = `without ${namesOf(onHosts, " or ")}, Kubernetes has no API server and no guest fails over`;
    return no("ControlPlaneTooSmall", `${loss}; run the control plane on three machines`);
  }
  const down = nodes.filter(({ ready }) => !ready);
  if (nodes.length - down.length <= needed && down.length > 0) {
    const risk = "the loss of another of its nodes stops Kubernetes, and no guest fails over";
    return no("ControlPlaneDegraded", `the API server or etcd is down on ${namesOf(down)}; ${risk}`);
  }
  const message = `the control plane runs on ${namesOf(nodes)}, and survives the loss of any one`;
  return { type: REDUNDANT, status: "True", reason: "Tolerated", message };
}

/** Whether a control plane Node is this guest. Compares UUIDs if possible, as separate networks may reuse addresses. */
function isGuest({ uuid, addresses }: ControlPlaneNode, { spec, status }: Guest): boolean {
  const own = status?.hardware?.uuid ?? spec.machine?.uuid;
  if (own !== undefined) return own.toLowerCase() === uuid;
  return spec.service === undefined && status?.addresses?.some((address) => addresses.includes(address)) === true;
}

function namesOf(nodes: readonly ControlPlaneNode[], separator = ", "): string {
  return nodes.map(({ name }) => name).join(separator);
}
