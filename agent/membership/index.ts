/** The host's corosync follows what the membership controller publishes. */

export { CorosyncKey } from "./corosync-key.ts";
export { KeyReport, type KeyStatus } from "./key-report.ts";
export { Membership } from "./membership.ts";
