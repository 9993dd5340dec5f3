/** Transfers a live migration's disks and memory. Which node resumes the guest is decided in the parent folder. */
export { HostMechanics } from "./mechanics.ts";
