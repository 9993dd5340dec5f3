/** The shell of the HA part of an agent: the node's Lease, the work on guests, and the loop around the pure step. */

export { otherMembers, readInputs } from "./inputs.ts";
export { LeaseFile } from "./lease-file.ts";
export { Lrm } from "./lrm.ts";
export { NodeLease } from "./node-lease.ts";
export { NodeLrm } from "./node-lrm.ts";
export { StartGate } from "./start-gate.ts";
export { WorkTable } from "./work.ts";
