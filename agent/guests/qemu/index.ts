/** Virtual machines that QEMU runs, each in a unit of its own. The driver for libvirt uses its parts too. */

export { addressesIn, usable } from "./addresses.ts";
export { answerWithin, pollUntil } from "./answer-within.ts";
export { HostConfinement } from "./confinement.ts";
export { machineConsole } from "./console.ts";
export { Faults } from "./faults.ts";
export type { Uefi } from "./firmware.ts";
export type { AgentLine } from "./freezes.ts";
export { asUser } from "./guest-user.ts";
export { releasedHardware } from "./hardware.ts";
export type { LaunchOptions } from "./launch.ts";
export { type Carried, LiveMachines } from "./migration/live-machines.ts";
export type { Line, MigrationMonitor } from "./migration/monitor.ts";
export type { RunningMachine } from "./migration/running.ts";
export type { Relay } from "./migration/source.ts";
export type { MigrationTarget } from "./migration/target.ts";
export { markMigration, migrationEnd } from "./migration-marks.ts";
export type { MonitorAccess } from "./monitors.ts";
export { QEMU_STATES, QemuDriver, type QemuOptions } from "./qemu.ts";
export { checkDefinition, losesPages, paddedMemory } from "./qemu-args.ts";
export type { Commands, QmpEvent } from "./qmp.ts";
export { cutConsoleLog, makeRuntimeFolder } from "./runtime-folder.ts";
export { bootVolumes, diskVolumes, MACHINE, type MachineSpec, machineProcess } from "./shape.ts";
export { SnapshotHolds } from "./snapshot-holds.ts";
export { pendingChanges } from "./started.ts";
export { MachineSupport } from "./support.ts";
export { replug, requireBridge, type Tap, unplug } from "./taps.ts";
export { TPM_SOCKET, Tpms } from "./tpm.ts";
