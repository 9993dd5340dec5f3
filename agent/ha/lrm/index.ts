/**
 * The LRM: holds the node's Lease and executes the CRM's commands. `step/` decides, and this folder does the I/O. An HA
 * guest starts only with quorum, the Lease and an armed watchdog. If the Lease is taken while one runs, the host
 * resets.
 */

export { otherMembers, readInputs, silencesOfMembers } from "./inputs.ts";
export { LeaseFile } from "./lease-file.ts";
export { Lrm } from "./lrm.ts";
export { NodeLease } from "./node-lease.ts";
export { NodeLrm } from "./node-lrm.ts";
export { StartGate } from "./start-gate.ts";
export { WorkTable } from "./work.ts";
