/**
 * Applies the membership controller's published configuration and key to the host's corosync. A host leaves its cluster
 * only after its guests are gone and its watchdog is disarmed.
 */

export { CorosyncKey } from "./corosync-key.ts";
export { readPublished } from "./follow-config.ts";
export { KeyReport, type KeyStatus } from "./key-report.ts";
export { Membership } from "./membership.ts";
