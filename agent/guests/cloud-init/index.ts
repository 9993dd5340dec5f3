/** Builds NoCloud seed disks for cloud-init. Seeds stay in memory, and a missing Secret never blocks a failover. */
export { Seeds } from "./seeds.ts";
