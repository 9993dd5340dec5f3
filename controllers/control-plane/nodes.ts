/** Finds the Nodes that run the Kubernetes control plane. There are none if it is managed or runs elsewhere. */
import { API_SERVERS_PATH, type EndpointSlice, type KubeApi, NODES, type Node } from "../../lib/kube/index.ts";

export interface ControlPlaneNode {
  readonly name: string;
  readonly ready: boolean;
  readonly addresses: readonly string[];
  /** The Node's `status.nodeInfo.systemUUID`, in lower case. */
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
 * Determines which control plane Nodes are healthy. A Node is healthy if its API server is an endpoint of the Service
 * `kubernetes`, which implies that it reaches etcd. If the endpoints do not match the Nodes' addresses, the Node's
 * condition Ready is used instead.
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
