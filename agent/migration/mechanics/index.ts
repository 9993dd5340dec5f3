/** The mechanics of a live move on a real host: QEMU, the storages and the channels between agents. */
export { HostMechanics } from "./mechanics.ts";
