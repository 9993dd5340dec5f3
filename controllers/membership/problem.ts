/** A configuration error in a Cluster or its ClusterNodes, to be reported in their conditions. */
export interface Problem {
  readonly reason: string;
  /** The name of the affected ClusterNode; absent if the problem concerns the Cluster. */
  readonly node?: string;
  readonly message: string;
}
