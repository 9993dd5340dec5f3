/** The QEMU driver. Each machine runs in its own systemd unit, and gets the same virtual hardware on every host. */
export { legacyHardware } from "./hardware.ts";
export { QemuDriver, type QemuOptions } from "./qemu.ts";
