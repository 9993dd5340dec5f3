/**
 * The ledger: a file in which each host records guests' run numbers, mirrors and its count of Lease renewals. Objects
 * that are older than the ledger reveal an etcd restore, even after a reboot, so that no guest starts from them.
 */
export { Ledger } from "./ledger.ts";
export { Witnesses, type WitnessReport } from "./witnesses.ts";
