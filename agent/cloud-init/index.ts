/** The NoCloud seed disks from which cloud-init sets a machine up. */
export { Seeds } from "./seeds.ts";
