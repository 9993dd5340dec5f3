import { stateVolumes } from "../../../../crds/index.ts";
import type { Uefi } from "../machine/index.ts";
import {
  checkDefinition,
  fileNode,
  type Machine,
  type MachineSpec,
  mitigationsIn,
  TPM_SOCKET,
  UEFI_VARIABLES_NODE,
} from "../machine/index.ts";
import { guestId, imageFile, invalid } from "../names.ts";
import { type Backends, deviceArguments, json, readOnlyNode } from "./device-args.ts";
import { HELD_MONITOR, MIGRATION_MONITOR, SHARED_MONITOR } from "./monitors.ts";

/** The host-specific inputs of QEMU's command line, in addition to the machine's definition. */
export interface Setup extends Backends {
  /** The size of the code cache of TCG, QEMU's CPU emulator. Unused with KVM. */
  readonly translationBufferMiB?: number | undefined;
  readonly uefi?: Uefi | undefined;
  /** The exact memory size, overriding the definition's size in whole MiB. */
  readonly memoryBytes?: number | undefined;
  /** If set, QEMU waits for an incoming live migration, and then stays paused until the QMP command `cont`. */
  readonly isIncoming?: boolean;
  /** If set, the guest does not begin to boot until the QMP command `cont`. */
  readonly isHeld?: boolean;
}

const MIB = 1024 * 1024;
const COMMAND_LINE = "console=ttyS0";
/** The Hyper-V enlightenments that every x86 KVM host offers, so a machine can start on any node. */
const HYPER_V =
  "hv-relaxed,hv-vapic,hv-spinlocks=0x1fff,hv-vpindex,hv-runtime,hv-time,hv-synic,hv-stimer,hv-reset,hv-ipi";

/**
 * Builds a machine's QEMU command line. Socket and log paths are relative to QEMU's working directory. User input
 * is validated, or passed as a whole argument or a JSON value, so it cannot inject an option.
 */
export function qemuArguments(guest: Machine, setup: Setup): string[] {
  const { uuid, generationId } = setup.hardware;
  const memory = setup.memoryBytes
    ? `${Math.floor(setup.memoryBytes / 1024)}k`
    : `${Math.floor(guest.memoryBytes / MIB)}M`;
  checkDefinition(guest);
  return [
    ...["-name", `guest=${guestId(guest)},debug-threads=on`],
    ...["-nodefaults", "-no-user-config", "-display", "none", "-msg", "timestamp=on"],
    ...["-sandbox", "on,obsolete=deny,elevateprivileges=deny,spawn=deny,resourcecontrol=deny"],
    ...boardArguments(guest, setup),
    // Disable suspend-to-RAM: a suspended guest ignores the power button, and can lose its ACPI registers on waking.
    ...["-global", "ICH9-LPC.disable_s3=1"],
    ...["-smp", String(guest.cpus), "-m", memory],
    ...(setup.isIncoming ? ["-incoming", "defer"] : []),
    ...(setup.isIncoming || setup.isHeld ? ["-S"] : []),
    ...(uuid === undefined ? [] : ["-uuid", uuid]),
    ...(generationId === undefined ? [] : json("-device", { driver: "vmgenid", guid: generationId })),
    ...[SHARED_MONITOR, HELD_MONITOR, MIGRATION_MONITOR].flatMap((socket) => [
      "-qmp",
      `unix:${socket},server=on,wait=off`,
    ]),
    ...["-chardev", "socket,id=console,path=console.sock,server=on,wait=off,logfile=console.log,logappend=on"],
    ...["-serial", "chardev:console", "-vnc", "unix:vnc.sock"],
    // Pause the machine when its kernel panics or its virtual watchdog fires. An agent that was down at that moment can
    // then still read the cause from QEMU's `query-status`.
    ...["-action", "panic=pause,watchdog=pause", ...json("-device", { driver: "pvpanic" })],
    ...deviceArguments(guest, setup),
    ...tpmArguments(guest.spec),
    ...kernelArguments(guest.spec),
  ];
}

function boardArguments({ spec, memoryBytes }: Machine, setup: Setup): string[] {
  const { hardware, accelerator, translationBufferMiB = memoryBytes / MIB / 2, uefi, disks } = setup;
  const isWindows = spec.operatingSystem === "Windows";
  const model = hardware.cpuModel === "host" && accelerator === "TCG" ? "max" : checked(hardware.cpuModel, "CPU model");
  const flags = [...mitigationsIn(hardware.cpuFlags).map((flag) => `${flag}=on`), ...(isWindows ? [HYPER_V] : [])];
  const buffer = Math.min(512, Math.max(32, Math.floor(translationBufferMiB)));
  const type = checked(hardware.machineType, "machine type");
  const common = [
    ...["-accel", accelerator === "KVM" ? "kvm" : `tcg,thread=multi,tb-size=${buffer}`],
    ...["-cpu", [model, ...(accelerator === "KVM" ? flags : [])].join()],
    ...(isWindows ? ["-rtc", "base=localtime,driftfix=slew"] : []),
  ];
  if (uefi === undefined) return ["-machine", type, ...common];
  const variables = disks.find(({ volume }) => volume === stateVolumes(spec).uefi);
  if (variables === undefined) throw invalid("a machine with UEFI needs a volume beside which its variables are kept");
  const file = fileNode({ ...variables, direct: false }, false);
  return [
    ...readOnlyNode("uefi-code", uefi.code),
    ...json("-blockdev", { driver: "raw", "node-name": UEFI_VARIABLES_NODE, size: uefi.variablesBytes, file }),
    ...["-machine", `${type},pflash0=uefi-code,pflash1=${UEFI_VARIABLES_NODE}${uefi.needsSmm ? ",smm=on" : ""}`],
    ...(uefi.needsSmm ? ["-global", "driver=cfi.pflash01,property=secure,value=on"] : []),
    ...common,
  ];
}

function tpmArguments({ tpm }: MachineSpec): string[] {
  if (tpm !== "Enabled") return [];
  return [
    ...["-chardev", `socket,id=swtpm,path=${TPM_SOCKET}`, "-tpmdev", "emulator,id=tpm,chardev=swtpm"],
    ...json("-device", { driver: "tpm-tis", tpmdev: "tpm" }),
  ];
}

function kernelArguments({ kernel, initrd, commandLine }: MachineSpec): string[] {
  if (kernel === undefined) {
    if (initrd !== undefined || commandLine !== undefined)
      throw invalid("initrd and commandLine have an effect with a kernel only");
    return [];
  }
  const line = commandLine ?? COMMAND_LINE;
  if (!/^[ -~]{0,1024}$/.test(line))
    throw invalid("a kernel command line is one line of at most 1024 printable ASCII characters");
  return [
    "-kernel",
    imageFile(kernel),
    ...(initrd === undefined ? [] : ["-initrd", imageFile(initrd)]),
    "-append",
    line,
  ];
}

function checked(name: string, what: string): string {
  if (!/^[A-Za-z0-9][A-Za-z0-9_.-]*$/.test(name)) throw invalid(`${JSON.stringify(name)} is no ${what} of QEMU`);
  return name;
}
