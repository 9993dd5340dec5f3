/** All that Quorate uses of @kubernetes/client-node. Import it for types only, and use `newKubeConfig` for values. */
export { type Cluster, KubeConfig } from "@kubernetes/client-node";
