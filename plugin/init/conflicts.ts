/** Keeps `init` from changing a cluster that exists, in Kubernetes or only on the hosts. Pure. */
import type { HostCheck } from "../../agent/reports/host-check/index.ts";
import { type Cluster, findCondition } from "../../crds/index.ts";

/**
 * Why `kubectl quorate init` must stop: a cluster exists already. Undefined if none does, or an interrupted `init` can
 * be completed.
 * @param nodes the names of the namespace's ClusterNodes
 */
export function conflictOf(
  namespace: string,
  hosts: ReadonlyMap<string, HostCheck>,
  cluster: Cluster | undefined,
  nodes: readonly string[],
): string | undefined {
  const [configured, { clusterName } = {}] = [...hosts].find(([, host]) => host.clusterName !== undefined) ?? [];
  if (cluster === undefined)
    return (
      configured &&
      `${configured} is configured for the cluster "${clusterName}", and may have its guests; restore that cluster's objects (docs/how-to/disaster-recovery.md), or name other hosts`
    );
  // The cluster has formed once it has a corosync configuration. The Cluster's Ready condition cannot show that,
  // because it is also False when a host of a formed cluster fails.
  const hasFormed = configured !== undefined || cluster.status?.config?.version !== undefined;
  const addsHosts = [...hosts.keys()].some((name) => !nodes.includes(name));
  const exists = `namespace ${namespace} has a Cluster already`;
  if (cluster.metadata.name !== namespace || (hasFormed && addsHosts))
    return `${exists}; to add a host, label it and create its ClusterNode`;
  return findCondition(cluster, "Ready")?.status === "True"
    ? `${exists}, and it is ready; see kubectl quorate status -n ${namespace}`
    : undefined;
}
