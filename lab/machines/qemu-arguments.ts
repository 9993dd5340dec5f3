import { existsSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type MachineImages, SECOND_DISK_BYTES } from "./disk-image.ts";

/**
 * Watchdogs need a clock that stays true when the machine is set back. ZFS asks for the time all the time, so it needs
 * a cheap one.
 */
const HARDWARE = {
  Watchdogs: { mebibytes: 1024, kernel: "tsc=unstable clocksource=acpi_pm", cpu: ["Nehalem"] },
  Storage: { mebibytes: 3072, kernel: "tsc=reliable init_on_alloc=0", cpu: ["Nehalem"] },
  // Each instruction takes a nanosecond, and there are some for AES. Real time would measure the emulator, and what
  // else this machine does.
  Bench: { mebibytes: 3072, kernel: "tsc=reliable", cpu: ["Westmere", "-icount", "shift=0"] },
};

export type Purpose = keyof typeof HARDWARE;

interface Layout {
  readonly purpose: Purpose;
  readonly images: MachineImages;
  /** Has the disk, and gets the sockets. */
  readonly folder: string;
  readonly console: string;
  readonly secondDisk: string | undefined;
  /** Of the disk. The machine has the same devices as when it was kept. */
  readonly state: string | undefined;
}

/** The command that runs a machine. */
export function qemuArguments({ purpose, images, folder, console, secondDisk, state }: Layout): string[] {
  const { mebibytes, kernel, cpu } = HARDWARE[purpose];
  const second = secondDisk ?? join(folder, "empty.raw");
  if (!existsSync(second)) {
    writeFileSync(second, "");
    truncateSync(second, SECOND_DISK_BYTES);
  }
  const disk = (id: string, file: string, more: string) => [
    ...["-drive", `if=none,id=${id},file=${file},cache=unsafe,${more}`],
    ...["-device", `virtio-blk-pci,drive=${id}`],
  ];
  return [
    ...["qemu-system-x86_64", "-nodefaults", "-no-user-config", "-display", "none"],
    ...["-M", "q35", "-accel", "tcg,tb-size=256", "-cpu", ...cpu, "-smp", "1", "-m", String(mebibytes)],
    ...["-rtc", "clock=vm", "-nic", "none", "-device", "virtio-rng-pci"],
    ...["-kernel", images.kernel, "-initrd", images.initrd],
    // With random addresses, the emulator translates a program again on each start.
    ...["-append", `console=ttyS0 mitigations=off random.trust_cpu=on norandmaps ${kernel}`],
    ...["-chardev", `file,id=console,path=${console}`, "-serial", "chardev:console"],
    ...["-qmp", `unix:${join(folder, "control")},server=on,wait=off`],
    ...["-chardev", `socket,id=agent,path=${join(folder, "agent")},server=on,wait=off`, "-device", "virtio-serial-pci"],
    ...["-device", "virtserialport,chardev=agent,name=org.qemu.guest_agent.0"],
    ...["-chardev", `socket,id=line,path=${join(folder, "line")},server=on,wait=off`],
    ...["-device", "virtserialport,chardev=line,name=line"],
    ...disk("first", join(folder, "disk.qcow2"), "format=qcow2"),
    ...disk("second", second, "format=raw,readonly=on"),
    ...["-device", "i6300esb", "-device", "ib700", "-action", "watchdog=reset,reboot=shutdown,shutdown=pause"],
    ...["-device", "ipmi-bmc-sim,id=bmc", "-device", "isa-ipmi-kcs,bmc=bmc"],
    ...(state === undefined ? [] : ["-loadvm", state]),
  ];
}
