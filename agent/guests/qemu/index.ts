/** Virtual machines that QEMU runs, each in a unit of its own. */

export { usable } from "./addresses.ts";
export { pollUntil } from "./answer-within.ts";
export { HostConfinement } from "./confinement.ts";
export { asUser } from "./guest-user.ts";
export { releasedHardware } from "./hardware.ts";
export type { Carried } from "./migration/live-machines.ts";
export type { RunningMachine } from "./migration/running.ts";
export type { Relay } from "./migration/source.ts";
export type { MigrationTarget } from "./migration/target.ts";
export { QemuDriver, type QemuOptions } from "./qemu.ts";
export { MACHINE, machineProcess } from "./shape.ts";
export { MachineSupport } from "./support.ts";
export { replug, requireBridge, type Tap, unplug } from "./taps.ts";
