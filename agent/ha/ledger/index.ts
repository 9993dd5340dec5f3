/**
 * The ledger: each host's on-disk record of guests' runs, mirrors and its own Lease renewals. It reveals an etcd
 * restore even after a reboot, so that no guest starts from outdated objects.
 */
export { Ledger } from "./ledger.ts";
export { Witnesses, type WitnessReport } from "./witnesses.ts";
