/** A lab with Quorate installed in it, for scenarios and for the demo. */
export {
  Installed,
  type Manifest,
  NAMESPACE,
  type Packages,
  untilClustersAreTaken,
} from "./installed.ts";
export { applyPlainClusters, applyPlainClustersWith } from "./plain-clusters.ts";
