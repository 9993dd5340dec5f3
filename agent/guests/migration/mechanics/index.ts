/** Transfers a running machine with QEMU, the storages and channels between agents. Never decides who runs it. */
export { HostMechanics } from "./mechanics.ts";
