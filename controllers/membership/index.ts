/** Membership: which nodes form the corosync cluster of a namespace, with which configuration. The only way in. */
export { membershipController } from "./controller.ts";
export type { CorosyncConfig } from "./corosync-config.ts";
export { SCHED_RR_ANNOTATION } from "./desired.ts";
export { type ForeignCluster, objectName, readForeignCluster } from "./import-conf.ts";
export { parseCorosync } from "./parse-conf.ts";
export { publish } from "./publication.ts";
export { renderCorosync } from "./render.ts";
export type { Published } from "./rollout-types.ts";
