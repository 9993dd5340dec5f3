/** What a host remembers of the objects across reboots, so that an etcd restore is noticed. The only way in. */
export { Ledger } from "./ledger.ts";
export { Witnesses, type WitnessReport } from "./witnesses.ts";
