/**
 * Label of a host's Kubernetes Node: the namespace of the cluster that the host serves. Only people who may change
 * Nodes can assign hosts. The right to write a ClusterNode in some namespace is not enough.
 */
export const CLUSTER_NAMESPACE_LABEL = "quorate.dev/cluster-namespace";

/** Condition of a ClusterNode, written by the host's agent: the host serves this cluster. */
export const HOST_ASSIGNED = "HostAssigned";
