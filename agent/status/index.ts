/** The agent's part of ClusterNode.status. */

export { FoundHere } from "./found.ts";
export { NodeEvents } from "./node-events.ts";
export { NodeReport } from "./node-report.ts";
export { hostAddresses } from "./node-status.ts";
export { ResetWatch } from "./reset-watch.ts";
