/** The generic Kubernetes object types, shared with the API client. */
export type { Applied, KubeObject, ObjectMeta, ResourceType, Written } from "../lib/kube/index.ts";
