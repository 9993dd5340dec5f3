/** Which Cluster object a namespace belongs to: one rule for controllers, agents and the plugin. */
import type { Cluster } from "../types.ts";

/** In the data of the ConfigMap `quorate-corosync`: the uid of the Cluster object whose configuration it is. */
export const CLUSTER_UID = "clusterUid";

/** The name of the corosync cluster. */
export function corosyncName({ metadata, spec }: Pick<Cluster, "metadata" | "spec">): string {
  return spec.clusterName ?? metadata.name;
}

interface Aged {
  readonly metadata: { readonly name: string; readonly creationTimestamp?: string };
}

/** The older object first, then by name. So when two objects contradict each other, the older one counts. */
export function byAge(a: Aged, b: Aged): number {
  const [x, y] = [a, b].map(({ metadata }) => `${metadata.creationTimestamp ?? ""} ${metadata.name}`);
  return x === y ? 0 : (x ?? "") < (y ?? "") ? -1 : 1;
}

/**
 * Whether the object is the one that the hosts' configuration was published for.
 * @param publishedFor the Cluster's uid in the published configuration. Undefined if nothing is published, or if an
 * earlier version published it.
 */
export function continuesCluster({ metadata }: Cluster, publishedFor: string | undefined): boolean {
  return publishedFor === undefined || metadata.uid === publishedFor;
}

/**
 * The Cluster object that the hosts follow: the one for which their configuration was published, or the oldest one
 * before the first publication. Undefined when that object is gone: another one never takes its place by itself.
 */
export function theCluster(clusters: readonly Cluster[], publishedFor: string | undefined): Cluster | undefined {
  return [...clusters].sort(byAge).find((each) => continuesCluster(each, publishedFor));
}
