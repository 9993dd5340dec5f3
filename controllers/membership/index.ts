/**
 * The membership controller decides which nodes form a namespace's corosync cluster, and publishes corosync.conf.
 * Invariant: changes roll out one at a time, so that the majorities of consecutive configurations overlap. Only a
 * user's quorum override bypasses this.
 */
export { membershipController } from "./controller.ts";
export type { CorosyncConfig } from "./corosync-config.ts";
export { SCHED_RR_ANNOTATION } from "./desired.ts";
export { type ForeignCluster, objectName, readForeignCluster } from "./import-conf.ts";
export { parseCorosync } from "./parse-conf.ts";
export { publish } from "./publication.ts";
export { renderCorosync } from "./render.ts";
export type { Published } from "./rollout-types.ts";
