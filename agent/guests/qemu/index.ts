/** Virtual machines that QEMU runs, each in a unit of its own. */
export { HostConfinement } from "./confinement.ts";
export { asUser } from "./guest-user.ts";
export { QemuDriver, type QemuOptions } from "./qemu.ts";
export { MACHINE } from "./shape.ts";
