/**
 * Label of a Kubernetes Node that assigns its host to the cluster in the given namespace. It is on the Node so that
 * permission to create a ClusterNode is not enough to gain control of a host.
 */
export const CLUSTER_NAMESPACE_LABEL = "quorate.dev/cluster-namespace";

/** Condition of a ClusterNode, written by the host's agent: the host serves this cluster. */
export const HOST_ASSIGNED = "HostAssigned";
