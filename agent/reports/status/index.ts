/**
 * The agent's part of ClusterNode.status, and events about its changes. Fencing relies on the reported timeouts, so
 * their last values are kept while the keeper or corosync does not respond.
 */

export { AdoptionScanner } from "./adoption-scanner.ts";
export { NodeEvents } from "./node-events.ts";
export { NodeReport } from "./node-report.ts";
export { hostAddresses } from "./node-status.ts";
export { ResetWatch } from "./reset-watch.ts";
