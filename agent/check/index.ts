/** What a host lacks for Quorate, before it belongs to a cluster. */
export type { Finding, HostCheck } from "./findings.ts";
