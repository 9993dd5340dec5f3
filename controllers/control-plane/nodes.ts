/** The Nodes that run the control plane of Kubernetes. A managed or separate control plane has none. */
import { API_SERVERS_PATH, type EndpointSlice, type KubeApi, NODES, type Node } from "../../lib/kube/index.ts";

export interface ControlPlaneNode {
  readonly name: string;
  readonly ready: boolean;
  readonly addresses: readonly string[];
  /** The firmware's system UUID, in lower case. */
  readonly uuid: string | undefined;
}

/** The label with which kubeadm, k3s and RKE2 mark control plane Nodes. */
const LABEL = "node-role.kubernetes.io/control-plane";

export async function readControlPlane(client: Pick<KubeApi, "list" | "readText">): Promise<ControlPlaneNode[]> {
  const { items } = await client.list(NODES, { labelSelector: LABEL });
  if (items.length === 0) return [];
  const { endpoints }: EndpointSlice = JSON.parse(await client.readText(API_SERVERS_PATH));
  return controlPlaneOf(items, endpoints?.flatMap(({ addresses }) => addresses) ?? []);
}

/**
 * Determines which control plane Nodes are healthy. A Node is if its API server is among the `kubernetes` Service's
 * endpoints, which also needs a working etcd. If the endpoints do not match the Nodes' addresses, the Node's condition
 * Ready is used instead.
 */
export function controlPlaneOf(nodes: readonly Node[], endpoints: readonly string[]): ControlPlaneNode[] {
  const addressesOf = ({ status }: Node) => status?.addresses?.map(({ address }) => address) ?? [];
  const known = nodes.flatMap(addressesOf);
  const isMapped = endpoints.length > 0 && endpoints.every((address) => known.includes(address));
  return nodes.map((node) => ({
    name: node.metadata.name,
    ready: isMapped
      ? addressesOf(node).some((address) => endpoints.includes(address))
      : node.status?.conditions?.find(({ type }) => type === "Ready")?.status === "True",
    addresses: addressesOf(node),
    uuid: node.status?.nodeInfo?.systemUUID?.toLowerCase(),
  }));
}
