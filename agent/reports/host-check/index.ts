/** `quorate check`: reports what a host lacks for Quorate, before it joins a cluster. It leaves no changes behind. */
export type { Finding, HostCheck } from "./findings.ts";
export { type AddressDetails, addressDetails } from "./interfaces.ts";
