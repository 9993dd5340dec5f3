/** A lab with Quorate installed in it, for scenarios and for the demo. */
export {
  Installed,
  type Manifest,
  NAMESPACE,
  type Packages,
  PLAIN_CLUSTERS,
  untilClustersAreTaken,
} from "./installed.ts";
export { applyPlainClusters } from "./plain-clusters.ts";
