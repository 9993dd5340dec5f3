import { CLUSTERS } from "../../crds/index.ts";
import type { KubeApi } from "../../lib/kube/index.ts";
import { findCluster } from "../shared/cluster-view.ts";
import { AS_PLUGIN } from "../shared/field-manager.ts";

type Api = Pick<KubeApi, "get" | "list" | "mergePatch">;

/**
 * Requests a new corosync key. The members switch to it without losing quorum.
 * @returns the message for the user
 * @throws QuorateError NoCluster
 */
export async function rotateKey(client: Api, namespace: string): Promise<string> {
  const cluster = await findCluster(client, namespace);
  const { name, uid } = cluster.metadata;
  const { keyGeneration: asked } = cluster.spec.crypto;
  const inForce = cluster.status?.config?.keyGeneration;
  const see = `see kubectl quorate status -n ${namespace}`;
  if (inForce !== undefined && inForce !== asked)
    return `${name}: key ${asked} is already requested, and key ${inForce} is in force; ${see}`;
  const keyGeneration = asked + 1;
  const patch = { metadata: { uid }, spec: { crypto: { keyGeneration } } };
  await client.mergePatch(CLUSTERS, { namespace, name }, patch, AS_PLUGIN);
  return (
    `${name}: the members change to key ${keyGeneration}; ${see}\n` +
    `If the Cluster comes from Git, set spec.crypto.keyGeneration: ${keyGeneration} there too. Otherwise the key is rotated once more.`
  );
}
