/**
 * Picks the Cluster that is in force if a namespace has several. Controllers, agents and the plugin share this rule.
 */
import type { Cluster } from "../types.ts";

/** The key in the ConfigMap `quorate-corosync` that holds the uid of the Cluster that published it. */
export const CLUSTER_UID = "clusterUid";

export function corosyncName({ metadata, spec }: Pick<Cluster, "metadata" | "spec">): string {
  return spec.clusterName ?? metadata.name;
}

interface Aged {
  readonly metadata: { readonly name: string; readonly creationTimestamp?: string };
}

/** Sorts objects oldest first, then by name. Used to let the older of two conflicting objects win. */
export function byAge(a: Aged, b: Aged): number {
  const [x, y] = [a, b].map(({ metadata }) => `${metadata.creationTimestamp ?? ""} ${metadata.name}`);
  return x === y ? 0 : (x ?? "") < (y ?? "") ? -1 : 1;
}

/**
 * Whether the hosts' corosync configuration belongs to this Cluster object, and not to another or an earlier one.
 * @param publishedFor the Cluster UID in the ConfigMap `quorate-corosync`. If there is none, any Cluster matches.
 */
export function continuesCluster({ metadata }: Cluster, publishedFor: string | undefined): boolean {
  return publishedFor === undefined || metadata.uid === publishedFor;
}

/**
 * Selects the Cluster in effect, as a namespace may have several. It is the one whose UID is in the corosync ConfigMap
 * (`publishedFor`), or undefined if that one was deleted. Until a UID is published, it is the oldest.
 */
export function theCluster(clusters: readonly Cluster[], publishedFor: string | undefined): Cluster | undefined {
  return [...clusters].sort(byAge).find((each) => continuesCluster(each, publishedFor));
}
