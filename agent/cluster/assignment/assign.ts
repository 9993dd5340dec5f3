import { CLUSTER_NAMESPACE_LABEL } from "../../../crds/index.ts";

export interface AssignmentInput {
  readonly node: string;
  /** Namespaces in which there is a ClusterNode of this host's name, the oldest first. */
  readonly namespaces: readonly string[];
  /** The namespace that the agent's configuration or the label of its Kubernetes Node assigns the host to. */
  readonly given: string | undefined;
  /** Namespaces that have this node's Lease, which shows that the host already serves the cluster there. */
  readonly held: readonly string[];
}

export interface Assignment {
  /** The namespace of the cluster that the host belongs to, if any. */
  readonly serves: string | undefined;
  /** The other namespaces with a ClusterNode named like this host, each with why the host does not serve it. */
  readonly refused: readonly Refusal[];
}

export interface Refusal {
  readonly namespace: string;
  /** HostClaimedElsewhere: the host serves the cluster of another namespace. HostNotAssigned: it serves none. */
  readonly reason: "HostClaimedElsewhere" | "HostNotAssigned";
  readonly message: string;
}

/**
 * Chooses the cluster that a host serves. The host stays in that cluster until its ClusterNode is gone, even if its
 * Kubernetes Node is relabelled: if the agent left a running cluster, the watchdog would reset the host. Pure.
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
