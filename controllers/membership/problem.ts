/** What is wrong with the objects of a cluster. It is shown in conditions. */
export interface Problem {
  readonly reason: string;
  /** The name of the affected ClusterNode; absent if the problem concerns the Cluster. */
  readonly node?: string;
  readonly message: string;
}
