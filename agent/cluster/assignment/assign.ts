import { CLUSTER_NAMESPACE_LABEL } from "../../../crds/index.ts";

export interface AssignmentInput {
  readonly node: string;
  /** Namespaces in which there is a ClusterNode of this host's name, the oldest first. */
  readonly namespaces: readonly string[];
  /** The namespace that the host is assigned to. */
  readonly given: string | undefined;
  /**
   * Namespaces that have a Lease of the node. Only this host's agent and the controllers write it, and it is deleted
   * with the ClusterNode.
   */
  readonly held: readonly string[];
}

export interface Assignment {
  /** The namespace to serve; undefined: none. */
  readonly serves: string | undefined;
  /** Why the host does not serve the other namespaces, and what to do. */
  readonly refused: readonly Refusal[];
}

export interface Refusal {
  readonly namespace: string;
  /** HostClaimedElsewhere: another cluster has the host. */
  readonly reason: "HostClaimedElsewhere" | "HostNotAssigned";
  readonly message: string;
}

/**
 * Chooses the cluster that a host serves. The host stays in its cluster until its ClusterNode is gone. If an agent left
 * the cluster because of a missing label, the watchdog would end its guests. Pure.
 */
export function assignHost({ node, namespaces, given, held }: AssignmentInput): Assignment {
  const served = namespaces.filter((namespace) => held.includes(namespace));
  const candidates = served.length > 0 ? served : namespaces.filter((namespace) => namespace === given);
  const serves = candidates.find((namespace) => namespace === given) ?? candidates[0];
  const reason = serves === undefined ? "HostNotAssigned" : "HostClaimedElsewhere";
  const refused = namespaces.flatMap((namespace) =>
    namespace === serves ? [] : [{ namespace, reason, message: refusal(node, namespace, serves, given) } as const],
  );
  return { serves, refused };
}

function refusal(node: string, namespace: string, serves: string | undefined, given: string | undefined): string {
  const command = `kubectl label node ${node} ${CLUSTER_NAMESPACE_LABEL}=${namespace}`;
  if (serves !== undefined) {
    return (
      `host ${node} serves the cluster in namespace "${serves}". To move it here, delete ClusterNode "${node}" there. Then, with the ` +
      `right to change Kubernetes Nodes, run: ${command} --overwrite`
    );
  }
  const whose = given === undefined ? "to no cluster" : `to namespace "${given}", not to this one`;
  const overwrite = given === undefined ? "" : " --overwrite";
  return `host ${node} is assigned ${whose}. With the right to change Kubernetes Nodes, run: ${command}${overwrite}`;
}
